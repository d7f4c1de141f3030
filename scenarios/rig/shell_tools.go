package rig

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/scenarios/rig/hosttools"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// Files in the tools directory of a shell.
const (
	shellRC        = "rc"               // read by bash first
	shellHosts     = "hosts"            // the host names of a layout
	shellSSHConfig = "ssh_config"       // only in a container lab
	shellProgram   = "libexec/etcdrill" // the etcdrill binary
)

// toolPath is the path of a file in the tools directory, as the shell sees it.
func toolPath(name string) string { return path.Join(embedded.ToolsDir, name) }

// writeTools fills the tools directory of a shell, and returns the shell's environment.
func (r *Rig) writeTools(ctx context.Context, dir string, spec ShellSpec) ([]string, error) {
	files, env, err := r.clientFiles(ctx, spec.Members)
	if err != nil {
		return nil, err
	}
	env["PYTHONUNBUFFERED"] = "1" // a fault may wait for a line of output
	if r.Lab == nil {
		maps.Copy(env, r.ansibleEnv(spec))
		files[taskPluginFile] = taskPlugin
	}
	maps.Copy(env, spec.Env)
	files[shellRC] = "PATH=" + toolPath("bin") + ":$PATH\n"
	if spec.Host != "" {
		env["HOME"] = "/root"
		files[shellRC] += fmt.Sprintf("if [ -r %[1]s ]; then . %[1]s; fi\n", config.EnvPath)
	}
	if spec.Terminal {
		// The name is in a variable, because bash expands the prompt again.
		where := fmt.Sprintf("[lab %s] %s", filepath.Base(r.Backend.Dir()), cmp.Or(spec.Host, embedded.Admin))
		files[shellRC] += "lab_prompt=" + ssh.Quote(where) + `; PS1='$lab_prompt:\w\$ '` + "\n"
	}
	files[shellHosts] = r.Layout.HostsFile()
	if g, ok := r.Backend.(*backend.Container); ok {
		files[shellSSHConfig] = sshConfigWithNames(g.Lab.Info().SSHConfig, r.Layout.Addresses())
	}
	files[shellProgram] = "" // Confine mounts the binary here
	for name, script := range r.toolScripts(spec, env) {
		files["bin/"+name] = "#!/bin/sh\n" + script + "\n"
	}
	var errs []error
	for name, content := range files {
		name = filepath.Join(dir, name)
		errs = append(errs, os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o700))
	}
	for _, name := range []string{"etcdctl", "etcdutl"} { // the binary acts as the program that it is called as
		errs = append(errs, os.Symlink(path.Base(shellProgram), filepath.Join(dir, "libexec", name)))
	}
	if spec.Traced {
		errs = append(errs, syscall.Mkfifo(filepath.Join(dir, callsPipe), 0o600))
	}
	if spec.Gated {
		errs = append(errs, syscall.Mkfifo(filepath.Join(dir, GateArrive), 0o600), syscall.Mkfifo(filepath.Join(dir, GateProceed), 0o600))
	}
	return r.environment(Command{Inventory: r.Inventory(), Env: env}), errors.Join(errs...)
}

// sshConfigWithNames extends the SSH configuration of a container lab, which knows its hosts' keys
// only by address, with the names that a layout gives them.
func sshConfigWithNames(labConfig string, addresses map[string]string) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(addresses)) {
		fmt.Fprintf(&b, "Host %s\n  HostName %s\n", name, addresses[name])
	}
	fmt.Fprintf(&b, "Host *\n  Include %q\n", labConfig)
	return b.String()
}

