package scenarios

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// Files in the tools directory of a shell.
const (
	shellRC      = "rc"               // read by bash first
	shellProgram = "libexec/etcdrill" // the etcdrill binary, which is etcdctl too
)

// toolPath is the path of a file in the tools directory, as the shell sees it.
func toolPath(name string) string { return path.Join(embedded.ToolsDir, name) }

// writeTools fills the tools directory of a shell, and returns the shell's environment.
func (r *Rig) writeTools(dir string, spec shellSpec) ([]string, error) {
	files, env, err := r.clientFiles(spec.members)
	if err != nil {
		return nil, err
	}
	maps.Copy(env, spec.env)
	prompt := fmt.Sprintf(`lab %s, admin host:\w\$ `, filepath.Base(r.ground.Dir()))
	files[shellRC] = fmt.Sprintf("PATH=%s:$PATH\n", toolPath("bin"))
	if spec.host != "" {
		prompt = strings.Replace(prompt, "admin host", spec.host, 1)
		env["HOME"] = "/root"
		files[shellRC] += fmt.Sprintf("if [ -r %[1]s ]; then . %[1]s; fi\n", config.EnvPath)
	}
	if spec.terminal {
		files[shellRC] += "PS1=" + ssh.Quote(prompt) + "\n"
	}
	files[shellProgram] = ""
	for name, script := range r.toolScripts(spec) {
		files["bin/"+name] = "#!/bin/sh\n" + script + "\n"
	}
	if r.Lab == nil {
		env["ANSIBLE_INVENTORY"] = r.Inventory()
	}
	for name, content := range files {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o700)); err != nil {
			return nil, err
		}
	}
	if err := os.Symlink(path.Base(shellProgram), filepath.Join(dir, path.Dir(shellProgram), "etcdctl")); err != nil {
		return nil, err
	}
	return r.environment(Command{Inventory: r.Inventory(), Env: env}), nil
}

// toolScripts returns the commands that come first on the PATH of a shell, by name.
func (r *Rig) toolScripts(spec shellSpec) map[string]string {
	// A wrapper finds the program of its own name further down the PATH.
	unwrapped := fmt.Sprintf(`PATH=$(printf %%s ":$PATH" | sed 's|:%s||g; s|^:||')`, toolPath("bin")) + "\n"
	missing := func(why string) string { return `echo "${0##*/}: ` + why + `" >&2; exit 127` }
	scripts := map[string]string{"etcdctl": fmt.Sprintf(`exec %s "$@"`, toolPath(path.Dir(shellProgram)+"/etcdctl"))}
	for _, name := range []string{"ssh", "scp", "sftp"} {
		// The addresses of an embedded lab are production's, and ssh may find an open
		// connection to production in a control socket.
		scripts[name] = missing("the embedded lab has no SSH; use the container lab")
		if g, ok := r.ground.(*machineGround); ok {
			scripts[name] = unwrapped + fmt.Sprintf(`exec %s -F %s -o ControlPath=/run/ssh-%%C "$@"`, name, ssh.Quote(g.lab.Info().SSHConfig))
		}
	}
	if spec.host == "" {
		scripts["etcdrill"] = unwrapped + fmt.Sprintf(`exec %s "$@"`, toolPath(shellProgram))
		return scripts
	}
	scripts["systemctl"] = missing("hosts of the embedded lab have no systemd; use lab:fault, or the container lab")
	scripts["journalctl"] = missing("hosts of the embedded lab have no systemd; the logs are in /var/log")
	return scripts
}

// clientFiles returns a client certificate as files of the tools directory, and etcdctl's
// environment. There is no certificate before a cluster was created.
func (r *Rig) clientFiles(members []string) (files, env map[string]string, err error) {
	urls := make([]string, len(members))
	for i, h := range members {
		if urls[i], err = r.clientURL(h); err != nil {
			return nil, nil, err
		}
	}
	files, env = map[string]string{}, map[string]string{"ETCDCTL_ENDPOINTS": strings.Join(urls, ",")}
	plain := slices.ContainsFunc(urls, func(u string) bool { return strings.HasPrefix(u, "http://") })
	if _, err := os.Stat(r.pki().CACertPath()); plain || errors.Is(err, fs.ErrNotExist) {
		return files, env, nil
	}
	ca, err := r.pki().Load()
	if err != nil {
		return nil, nil, err
	}
	pair, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: "etcdrill-client", Host: "127.0.0.1", Validity: 30 * 24 * time.Hour})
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
