package ssh_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A host repeats its units, processes, system and directories only while nothing shows a change.
func TestSteadyHostRepeatsCostlyFacts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachShell(t, func(t *testing.T, r *rig) {
		const data = "/data/etcd"
		setUnit := func(state string) {
			r.write("/run/units/"+etcdUnit, "ActiveState="+state+"\nSubState="+state+"\nMainPID=1\nFragmentPath=/run/unit\n", 0o644)
		}
		r.shell("mkdir -p /run/systemd/units /run/systemd/system; touch /run/unit")
		// The host's clock is ahead, so that no file has just changed.
		r.shell("mkdir -p /run/units /etc/etcd /data/etcd/member/wal /data/etcd/member/snap; cd /data/etcd/member; echo head >wal/0.wal; touch snap/db")
		r.write("/usr/local/bin/date", "#!/bin/sh\nexec /usr/bin/date -d '60 seconds' \"$@\"\n", 0o755)
		r.write("/usr/local/bin/find", "#!/bin/sh\necho \"$*\" >>/tmp/finds\nexec /usr/bin/find \"$@\"\n", 0o755)
		setUnit("active")
		m := r.machine()
		q := host.Question{Units: []string{etcdUnit}, Files: []string{"/run/unit"}, Processes: []string{"sshd"}, Dirs: []string{data, "/etc/etcd"},
			Ports: []int{r.port}, System: true, MaxAge: time.Hour}
		// ask also returns the arguments of each find that the host has run.
		ask := func() (host.Facts, string) {
			r.shell(": >/tmp/finds")
			facts := look(t, m, q)
			for name, d := range facts.Dirs {
				require.Positive(t, d.FreeBytes)
				d.FreeBytes = 0
				facts.Dirs[name] = d
			}
			facts.Clock = time.Time{}
			return facts, r.read("/tmp/finds")
		}
		first, _ := ask()
		require.NotEmpty(t, first.Processes)
		again, finds := ask()
		require.Empty(t, finds)
		require.Equal(t, first, again)

		r.shell("touch /etc/etcd/new")
		again, finds = ask()
		require.Equal(t, []string{"new"}, again.Dirs["/etc/etcd"].Entries)
		require.NotContains(t, finds, data)

		for _, c := range []struct {
			name   string
			change func()
		}{
			{"the database is deleted", func() { r.shell("rm /data/etcd/member/snap/db") }},
			{"the WAL has a new segment", func() { r.shell("echo next >/data/etcd/member/wal/1.wal") }},
			{"a unit has started", func() { r.shell("ln -s 1 /run/systemd/units/invocation:a.service") }},
			{"the unit is edited", func() { r.write("/run/unit", "[Unit]", 0o644) }},
			{"a unit is masked", func() { r.shell("ln -s /dev/null /run/systemd/system/a.service") }},
			{"systemctl was called", func() { do(t, m, host.Systemctl{Verb: host.Stop, Unit: "a.service", NoBlock: true}) }},
			{"the WAL is elsewhere, and the database is back", func() {
				r.shell("mv /data/etcd/member/wal /data/wal")
				q.Dirs = append(q.Dirs, "/data/wal")
				ask()
				r.shell("touch /data/etcd/member/snap/db")
			}},
			{"the answer is too old", func() { q.MaxAge = time.Nanosecond }},
			{"the question allows no age", func() { q.MaxAge = 0 }},
			{"the unit was seen to be stopping", func() {
				q.MaxAge = time.Hour
				setUnit("deactivating")
				look(t, m, host.Question{Units: q.Units})
			}},
			{"the unit is still stopping", func() {}},
			{"the unit is back", func() { setUnit("active") }},
			{"the process is gone", func() {
				r.shell("sed -i s/MainPID=1/MainPID=99999/ /run/units/etcd.service; touch /run/unit")
				ask()
			}},
		} {
			c.change()
			_, finds = ask()
			require.Contains(t, finds, "self/ns/pid", c.name)
			require.Contains(t, finds, data, c.name)
		}
	})
}
