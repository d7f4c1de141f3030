package hosttools

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
)

// Name is the base name under which the etcdrill binary must call Main.
const Name = "etcdrill-tool"

// Files in the tools directory of a shell.
const (
	settingsFile    = "hosts.json"
	socketFile      = "control.sock"
	unsupportedFile = "unsupported" // one line for each command that was not simulated
	programsDir     = "programs"    // /usr/bin of the hosts
	ownersDir       = "owners"      // see owners.go
)

// Settings describe a shell to its tools.
type Settings struct {
	Tools, Executable, Program string            // as in embedded.Confined
	Addresses                  map[string]string // by host name
	Began                      time.Time
	// ByHand gives hosts all programs of this machine, because no verdict depends on them.
	ByHand bool
}

// fileTools are the programs of this machine that do on a lab host what they do on a real one.
const fileTools = `[ awk base64 basename bash bzip2 cat chmod cksum cmp comm cp curl cut dash date dd df diff dirname du echo egrep env
	expr false fgrep find flock gawk getent grep gunzip gzip head hostname jq kill less ln ls mawk md5sum mkdir mktemp mv nl nohup nproc od
	openssl paste printenv printf pwd readlink realpath rev rm rmdir sed seq sh sha1sum sha256sum sha512sum shred sleep sort split ss
	sync tac tail tar tee test timeout touch tr true truncate uname uniq unlink wc which xargs xz yes zcat zstd`

// missingTools are recorded as unsupported even if this machine does not have them.
const missingTools = "apt apt-cache apt-get dnf dpkg etcdrill ip iptables nft patronictl ps psql python3 reboot rpm rsync runuser scp service ssh su yum"

// Script returns shell code that runs a tool. A name without a tool is recorded as unsupported.
func Script(name string) string {
	return fmt.Sprintf(`exec %s %s "$@"`, path.Join(embedded.ToolsDir, "libexec", Name), name)
}

// Installed is the tools of one shell.
type Installed struct {
	Settings
	programs string // the state of programsDir at the start
}

// Install adds the tools to a tools directory, whose libexec has the program, etcdctl and etcdutl.
func Install(s Settings, socket string) (*Installed, error) {
	at := func(name ...string) string { return filepath.Join(s.Tools, filepath.Join(name...)) }
	settings, err := json.Marshal(s)
	errs := []error{
		err, os.WriteFile(at(settingsFile), settings, 0o600), os.WriteFile(at(unsupportedFile), nil, 0o600),
		os.Link(socket, at(socketFile)), os.Symlink(path.Base(s.Program), at("libexec", Name)),
		os.Mkdir(at(programsDir), 0o755), os.Mkdir(at(ownersDir), 0o700),
	}
	const other = ".unsupported"
	scripts := map[string]string{other: Script(`"${0##*/}"`)}
	for _, name := range []string{"sudo", "systemctl", "journalctl", "chown", "install", "pkill", "killall", "pgrep", "pidof", "etcd"} {
		scripts[name] = Script(name)
	}
	for _, name := range []string{"etcdctl", "etcdutl"} {
		scripts[name] = "exec " + path.Join(embedded.ToolsDir, "libexec", name) + ` "$@"`
	}
	// All processes and files have one real user.
	scripts["whoami"] = `echo "$` + envUser + `"`
	scripts["id"] = `for arg; do case $arg in -*) ;; *) exec ` + borrowed("id") + ` "$@";; esac; done; exec ` + borrowed("id") + ` "$@" "$` + envUser + `"`
	scripts["stat"] = `case $* in *%[UGug]*) ` + Script("stat") + `;; esac; exec ` + borrowed("stat") + ` "$@"`
	for name, script := range scripts {
		errs = append(errs, os.WriteFile(at(programsDir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	links, allowed := map[string]string{}, strings.Fields(fileTools)
	for _, dir := range []string{"/usr/sbin", "/usr/bin"} {
		entries, _ := os.ReadDir(dir) // a program that is not listed is not found
		for _, e := range entries {
			if links[e.Name()] = other; s.ByHand || slices.Contains(allowed, e.Name()) {
				links[e.Name()] = realProgram(filepath.Join(dir, e.Name()))
			}
		}
	}
	for _, name := range strings.Fields(missingTools) {
		if !s.ByHand || links[name] == "" {
			links[name] = other
		}
	}
	for name, target := range links {
		if scripts[name] == "" {
			errs = append(errs, os.Symlink(target, at(programsDir, name)))
		}
	}
	i := &Installed{Settings: s}
	i.programs = i.programsState()
	return i, errors.Join(errs...)
}

// realProgram returns the path under which a host sees a program of this machine.
func realProgram(file string) string {
	if resolved, err := filepath.EvalSymlinks(file); err == nil {
		file = resolved
	}
	return embedded.MachineDir + file
}

func borrowed(name string) string { return ssh.Quote(realProgram("/usr/bin/" + name)) }

// programsState changes when a script adds, removes or overwrites a program of the hosts.
func (i *Installed) programsState() string {
	var state strings.Builder
	entries, _ := os.ReadDir(filepath.Join(i.Tools, programsDir)) // if it is gone, that is a change
	for _, e := range entries {
		if fmt.Fprintln(&state, e); e.Type().IsRegular() {
			info, err := e.Info()
			if err == nil {
				fmt.Fprintln(&state, info.ModTime(), info.Size())
			}
		}
	}
	return state.String()
}

// Recorded returns the first command that was not simulated, or "". It is cheap.
func (i *Installed) Recorded() string {
	text, err := os.ReadFile(filepath.Join(i.Tools, unsupportedFile))
	if err != nil {
		return "deleting " + embedded.ToolsDir
	}
	first, _, _ := strings.Cut(string(text), "\n")
	return first
}

// Unsupported is like Recorded, and also finds changes to the programs of the hosts.
func (i *Installed) Unsupported() string {
	if i.Recorded() == "" && i.programsState() != i.programs {
		return "changing a program in /usr/bin"
	}
	return i.Recorded()
}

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
			"PATH=/usr/bin:/usr/local/sbin:/usr/local/bin", "LANG=C.UTF-8", "SHELL=/bin/bash",
			"HOME=" + home, "USER=" + user, "LOGNAME=" + user, envHost + "=" + host, envUser + "=" + user,
			"BASH_FUNC_command_not_found_handle%%=() { " + Script("") + "; }",
		},
	}
}
