package ssh_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestServices(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachShell(t, func(t *testing.T, r *rig) {
		r.write("/usr/bin/systemctl", `#!/bin/sh
if [ "$1" = cat ]; then echo StandardError=append:/data/stderr; exit; fi
echo 'ExecStartPre={ path=/bin/a ; argv[]=/bin/a ; ignore_errors=yes ; pid=5 ; code=exited ; status=1 }'
echo 'ExecStartPre={ path=/bin/b ; argv[]=/bin/b -x ; ignore_errors=no ; pid=6 ; code=exited ; status=2 }'
printf '%s\n' Result=signal NRestarts=3 ExecMainPID=77 ExecMainCode=2 ExecMainStatus=9 \
	ExecMainStartTimestampMonotonic=1 MemoryCurrent='[not set]' MemoryMax=infinity MemoryLimit=4096 ControlGroup=/a
`, 0o755)
		r.write("/usr/bin/journalctl", `#!/bin/sh
case $* in *-k*) printf 'Killed process 77 (a)\nKilled process 771 (b)\n' ;; *) echo journal ;; esac
`, 0o755)
		r.write("/data/it's a log", "lost"+strings.Repeat("x", host.JournalBytes), 0o600)
		r.write("/data/stderr", "traceback\n", 0o600)
		r.shell("mkfifo /data/pipe; chmod 755 /usr/bin/systemctl /usr/bin/journalctl")
		r.shell("mkdir -p /sys/fs && mount -t tmpfs none /sys/fs && mkdir -p /sys/fs/cgroup/a")
		r.shell(`printf 'max 9\noom 3\noom_kill 0\n' >/sys/fs/cgroup/a/memory.events`)
		s := host.Service{Name: "a", Unit: "a.service", PID: 1, Dirs: []string{"/data/missing"},
			Logs: []string{"/data/it's a log", "/data/pipe", "/data/missing", "/data/stderr"}}
		state := look(t, r.machine(), host.Question{Services: []host.Service{s}}).Services["a"]

		require.Equal(t, "signal", state.Result)
		require.True(t, state.Signaled)
		require.True(t, state.MemoryDenied)
		require.Equal(t, 3, state.Restarts)
		require.Equal(t, "ExecStartPre=/bin/b -x", state.FailedCommand)
		require.NotZero(t, state.Began)
		require.Zero(t, state.Ended)
		logs := map[string]string{}
		for _, l := range state.Logs {
			logs[l.Source] += l.Text
		}
		require.Equal(t, map[string]string{
			host.JournalLog: "journal\n", host.KernelLog: "Killed process 77 (a)\n",
			"/data/stderr": "traceback\n", "/data/it's a log": strings.Repeat("x", host.JournalBytes),
		}, logs)
		limits := map[host.Resource]host.Limit{}
		for _, l := range state.Limits {
			limits[l.Resource] = l
		}
		require.Equal(t, int64(4096), limits[host.Memory].Max)
		require.Greater(t, limits[host.OpenFiles].Used, int64(2))
		require.Greater(t, limits[host.OpenFiles].Max, limits[host.OpenFiles].Used)
		require.Equal(t, "/data/missing", limits[host.DiskSpace].Path)
	})
}
