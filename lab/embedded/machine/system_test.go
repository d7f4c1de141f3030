//go:build linux

package machine_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestProcessKeepsWhatItWasStartedWith(t *testing.T) {
	m := newMachine(t, func(c *machine.Config) { c.Name = "10.0.0.1" })
	q := host.Question{Units: []string{"kv.service"}, Processes: []string{"kv", "bash"}, System: true}
	require.Equal(t, "host-10-0-0-1", look(t, m, q).System.Hostname)
	do(t, m, host.WriteFile{Path: "/usr/bin/kv", Content: []byte(machine.IdleProgram), Mode: 0o755},
		write("/etc/hostname", "db1.example\n"),
		write("/etc/systemd/system.conf", "[Manager]\nDefaultEnvironment=A=manager \"B=x y\"\n"),
		write("/etc/systemd/system/kv.service", `[Service]
Type=notify
User=etcd
Group=dba
WorkingDirectory=-/var/lib
Environment=A=%H
ExecStart=/bin/bash -c "N=$(nproc) exec /bin/kv %l \
  \"$B\" $$B '$B'"
`))
	require.NotContains(t, look(t, m, q).System.Env, "B=x y", "before daemon-reload")
	do(t, m, systemctl(host.DaemonReload, ""), systemctl(host.Start, "kv.service"),
		write("/etc/systemd/system.conf", "[Manager]\nDefaultEnvironment=B=next\n"), systemctl(host.DaemonReload, ""))

	facts := look(t, m, q)
	require.Contains(t, facts.System.Env, "B=next")
	require.Len(t, facts.Processes, 1)
	u, p := facts.Units["kv.service"], facts.Processes["kv"][0]
	require.Equal(t, []string{"etcd", "dba", "/var/lib", "A=db1.example"}, append([]string{u.User, u.Group, u.Dir}, u.Env...))
	require.Subset(t, p.Env, []string{"A=db1.example", "B=x y", fmt.Sprint("N=", runtime.NumCPU())})
	require.Equal(t, host.Process{PID: u.PID, Unit: "kv.service", User: "etcd", Args: []string{"/bin/kv", "db1", "x y", "x", "y", "$B"},
		Exe: "/usr/bin/kv", Dir: "/var/lib", Env: p.Env}, p)

	do(t, m, systemctl(host.Stop, "kv.service"))
	require.Empty(t, look(t, m, q).Processes)
}

func TestShellRefusesWhatItCannotEmulate(t *testing.T) {
	m := newMachine(t)
	do(t, m, write("/etc/systemd/system/kv.service", "[Service]\nType=notify\nExecStart=/bin/sh -c '/usr/bin/etcd | tee log'\n"))
	require.Error(t, m.Do(t.Context(), systemctl(host.Start, "kv.service")))
	require.Contains(t, journal(t, m, "kv.service"), `does not support "| tee log"`)
}
