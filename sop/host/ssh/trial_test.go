package ssh_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
)

func TestTrialRunsAsItsUser(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRig(t)
	r.write("/usr/bin/etcd", "#!/bin/sh\nid -un; cat \"${1#--config-file=}\"; exit 1\n", 0o755)
	r.shell("mkdir /data/tls")
	r.write("/data/tls/key", "secret", 0o644)
	r.shell("chown root:plain /data/tls && chmod 0750 /data/tls")
	r.shell("mkdir /data/log && touch /data/log/1.wal && chown etcd /data/log && chmod 0644 /data/log/1.wal")
	key := []string{"/data/tls/key", "/data/missing"}
	require.Equal(t, []host.Tried{
		{Status: 1, Said: "etcd\nname: a"},
		{Status: host.TrialDenied, Said: "/data/tls has the owner root:plain and mode 0750, so the user etcd cannot read /data/tls/key"},
		{},
		{},
		{Status: host.TrialDenied, Said: "/data/tls/key has the owner root:root and mode 0644, so the user plain cannot write /data/tls/key"},
		{Status: host.TrialDenied, Said: "/data/log/1.wal has the owner root:root and mode 0644, so the user etcd cannot write /data/log/1.wal"},
		{Status: host.TrialImpossible, Said: "it needs root, setpriv and the unit's user"},
	}, look(t, r.machine(), host.Question{Trials: []host.Trial{
		{User: "etcd", Program: "/usr/bin/etcd", Config: []byte("name: a")},
		{User: "etcd", Program: "/usr/bin/etcd", Reads: key},
		{User: "etcd", Groups: []string{"plain"}, Reads: key},
		{User: "etcd", Group: "plain", Reads: key},
		{User: "plain", Writes: key},
		{User: "etcd", Writes: []string{"/data/log"}},
		{User: "nobody-here", Reads: key},
	}}).Trials)
}

func TestTrialServesOnACopyWithoutANetwork(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRig(t)
	r.shell("mkdir -p /data/etcd/member/snap /data/etcd/member/wal")
	for _, file := range []string{"snap/db", "snap/1.snap", "wal/1.wal"} {
		r.write("/data/etcd/member/"+file, "original\n", 0o644)
	}
	r.shell("chown -R etcd /data/etcd")
	r.write("/usr/bin/serves", "#!/bin/sh\necho "+host.TrialServes+"; exec sleep 50\n", 0o755)
	r.write("/usr/bin/fails", "#!/bin/sh\ncat data/member/*/*; echo changed >data/member/snap/db\n"+
		"[ \"$(readlink /proc/self/ns/net)\" = \"$1\" ] && echo online\nprintf 'panic: why\\ngoroutine 1\\nstack\\n'\n", 0o755)
	network, before := r.shell("readlink /proc/self/ns/net | tr -d '\\n'"), r.shell("ls -A /var/tmp")
	got := look(t, r.machine(), host.Question{Trials: []host.Trial{
		{User: "etcd", Serve: true, Program: "/usr/bin/serves"},
		{User: "etcd", Serve: true, Program: "/usr/bin/fails", Args: []string{network}, DataDir: "/data/etcd"},
		{User: "etcd", Serve: true, Program: "/usr/bin/fails", Args: []string{network}},
		{User: "nobody-here", Serve: true, Program: "/usr/bin/serves"},
	}}).Trials
	if got[0].Status == host.TrialImpossible {
		t.Skip("NOT TESTED: " + got[0].Said)
	}
	require.Equal(t, []host.Tried{{}, {Status: 1, Said: "original\noriginal\noriginal\npanic: why"}}, got[:2])
	require.Contains(t, got[2].Said, "online")
	require.Equal(t, host.TrialImpossible, got[3].Status)
	require.Contains(t, r.shell("cat /data/etcd/member/snap/db"), "original")
	require.Equal(t, before, r.shell("ls -A /var/tmp"))
}

func TestTimeLimitOfATrial(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRig(t)
	r.shell("rm /usr/bin/timeout") // it may be a link to a program with many names
	r.write("/usr/bin/timeout", "#!/bin/sh\necho $3 s\n", 0o755)
	q := host.Question{Trials: []host.Trial{{Program: "/bin/true"}, {Program: "/bin/true", Seconds: 30}}}
	require.Equal(t, []host.Tried{{Said: "5 s"}, {Said: "30 s"}}, look(t, r.machine(), q).Trials)
	slow := newClient(t, func(c *ssh.Config) { c.TimeoutFactor = 3 }).Host(r.spec("root"))
	require.Equal(t, []host.Tried{{Said: "15 s"}, {Said: "90 s"}}, look(t, slow, q).Trials)
}
