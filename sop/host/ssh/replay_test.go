package ssh_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestFetch(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachShell(t, func(t *testing.T, r *rig) {
		m := r.machine()
		noise := make([]byte, 1<<20+7)
		random := rand.NewChaCha8([32]byte{1})
		_, _ = random.Read(noise)
		for name, content := range map[string]string{
			"/data/empty": "", "/data/it's a line\n": "a\n", "/data/zeros": strings.Repeat("\x00", 3<<20), "/data/noise": string(noise),
			"/data/padded": string(noise) + strings.Repeat("\x00", 4<<20), "/data/late": strings.Repeat("\x00", 5<<20) + "x",
			"/data/newlines": strings.Repeat("\x00", 5<<20) + "\n\n\x00", "/data/high": strings.Repeat("\x00", 5<<20) + "\xff",
		} {
			r.write(name, content, 0o600)
			r.shell("touch -d @0 /data/*") // as in a reproducible image; gzip warns of it
			var b bytes.Buffer
			require.NoError(t, m.Fetch(t.Context(), name, &b), name)
			require.True(t, content == b.String(), "%q: %d bytes are %d", name, len(content), b.Len())
		}
		var b bytes.Buffer
		require.ErrorContains(t, m.Fetch(t.Context(), "/data/none", &b), "No such file or directory")
		require.ErrorContains(t, m.Fetch(t.Context(), "/data", &b), "Is a directory")
		require.ErrorContains(t, m.Fetch(t.Context(), "data", &b), "not an absolute path")
		require.Empty(t, b.Bytes())
		// An error from the writer stops the fetch, and the connection remains usable.
		enough := errors.New("enough")
		require.ErrorIs(t, m.Fetch(t.Context(), "/data/noise", refusing{enough}), enough)
		require.NoError(t, m.Fetch(t.Context(), "/data/noise", &b))
		require.Equal(t, len(noise), b.Len())
	})
}

// A read-only client can read as root if Config.Root is set.
func TestFetchAsRoot(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRig(t)
	r.write("/data/secret", "log", 0o600)
	r.shell("chmod 0700 /data")
	var b bytes.Buffer
	plain := newClient(t, readOnly).Host(r.spec("plain"))
	require.ErrorContains(t, plain.Fetch(t.Context(), "/data/secret", &b), "Permission denied")
	testenv.NeedPrograms(t, "sudo")
	root := newClient(t, readOnly, asRoot).Host(r.spec("dba"))
	require.NoError(t, root.Fetch(t.Context(), "/data/secret", &b))
	require.Equal(t, "log", b.String())
	require.Error(t, root.Do(t.Context(), host.RemoveFile{Path: "/data/secret"}))
}

type refusing struct{ err error }

func (r refusing) Write([]byte) (int, error) { return 0, r.err }

// etcd is a fake etcd that copies its WAL into its database, reports that it is ready, and
// waits for SIGTERM.
const etcd = `#!/bin/sh
conf=${1#--config-file=}
grep -q '^force-new-cluster: true$' "$conf" || exit 9
case $(tail -c 3 data/member/wal/*1.wal) in bad) echo 'panic: the log is bad'; exit 2 ;; esac
cat data/member/wal/*.wal >data/member/snap/db
trap 'echo ended >>data/member/snap/db; exit 0' TERM
echo '{"msg":"ready to serve client requests"}'
while :; do sleep 0.05; done
`