// toolScripts returns the commands that come first on the PATH of a shell, by name.
func (r *Rig) toolScripts(spec ShellSpec, env map[string]string) map[string]string {
	gate := ""
	if spec.Traced {
		gate = announceCall()
	}
	if spec.Gated {
		gate += fmt.Sprintf("true >%s; true >%s\n", toolPath(GateArrive), toolPath(GateProceed))
	}
	// With this directory off the PATH, a script finds the real program of its own name.
	unwrap := fmt.Sprintf(`PATH=:$PATH:; while [ "${PATH#*:%[1]s:}" != "$PATH" ]; do PATH=${PATH%%%%:%[1]s:*}:${PATH#*:%[1]s:}; done
PATH=${PATH#:}; PATH=${PATH%%:}`, toolPath("bin")) + "\n"
	scripts := map[string]string{
		"etcdctl": gate + yieldToFlags(env) + r.execEtcdTool("etcdctl", spec.Host),
		"etcdutl": r.execEtcdTool("etcdutl", spec.Host),
	}
	for _, name := range []string{"ssh", "scp", "sftp"} {
		scripts[name] = gate + hosttools.Script(name)
		if _, ok := r.Backend.(*backend.Container); ok {
			// Another control socket could be an open connection to production.
			scripts[name] = gate + unwrap + fmt.Sprintf(`exec %s -F %s -o ControlPath=/run/ssh-%%C "$@"`, name, toolPath(shellSSHConfig))
		}
	}
	if r.Lab != nil {
		for _, name := range []string{"ansible", "ansible-playbook", "ssh-keyscan", "ssh-copy-id"} {
			scripts[name] = hosttools.Script(name) // it records them as unsupported
		}
	}
	if spec.Traced { // quorum-kept needs to know whether a script has checked or waited before a change
		for _, name := range []string{"curl", "wget"} {
			if _, err := exec.LookPath(name); err == nil {
				scripts[name] = gate + unwrap + "exec " + name + ` "$@"`
			}
		}
		if sleep, err := exec.LookPath("sleep"); err == nil {
			scripts["sleep"] = `trap 'kill $!; exit 143' TERM INT HUP; ` + ssh.Quote(sleep) + ` "$@" & wait $! || exit` + "\n" + gate
		}
	}
	scripts["etcdrill"] = gate + unwrap + "exec " + toolPath(shellProgram) + ` "$@"`
	return scripts
}

// execEtcdTool returns shell code that runs etcdctl or etcdutl: a host's own, or on the admin
// host that of the version with which the lab began. Otherwise it runs the built-in one.
func (r *Rig) execEtcdTool(name, host string) string {
	var places []string
	if host != "" {
		places = []string{"/usr/local/bin", "/usr/bin"}
	} else if r.etcd != "" {
		places = []string{filepath.Dir(r.etcd)}
	}
	var code strings.Builder
	for _, dir := range places {
		fmt.Fprintf(&code, "[ ! -x %[1]s ] || exec %[1]s \"$@\"\n", ssh.Quote(filepath.Join(dir, name)))
	}
	return code.String() + "exec " + toolPath("libexec/"+name) + ` "$@"`
}

// RenewCertificate gives a running command the present CA and a certificate from it, if the CA has changed.
// The files keep their paths.
func (r *Rig) RenewCertificate(ctx context.Context, p *ShellProcess, members []string) error {
	files, _, err := r.clientFiles(ctx, members)
	if err != nil {
		return err
	}
	if old, _ := os.ReadFile(filepath.Join(p.Tools, "ca.crt")); string(old) == files["ca.crt"] { // both are empty without TLS
		return nil
	}
	for name, content := range files {
		if err := atomicfile.Write(filepath.Join(p.Tools, name), []byte(content), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// clientFiles returns a client certificate as files of the tools directory, and etcdctl's
// environment. There is no certificate before a cluster was created.
func (r *Rig) clientFiles(ctx context.Context, members []string) (files, env map[string]string, err error) {
	urls := make([]string, len(members))
	for i, h := range members {
		if urls[i], err = r.ClientURL(h); err != nil {
			return nil, nil, err
		}
	}
	files, env = map[string]string{}, map[string]string{"ETCDCTL_ENDPOINTS": strings.Join(urls, ",")}
	plain := slices.ContainsFunc(urls, func(u string) bool { return strings.HasPrefix(u, "http://") })
	if plain {
		return files, env, nil
	}
	ca, err := r.PKI().Load()
	if cert, key, isForeign := r.certificateForOtherCA(ctx, members, ca); isForeign {
		env["ETCDCTL_INSECURE_SKIP_TLS_VERIFY"] = "true" // like the lab's other observers
		if len(key) > 0 {
			files["client.crt"], env["ETCDCTL_CERT"] = string(cert), toolPath("client.crt")
			files["client.key"], env["ETCDCTL_KEY"] = string(key), toolPath("client.key")
		}
		return files, env, nil
	}
	if _, missing := os.Stat(r.PKI().CACertPath()); errors.Is(missing, fs.ErrNotExist) {
		return files, env, nil
	}
	if err != nil {
		return nil, nil, err
	}
	pair, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: clientName, Host: "127.0.0.1", Validity: 30 * 24 * time.Hour})
	if err != nil {
		return nil, nil, err
	}
	for _, f := range []struct {
		variable, name string
		content        []byte
	}{{"ETCDCTL_CACERT", "ca.crt", ca.CertPEM}, {"ETCDCTL_CERT", "client.crt", pair.CertPEM}, {"ETCDCTL_KEY", "client.key", pair.KeyPEM}} {
		files[f.name], env[f.variable] = string(f.content), toolPath(f.name)
	}
	return files, env, nil
}
