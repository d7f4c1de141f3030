package hosttools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
)

// Name is the base name under which the etcdrill binary must call Main.
const Name = "etcdrill-tool"

// Files in the tools directory of a shell.
const (
	settingsFile    = "hosts.json"
	socketFile      = "control.sock"
	unsupportedFile = "unsupported" // one line for each command that was not simulated
	deniedFile      = "denied"      // see denials.go
	programsDir     = "programs"    // /usr/bin of the hosts
	recordsDir      = "records"     // see owners.go and reboot.go
)

// Settings describe a shell to its tools.
type Settings struct {
	Tools, Executable, Program string            // as in embedded.Confined
	Addresses                  map[string]string // by host name
	Began                      time.Time
	// ByHand gives hosts all programs of this machine, because no verdict depends on them.
	ByHand bool
	// OwnersEnforced is set by Install; see machine.EnforcesOwners.
	OwnersEnforced bool
}

// fileTools are the programs of this machine that do on a lab host what they do on a real one.
const fileTools = `[ arch awk b2sum base32 base64 basename bash bc bunzip2 bzcat bzip2 cat chmod cksum cmp column comm cp
	curl cut dash date dd df diff dirname du echo egrep env envsubst expand expr false fgrep find flock fmt fold gawk
	getent getopt grep gunzip gzip head hexdump hostname ionice join jq kill less link ln ls lz4 mawk md5sum mkdir
	mkfifo mktemp mv nc nice nl nohup nproc numfmt od openssl paste pigz printenv printf pwd readlink realpath rev rm
	rmdir rsync sed seq setsid sh sha1sum sha256sum sha512sum shred shuf sleep sort split ss stdbuf sync tac tail tar
	tee test timeout touch tr true truncate tty uname uniq unlink unxz unzip uptime uuidgen wc wget which xargs xxd xz
	xzcat yes zcat zgrep zip zstd`

// ownerTools are like fileTools, but only where files have real owners.
const ownerTools = "chgrp chown getfacl groupadd groups id install namei setfacl stat useradd usermod whoami"

// missingTools are recorded as unsupported even if this machine does not have them.
const missingTools = `apt apt-cache apt-get at aws batch cfssl chronyc crictl crontab dnf docker dpkg etcdrill
	firewall-cmd halt hostnamectl ip iptables kubeadm kubectl lsof mail mount nft patronictl poweroff psql python3
	rpm scp ssh sysctl systemd-run timedatectl ufw yum`

// etcdPrograms are those that each host has of its own, if it has them.
const etcdPrograms = "etcd etcdctl etcdutl"

// Script returns shell code that runs a tool. A name without a tool is recorded as unsupported.
func Script(name string) string {
	return fmt.Sprintf(`exec %s %s "$@"`, path.Join(embedded.ToolsDir, "libexec", Name), name)
}

// Installed is the tools of one shell.
type Installed struct {
	Settings
	lab *embedded.Lab
	// The state at the start.
	programs string // of programsDir
	builtIn  []programFile
}

// Install adds the tools to a tools directory, whose libexec has the program, etcdctl and etcdutl.
func Install(ctx context.Context, s Settings, lab *embedded.Lab) (*Installed, error) {
	at := func(name ...string) string { return filepath.Join(s.Tools, filepath.Join(name...)) }
	s.OwnersEnforced = machine.EnforcesOwners(lab.Root(lab.Info().Hosts[0]))
	errs := []error{s.shareExecutable()}
	settings, err := json.Marshal(s)
	errs = append(errs,
		err, os.WriteFile(at(settingsFile), settings, 0o600), os.WriteFile(at(unsupportedFile), nil, 0o600),
		os.WriteFile(at(deniedFile), nil, 0o600),
		os.Link(lab.Info().Socket, at(socketFile)), os.Symlink(path.Base(s.Program), at("libexec", Name)),
		os.Mkdir(at(programsDir), 0o700), os.Mkdir(at(recordsDir), 0o700),
		writeScript(at("libexec", "etcd"), Script("etcd")),
	)
	// All users of the hosts need these. The lab's directory keeps this machine's users out.
	for name, mode := range map[string]fs.FileMode{
		".": 0o755, "libexec": 0o755, programsDir: 0o755, settingsFile: 0o644, unsupportedFile: 0o666, socketFile: 0o666,
		deniedFile: 0o666,
	} {
		errs = append(errs, os.Chmod(at(name), mode))
	}
	scripts := s.scripts()
	for name, script := range scripts {
		errs = append(errs, writeScript(at(programsDir, name), script))
	}
	for name, target := range s.links() {
		if scripts[name] == "" {
			errs = append(errs, os.Symlink(target, at(programsDir, name)))
		}
	}
	i := &Installed{Settings: s, lab: lab, builtIn: builtInEtcds(ctx, lab)}
	i.programs = i.programsState()
	return i, errors.Join(errs...)
}