func TestReplayLog(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachShell(t, func(t *testing.T, r *rig) {
		m := r.machine()
		r.write("/usr/local/bin/etcd", etcd, 0o755)
		r.shell("mkdir -p /data/etcd/member/wal /data/etcd/member/snap /data/etcd/.removed-replay; cd /data/etcd/member; printf one >wal/0.wal; printf two-torn >wal/1.wal; echo old >snap/db; chown -R etcd:etcd /data/etcd")
		before := r.shell("cd /data/etcd && find . -type f -exec sha256sum {} + | sort; stat -c %U:%G member/snap/db")
		a := host.ReplayLog{Program: "/usr/local/bin/etcd", DataDir: "/data/etcd", Work: "/data/etcd/.removed-replay", Segment: "1.wal", Offset: 3, Record: []byte("\x00end"), Path: "/data/etcd/.removed-replay/replayed.db"}
		do(t, m, a, a)
		require.Equal(t, "onetwo\x00endended\n", r.read(a.Path))
		require.Equal(t, "root:root 600", r.kept(a.Path))
		require.Equal(t, "replayed.db", r.shell("ls -A "+a.Work), "nothing else is left")
		r.shell("rm " + a.Path)
		require.Equal(t, before, r.shell("cd /data/etcd && find . -type f -exec sha256sum {} + | sort; stat -c %U:%G member/snap/db"), "the data itself is as it was")

		broken := a
		broken.Record = []byte("bad")
		require.Contains(t, failure(t, m.Do(t.Context(), broken)).Output, "panic: the log is bad")
		require.Empty(t, r.shell("ls -A "+a.Work))

		// The WAL is in a separate directory.
		r.shell("mkdir '/wal etcd' && mv /data/etcd/member/wal/*.wal '/wal etcd/' && rmdir /data/etcd/member/wal")
		a.WALDir, a.Record = "/wal etcd", nil
		do(t, m, a)
		require.Equal(t, "onetwo-tornended\n", r.read(a.Path))

		for _, bad := range []func(a *host.ReplayLog){
			func(a *host.ReplayLog) { a.Segment = "../x" },
			func(a *host.ReplayLog) { a.DataDir = "data" },
			func(a *host.ReplayLog) { a.Program, a.Path = "/no/etcd", "/data/etcd/.removed-replay/x" },
		} {
			b := a
			bad(&b)
			require.Error(t, m.Do(t.Context(), b), "%+v", b)
		}
	})
}

// If the WAL or the whole member directory is a symbolic link to another disk, the link's
// target is copied, not the link.
func TestReplayLogBehindLinks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachShell(t, func(t *testing.T, r *rig) {
		m := r.machine()
		r.write("/usr/local/bin/etcd", etcd, 0o755)
		r.shell("mkdir -p /data/etcd/member/snap /data/etcd/.removed-replay /data/ssd/wal; cd /data/ssd/wal; printf one >0.wal; printf two-torn >1.wal; ln -s /data/ssd/wal /data/etcd/member/wal; echo old >/data/etcd/member/snap/db")
		sums := func() string {
			return r.shell("cd /data && find . -name '*.wal' -exec sha256sum {} + | sort; cat $(find . -name db)")
		}
		before := sums()
		a := host.ReplayLog{Program: "/usr/local/bin/etcd", DataDir: "/data/etcd", Work: "/data/etcd/.removed-replay", Segment: "1.wal", Offset: 3, Record: []byte("\x00end"), Path: "/data/etcd/.removed-replay/replayed"}
		do(t, m, a)
		require.Equal(t, "onetwo\x00endended\n", r.read(a.Path))
		require.Equal(t, before, sums())

		r.shell("mv /data/etcd/member /data/disk && ln -s ../disk /data/etcd/member && rm " + a.Path)
		before = sums()
		do(t, m, a)
		require.Equal(t, "onetwo\x00endended\n", r.read(a.Path))
		require.Equal(t, before, sums())
	})
}

func TestCopyDir(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachShell(t, func(t *testing.T, r *rig) {
		m := r.machine()
		r.shell("mkdir -p /data/old/wal /data/new/wal")
		r.write("/data/old/wal/it's 0.wal", "log", 0o600)
		r.write("/data/new/wal/earlier.wal", "earlier", 0o600)
		a := host.CopyDir{From: "/data/old/wal", Path: "/data/new/wal", Work: host.AsidePath("/data/new", "copy")}
		require.NoError(t, m.Do(t.Context(), a))

		replaced := a.Work + "/*/replaced/*"
		facts, err := m.Look(t.Context(), host.Question{Dirs: []string{a.From, a.Path}, Globs: []string{replaced}})
		require.NoError(t, err)
		require.Equal(t, []string{"it's 0.wal"}, facts.Dirs[a.Path].Entries)
		require.Equal(t, "log", string(facts.Dirs[a.Path].WALHead))
		require.Equal(t, facts.Dirs[a.From].Changed, facts.Dirs[a.Path].Changed)
		require.Len(t, facts.Globs[replaced], 1, "what was there is kept")

		a.Path = a.From
		require.ErrorContains(t, m.Do(t.Context(), a), "are the same file")
	})
}

