package ssh_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
)

func TestProcesses(t *testing.T) {
	testenv.Slow(t)
	eachShell(t, func(t *testing.T, r *rig) {
		r.write("/data/patroni", "read -r _ </data/never\n", 0o755)
		r.paste(r.spec("root").ByHand(`cd /data; mkfifo never; exec >/dev/null 2>&1 </dev/null
			cp /bin/sleep etcd; cp /bin/sleep etcdctl; cp /bin/dash python3
			setpriv --reuid etcd env -i 'A=two
lines' B= /data/etcd 601 3>0.wal 4>other &
			unshare -pf /data/etcd 602 &
			/data/etcdctl 603 &
			/data/python3 -u /data/patroni '' 'a b.yml' &`))
		require.Eventually(t, func() bool {
			return strings.Count(r.shell("grep -shxE 'etcd|etcdctl|python3' /proc/[0-9]*/comm; echo end"), "\n") >= 4
		}, patience, 10*time.Millisecond)
		r.shell("rm /data/etcd")

		q := host.Question{Processes: []string{"etcd", "patroni", "vip-manager"}}
		found := look(t, r.machine(), q).Processes
		require.Len(t, found, 2)
		require.Len(t, found["etcd"], 1, "neither the one in a container nor etcdctl")
		want := host.Process{PID: found["etcd"][0].PID, Unit: found["etcd"][0].Unit, User: "etcd", Args: []string{"/data/etcd", "601"},
			Exe: "/data/etcd", Dir: "/data", Open: []string{"/data/0.wal"}, Env: []string{"A=two\nlines", "B="}}
		require.Equal(t, want, found["etcd"][0])
		require.Equal(t, []string{"/data/python3", "-u", "/data/patroni", "", "a b.yml"}, found["patroni"][0].Args)

		want.Exe, want.Dir, want.Env, want.Open, want.Problem = "", "", nil, nil, "Permission denied"
		require.Equal(t, []host.Process{want}, look(t, newClient(t, readOnly).Host(r.spec("plain")), q).Processes["etcd"])
		q = host.Question{Processes: []string{"sleep"}, Trials: []host.Trial{{Program: "/bin/sleep", Args: []string{"0.3"}}}}
		require.Empty(t, look(t, r.machine(), q).Processes, "the observation's own process")
		require.Empty(t, look(t, r.machine(), host.Question{Processes: []string{"confd"}}).Processes)
	})
}

func TestProgramOfACommandLine(t *testing.T) {
	for line, want := range map[string]string{
		"":                                     "",
		"/opt/my tools/etcd|--name=a":          "etcd",
		"python3.11|-X|utf8|-m|patroni|a.yml":  "patroni",
		"python|/opt/patroni.py":               "patroni",
		"patroni: main /etc/patroni.yml||":     "patroni",
		"python3|/usr/bin/patronictl|patroni":  "patronictl",
		"/bin/bash|-c|A=1 /usr/local/bin/etcd": "bash",
	} {
		require.Equal(t, want, host.ProgramOf(strings.Split(line, "|")), line)
	}
}

func TestServiceOfAProcess(t *testing.T) {
	for cgroups, want := range map[string]string{
		"0::/system.slice/system-patroni.slice/patroni@17.service\n":                "patroni@17.service",
		"1:name=systemd:/docker/1f/system.slice/etcd.service\n0::/outer.service\n":  "etcd.service",
		"0::/system.slice/ssh.service\n":                                            "",
		"0::/outer.service/user.slice/session-3.scope\n":                            "",
		"0::/user.slice/user-1000.slice/user@1000.service/app.slice/etcd.service\n": "",
	} {
		require.Equal(t, want, ssh.ServiceOf(cgroups), cgroups)
	}
}

func TestSystem(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRig(t)
	r.write("/usr/bin/systemctl", "#!/bin/sh\ncat <<'E'\nLANG=C\nETCD_NAME=$'it\\'s'\nOLD=a b\nE\n", 0o755)
	want := host.System{Hostname: strings.TrimSpace(r.shell("uname -n")), Platform: strings.TrimSpace(r.shell("uname -sm")),
		Env: []string{"LANG=C", "ETCD_NAME=it's", "OLD=a b"}}
	require.Equal(t, want, look(t, r.machine(), host.Question{System: true}).System)

	r.write("/usr/bin/systemctl", "#!/bin/sh\necho Failed to connect to bus >&2; exit 1\n", 0o755)
	want.Env, want.Problem = nil, "systemctl show-environment: Failed to connect to bus"
	require.Equal(t, want, look(t, r.machine(), host.Question{System: true}).System)
}