func writeScript(file, code string) error {
	return errors.Join(os.WriteFile(file, []byte("#!/bin/sh\n"+code+"\n"), 0o755), os.Chmod(file, 0o755))
}

// shareExecutable replaces the Executable by a copy if the users of the hosts may not run it.
func (s *Settings) shareExecutable() error {
	info, err := os.Stat(s.Executable)
	if err != nil || !s.OwnersEnforced || info.Mode()&0o001 != 0 {
		return err
	}
	content, err := os.ReadFile(s.Executable)
	s.Executable = filepath.Join(s.Tools, "executable")
	return errors.Join(err, os.WriteFile(s.Executable, content, 0o755), os.Chmod(s.Executable, 0o755))
}

// unsupportedProgram is the script that stands for every program that is not simulated.
const unsupportedProgram = ".unsupported"

// scripts returns the code of the hosts' programs that are scripts, by name.
func (s Settings) scripts() map[string]string {
	scripts := map[string]string{unsupportedProgram: Script(`"${0##*/}"`)}
	for _, name := range strings.Fields("journalctl killall pgrep pidof pkill ps reboot runuser service shutdown su sudo systemctl") {
		scripts[name] = Script(name)
	}
	// No daemon listens, so the messages are dropped. Reading them back is unsupported.
	scripts["logger"] = `[ -x ` + borrowed("logger") + ` ] || ` + Script("logger") + `; exec ` + borrowed("logger") + ` --socket-errors=off "$@"`
	if s.OwnersEnforced {
		return scripts
	}
	// All processes and files have one real user.
	scripts["chown"], scripts["install"] = Script("chown"), Script("install")
	scripts["whoami"] = `echo "$` + envUser + `"`
	scripts["id"] = `for arg; do case $arg in -*) ;; *) exec ` + borrowed("id") + ` "$@";; esac; done; exec ` + borrowed("id") + ` "$@" "$` + envUser + `"`
	for name, asksForOwner := range map[string]string{"stat": "*%[UGug]*", "find": "*-user*|*-group*|*-[ug]id*|*%[UGug]*"} {
		scripts[name] = `case $* in ` + asksForOwner + `) ` + Script(name) + `;; esac; exec ` + borrowed(name) + ` "$@"`
	}
	return scripts
}

// links returns the targets of the hosts' other programs, by name.
func (s Settings) links() map[string]string {
	links, allowed := map[string]string{}, strings.Fields(fileTools)
	if s.OwnersEnforced {
		allowed = append(allowed, strings.Fields(ownerTools)...)
	}
	for _, name := range strings.Fields(fileTools + " " + ownerTools + " " + missingTools) {
		links[name] = unsupportedProgram
	}
	for _, dir := range []string{"/usr/sbin", "/usr/bin"} {
		entries, _ := os.ReadDir(dir) // a program that is not listed is not found
		for _, e := range entries {
			if links[e.Name()] = unsupportedProgram; s.ByHand || slices.Contains(allowed, e.Name()) {
				links[e.Name()] = realProgram(filepath.Join(dir, e.Name()))
			}
		}
	}
	for _, name := range strings.Fields(etcdPrograms) {
		links[name] = path.Join(embedded.HostBinDir, name)
	}
	return links
}

// realProgram returns the path under which a host sees a program of this machine.
func realProgram(file string) string {
	if resolved, err := filepath.EvalSymlinks(file); err == nil {
		file = resolved
	}
	return embedded.MachineDir + file
}

func borrowed(name string) string { return ssh.Quote(realProgram("/usr/bin/" + name)) }

// lacksEtcdProgram is shell code that fails as a real host does where the layout has no such program.
const lacksEtcdProgram = `case $1 in etcd|etcdctl|etcdutl) echo "bash: $1: command not found" >&2; return 127;; esac; `

// Confined returns a command that runs on a host as a user.
func (s Settings) Confined(host, user string, argv ...string) embedded.Confined {
	home := "/home/" + user
	if user == root {
		home = "/root"
	}
	return embedded.Confined{
		Host: host, User: user, Argv: argv, Dir: home,
		Tools: s.Tools, Executable: s.Executable, Program: s.Program, Programs: filepath.Join(s.Tools, programsDir),
		Env: []string{
			"PATH=/usr/local/sbin:/usr/local/bin:/usr/bin", "LANG=C.UTF-8", "SHELL=/bin/bash",
			"HOME=" + home, "USER=" + user, "LOGNAME=" + user, envHost + "=" + host, envUser + "=" + user,
			"BASH_FUNC_command_not_found_handle%%=() { " + lacksEtcdProgram + Script("") + "; }",
		},
	}
}