func TestLinkDir(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachShell(t, func(t *testing.T, r *rig) {
		m := r.machine()
		r.shell("mkdir -p /data/etcd/member/wal /data/disk/wal")
		r.write("/data/etcd/member/wal/0.wal", "old", 0o600)
		r.write("/data/disk/wal/0.wal", "new", 0o600)
		a := host.LinkDir{Path: "/data/etcd/member/wal", Target: "/data/disk/wal", Aside: host.AsidePath("/data/etcd", "1")}
		look := func() map[string]host.Dir {
			facts, err := m.Look(t.Context(), host.Question{Dirs: []string{"/data/etcd", a.Path, a.Path + "/no/such"}})
			require.NoError(t, err)
			return facts.Dirs
		}
		do(t, m, a)
		do(t, m, a)
		dirs := look()
		require.Equal(t, a.Target, dirs["/data/etcd"].WALLink)
		require.Equal(t, a.Target, dirs[a.Path].Real)
		require.Equal(t, a.Target+"/no/such", dirs[a.Path+"/no/such"].Real)
		require.Equal(t, "old", r.read(a.Aside+"/wal/0.wal"))

		loop := host.LinkDir{Path: a.Target, Target: a.Path, Aside: a.Aside}
		require.ErrorContains(t, m.Do(t.Context(), loop), "are the same file")

		do(t, m, host.CopyDir{From: a.Target, Path: a.Path, Work: host.AsidePath("/data/etcd", "copy")})
		dirs = look()
		require.Empty(t, dirs["/data/etcd"].WALLink, "a copy replaces the link")
		require.Equal(t, "new", string(dirs[a.Path].WALHead))
		require.Equal(t, "new", r.read(a.Target+"/0.wal"))
	})
}

func TestSetAsideRenamesALinkToTheWAL(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachShell(t, func(t *testing.T, r *rig) {
		m := r.machine()
		r.shell("mkdir -p /data/disk/wal /data/out/member /data/in/member /data/in/log /data/linked /data/member && " +
			"ln -s /data/disk/wal /data/out/member/wal && ln -s ../log /data/in/member/wal && " +
			"ln -s /data/member /data/linked/member && ln -s /data/disk/wal /data/member/wal")
		for _, dir := range []string{"/data/out", "/data/in", "/data/linked"} {
			do(t, m, host.SetAside{Path: dir, Stamp: "1"})
		}
		require.Equal(t, []string{
			"/data/in/.removed-1/member/wal", // its WAL was set aside with it
			"/data/member/wal",               // it was not set aside
			"/data/out/.removed-1/member/wal.link",
		}, strings.Fields(r.shell("find /data -type l -name 'wal*' | sort")))
	})
}

func TestMountsAndSearch(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachShell(t, func(t *testing.T, r *rig) {
		r.shell("mkdir -p /data/conf")
		r.write("/data/conf/it's listed", "url = https://10.0.0.1:2379/v3\n", 0o644)
		r.write("/data/conf/other", "110.0.0.1:2379 10.0.0.1:23790 10a0a0a1:2379\n", 0o644)
		search := host.Search{Paths: []string{"/data/conf", "/data/missing"}, Words: []string{"10.0.0.1:2379"}}
		facts, err := r.machine().Look(t.Context(), host.Question{Mounts: true, Search: search})
		require.NoError(t, err)
		require.Equal(t, []string{"/data/conf/it's listed"}, facts.Mentions)
		require.Contains(t, facts.Mounts, host.Mount{Path: "/proc", Type: "proc", Source: "proc"})
	})
}
