package pgdata

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestEndOfRecord(t *testing.T) {
	const segment, page = 16 << 20, 8192
	for _, c := range []struct {
		start, length, end LSN
		kind               string
	}{
		{0x1000028, 114, 0x10000A0, "CHECKPOINT_SHUTDOWN"},
		{0x1001FE0, 32, 0x1002000, "NOOP"},
		{0x1001FE0, 33, 0x1002020, "NOOP"},
		{0x1FFFFE0, 40, 0x2000030, "NOOP"},
		{0x1000028, 24, 0x2000000, "SWITCH"},
	} {
		line := fmt.Sprintf("rmgr: XLOG        len (rec/tot):     24/ %5d, tx:          0, lsn: 0/%08X, prev 0/01000000, desc: %s ",
			uint64(c.length), uint64(c.start), c.kind)
		require.Equal(t, c.end, walSizes{segment, page}.endOf(parseRecord(line)), line)
	}
}

// A site runs real instances of PostgreSQL, which listen only on sockets in its directory.
type site struct {
	t        *testing.T
	bin, dir string
	as       *syscall.Credential // nil unless the test runs as root, which PostgreSQL refuses
}

func newSite(t *testing.T) site {
	installed, _ := filepath.Glob("/usr/lib/postgresql/*/bin/pg_waldump")
	installed = append(installed, "pg_waldump")
	testenv.NeedPrograms(t, installed[0])
	waldump, err := exec.LookPath(installed[0])
	require.NoError(t, err)
	dir, err := os.MkdirTemp("", "pg") // short, for the path of a socket
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	s := site{t: t, bin: filepath.Dir(waldump), dir: dir}
	if os.Getuid() == 0 {
		account, err := user.Lookup("nobody")
		require.NoError(t, err)
		uid, _ := strconv.Atoi(account.Uid)
		gid, _ := strconv.Atoi(account.Gid)
		require.NoError(t, os.Chown(dir, uid, gid))
		s.as = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	t.Cleanup(func() { _, _ = s.try("/bin/sh", "-c", "for d in */; do pg_ctl stop -m immediate -D $d; done") })
	return s
}

func (s site) try(program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{Credential: s.as}
	cmd.Env = []string{"PATH=" + s.bin + ":/usr/bin:/bin", "LC_ALL=C", "PGHOST=" + s.dir, "PGDATABASE=postgres"}
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (s site) sh(script string) string {
	s.t.Helper()
	out, err := s.try("/bin/sh", "-ec", script)
	require.NoError(s.t, err, "%s\n%s", script, out)
	return out
}

// Each instance is named after its port.
func (s site) start(port string) {
	s.sh("pg_ctl start -D " + port + " -l " + port + ".log -o -p" + port)
}
func (s site) crash(port string) { s.sh("pg_ctl stop -m immediate -D " + port) }

func (s site) sql(port, statement string) string {
	s.t.Helper()
	return s.sh(fmt.Sprintf("psql -XAtq -p %s -c %q", port, statement))
}

func (s site) awaitReceipt(port, position string) {
	has := fmt.Sprintf("select pg_last_wal_receive_lsn() >= '%s'", position)
	require.Eventually(s.t, func() bool { return s.sql(port, has) == "t" }, 2*time.Minute, 50*time.Millisecond)
}

// inspect reads an instance as a recovery does.
func (s site) inspect(port string) (Dir, Inspection) {
	l := Location{DataDir: filepath.Join(s.dir, port)}
	facts := host.Facts{Files: map[string]host.File{}, Globs: map[string][]string{}}
	for range 2 {
		q := Question(facts, l)
		for _, name := range q.Files {
			content, err := os.ReadFile(name)
			facts.Files[name] = host.File{Exists: err == nil, Content: content}
		}
		for _, pattern := range q.Globs {
			facts.Globs[pattern], _ = filepath.Glob(pattern)
		}
	}
	d, err := Read(facts, l)
	require.NoError(s.t, err)
	trial := SearchTrial(l, d, Search{Time: WholeSearch})
	out, _ := s.try(trial.Program, trial.Args...)
	return d, ParseInspection(host.Tried{Said: out})
}

func (s site) wal(port string) WAL {
	s.t.Helper()
	d, inspection := s.inspect(port)
	w, err := d.ReadWAL(inspection)
	require.NoError(s.t, err)
	return w
}

// The expected positions are those that PostgreSQL reports.
func TestInspection(t *testing.T) {
	testenv.Slow(t)
	s := newSite(t)
	began := time.Now().Add(-time.Second)
	const a, b, c = "1", "2", "3"
	// No background process writes WAL, so a position stays the same until the test writes.
	s.sh(`initdb --no-sync --wal-segsize=1 -A trust 1
printf '%s\n' "listen_addresses = ''" "unix_socket_directories = '$PWD'" 'fsync = off' 'autovacuum = off' \
	'wal_keep_size = 16MB' 'recovery_min_apply_delay = 1h' >>1/postgresql.conf`)
	s.start(a)
	s.sh("pg_basebackup -N -R -c fast -p 1 -D 2; cp -a 2 3")
	s.start(b)
	s.sql(a, "create table t as select generate_series(1, 50000); create table u as select 1")
	s.sql(a, "insert into t select generate_series(1, 50000)")
	written := s.sql(a, "select pg_current_wal_flush_lsn()")
	s.awaitReceipt(b, written)

	s.crash(b)
	d, _ := s.inspect(b)
	require.Equal(t, s.dir, d.Upstream)
	require.WithinRange(t, d.Updated, began, time.Now())
	require.WithinRange(t, d.RedoTime, began, time.Now())
	require.Equal(t, "t", s.sql(a, fmt.Sprintf("select '%s' >= '%s'::pg_lsn", s.wal(b).End, written)),
		"a replica has received more than it has replayed")
	require.False(t, s.wal(c).Contains(s.wal(b)))

	// The WAL ends at the end of a segment, unless the background writer has just added a record.
	s.sql(a, "select pg_switch_wal()")
	s.crash(a)
	require.True(t, s.wal(a).Contains(s.wal(b)) && !s.wal(b).Contains(s.wal(a)))

	// Segments that were created in advance, and never written, are no damage. Some are listed first.
	s.sh("cp -a 1 5; for n in $(seq 100 355); do truncate -s 1M 5/pg_wal/$(printf 0000000100000000%08X $n); done")
	s.sh(": >5/pg_wal/000000010000000000000050")
	require.Equal(t, s.wal(a), s.wal("5"))

	// A start would ignore all WAL after a damaged page.
	s.sh(`cp -a 1 4; segment=$(ls 4/pg_wal | grep -A2 "$(pg_controldata 4 | sed -n 's/.*REDO WAL file: *//p')" | tail -n 1)
dd if=/dev/zero of="4/pg_wal/$segment" bs=8192 seek=5 count=1 conv=notrunc`)
	d, inspection := s.inspect("4")
	_, err := d.ReadWAL(inspection)
	require.ErrorContains(t, err, "its WAL is damaged")

	// A search that runs out of time proves nothing.
	hurried := SearchTrial(Location{DataDir: filepath.Join(s.dir, "4")}, d, Search{Time: "0.0001"})
	said, err := s.try(hurried.Program, hurried.Args...)
	require.NoError(t, err, said)
	require.True(t, ParseInspection(host.Tried{Said: said}).IsUnsearched(), said)

	// After a clean switchover, the old primary ends exactly at the fork.
	s.sh("sed -i /apply_delay/d 2/postgresql.conf")
	s.start(a)
	s.start(b)
	s.awaitReceipt(b, s.sql(a, "select pg_current_wal_flush_lsn()"))
	s.sh("pg_ctl stop -D 1; pg_ctl promote -D 2")
	s.sql(b, "insert into t values (0)")
	s.crash(b)
	promoted := s.wal(b)
	require.Equal(t, []Fork{{From: 1, To: 2, At: s.wal(a).End}}, promoted.Forks)
	require.True(t, promoted.Contains(s.wal(a)))

	// A replica has received the new timeline, and has replayed none of it.
	s.sh("cp 2/pg_wal/0* 3/pg_wal/")
	require.Equal(t, promoted, s.wal(c))

	// The old primary goes on, and files of the other branch are left in its directory.
	s.start(a)
	s.sql(a, "insert into t values (-1)")
	s.sql(a, "checkpoint")
	s.crash(a)
	s.sh("cp 2/pg_wal/00000002* 1/pg_wal/")
	require.Equal(t, 1, s.wal(a).Timeline)
	require.False(t, promoted.Contains(s.wal(a)) || s.wal(a).Contains(promoted))

	s.sh("rm 1/pg_wal/00000001*")
	d, inspection = s.inspect(a)
	_, err = d.ReadWAL(inspection)
	require.ErrorContains(t, err, "no record on timeline 1")
}

// compare returns what the WAL of one instance has at the tail of another.
func (s site) compare(leader, other string) Comparison {
	s.t.Helper()
	_, inspection := s.inspect(other)
	ends := inspection.TailOn(s.wal(other).Timeline)
	checksums := func(port string) Checksums {
		positions := Positions([]TailEnds{ends})
		trial := ChecksumTrial(Location{DataDir: filepath.Join(s.dir, port)}, Dir{}, positions)
		out, err := s.try(trial.Program, trial.Args...)
		require.NoError(s.t, err, out)
		return ParseChecksums(host.Tried{Said: out}, positions)
	}
	return checksums(leader).Compare(s.wal(leader), checksums(other).Tail(s.wal(other), ends))
}

// In each pair, the positions say that the first instance contains the second.
func TestBytesShowWhatPositionsDoNot(t *testing.T) {
	testenv.Slow(t)
	s := newSite(t)
	const primary, follower, impostor, reset, lagging, promoted, recycled, switched = "1", "2", "3", "4", "5", "6", "7", "8"
	s.sh(`initdb --no-sync --wal-segsize=1 -A trust 1
printf '%s\n' "listen_addresses = ''" "unix_socket_directories = '$PWD'" 'fsync = off' 'wal_keep_size = 16MB' \
	'archive_mode = on' 'archive_command = true' >>1/postgresql.conf`)
	s.start(primary)
	s.sh("pg_basebackup -N -R -c fast -p 1 -D 2")
	s.start(follower)
	s.sql(primary, "create table early as select 1")
	s.awaitReceipt(follower, s.sql(primary, "select pg_current_wal_flush_lsn()"))
	s.crash(follower)
	s.sh("cp -a 2 5; cp -a 2 3; rm 3/standby.signal; cp -a 2 6; sed -i /conninfo/d 6/postgresql.auto.conf")
	s.start(follower)
	s.sql(primary, "create table t as select 1")
	s.awaitReceipt(follower, s.sql(primary, "select pg_switch_wal()"))
	s.crash(primary)
	s.crash(follower)
	s.sh("cp -a 1 8; cp -a 1 7; echo 'wal_keep_size = 0' >>7/postgresql.conf")

	// Each shutdown skips to the next segment, so this copy passes the primary without its rows.
	for range 2 {
		s.start(impostor)
		s.sh("pg_ctl stop -D 3")
	}
	s.sh("cp -a 3 4; pg_resetwal 4")
	s.start(promoted)
	s.sh("pg_ctl promote -D 6; pg_ctl stop -D 6")
	s.start(recycled)
	s.sql(recycled, "create table u as select generate_series(1, 50000)")
	s.sh("pg_ctl stop -D 7")
	s.start(recycled)
	s.sh("pg_ctl stop -D 7")
	s.start(switched)
	s.sh("pg_ctl stop -D 8")

	for name, c := range map[string]struct {
		leader, other string
		want          Comparison
	}{
		"a replica":                       {primary, follower, Equal},
		"a replica that lags":             {primary, lagging, Equal},
		"a primary that has gone on":      {switched, primary, Equal},
		"a promotion within the segment":  {promoted, lagging, Equal},
		"a start without a promotion":     {impostor, primary, Different},
		"a replica of the former primary": {impostor, follower, Different},
		"pg_resetwal":                     {reset, primary, Different},
		"a recycled segment":              {recycled, lagging, Recycled},
	} {
		require.True(t, s.wal(c.leader).Contains(s.wal(c.other)), name)
		require.Equal(t, c.want, s.compare(c.leader, c.other), name)
	}
}

func TestChecksumsThatProveNothing(t *testing.T) {
	w, ends := WAL{Timeline: 1}, TailEnds{Last: 2100, Earlier: 1500}
	read := func(said string) Checksums { return ParseChecksums(host.Tried{Said: said}, nil) }
	const oldest = "oldest 1000 1000 later\n"
	tail := read(oldest+"sum 1 1500 7 500\nsum 1 2100 8 100").Tail(w, ends)
	for said, want := range map[string]Comparison{
		oldest + "sum 1 2100 8 100":                   Equal,
		oldest + "sum 1 1500 9 500\nsum 1 2100 8 100": Different, // the same record after another segment
		oldest + "sum 1 1500 7 500":                   Unreadable,
		oldest + "sum 1 2100 8 99":                    Unreadable, // the file was not read to that position
		oldest + "sum 2 2100 8 100":                   Unreadable, // it is not on that timeline
		"cksum: not found":                            Unreadable,
		"":                                            Unreadable,
	} {
		require.Equal(t, want, read(said).Compare(w, tail), said)
	}
	require.Equal(t, Unreadable, read(oldest).Compare(w, read(oldest).Tail(w, ends)), "neither was read")
}
