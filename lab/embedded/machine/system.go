//go:build linux

package machine

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/sop/host"
)

// hostname returns the content of /etc/hostname. A change of that file takes effect at once.
func (m *Machine) hostname() string {
	text, _ := m.root.read("/etc/hostname") // systemd has the same fallback
	return cmp.Or(strings.TrimSpace(string(text)), "localhost")
}

func (m *Machine) shortHostname() string {
	short, _, _ := strings.Cut(m.hostname(), ".")
	return short
}

// loadManagerEnv reads DefaultEnvironment=, as systemd does at boot and on daemon-reload. The
// caller holds m.mu.
func (m *Machine) loadManagerEnv() {
	const conf = "/etc/systemd/system.conf"
	var defaults []string
	for _, file := range append([]string{conf}, m.root.glob(conf+".d/*.conf")...) {
		text, _ := m.root.read(file) // the files are optional
		for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", " ")) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			if strings.TrimSpace(key) != "DefaultEnvironment" {
				continue
			}
			if value == "" {
				defaults = nil
			}
			more, _ := words(value) // systemd ignores a line that it cannot parse
			defaults = append(defaults, more...)
		}
	}
	m.managerEnv = append(baseEnv(), m.config.Environment...)
	for _, e := range defaults {
		m.managerEnv = assign(m.managerEnv, e)
	}
}

// system describes the host. The caller holds m.mu.
func (m *Machine) system() host.System {
	var u unix.Utsname
	_ = unix.Uname(&u) // fails only for a bad pointer
	return host.System{Hostname: m.hostname(), Platform: "Linux " + unix.ByteSliceToString(u.Machine[:]), Env: slices.Clone(m.managerEnv)}
}

// openData returns the backends and WAL segments that a process has open, as the host names them.
func (m *Machine) openData(pid int) (open, deleted []string) {
	root, _ := filepath.EvalSymlinks(string(m.root))
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // none if it has exited
	for _, link := range links {
		target, _ := os.Readlink(link)
		if name, ours := strings.CutPrefix(target, root+"/"); ours && (strings.HasSuffix(target, "/member/snap/db") || path.Ext(name) == ".wal") {
			open = append(open, "/"+name)
		} else if ours && strings.HasSuffix(name, "/member/snap/db (deleted)") {
			deleted = append(deleted, "/"+strings.TrimSuffix(name, " (deleted)"))
		}
	}
	slices.Sort(open)
	return slices.Compact(open), deleted
}

// processes returns the running processes of the programs. The caller holds m.mu.
func (m *Machine) processes(programs []string) map[string][]host.Process {
	var all []host.Process
	for _, u := range m.units {
		if u.cmd != nil {
			p := u.process
			p.PID, p.Args, p.Env = u.cmd.Process.Pid, slices.Clone(p.Args), slices.Clone(p.Env)
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b host.Process) int { return cmp.Compare(a.PID, b.PID) })
	found := map[string][]host.Process{}
	for _, p := range all {
		if name := path.Base(p.Args[0]); slices.Contains(programs, name) {
			p.Open, p.Deleted = m.openData(p.PID)
			p.Stopped = isStopped(p.PID)
			found[name] = append(found[name], p)
		}
	}
	return found
}
