package pgdata_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

const segment = 0x1000000

// The values of DBState in pg_control.h.
const shutDownInRecovery, inCrashRecovery, inArchiveRecovery, inProduction = 2, 4, 5, 6

// controlFile returns a pg_control of PostgreSQL 15 that has only a state.
func controlFile(state uint32) string {
	file := make([]byte, 288)
	binary.LittleEndian.PutUint32(file[8:], 1300)
	binary.LittleEndian.PutUint32(file[16:], state)
	return string(binary.LittleEndian.AppendUint32(file, crc32.Checksum(file, crc32.MakeTable(crc32.Castagnoli))))
}

// The offsets are those that a C compiler gives for pg_control.h of PostgreSQL 19rc1.
func TestControlFileOfANewerPostgres(t *testing.T) {
	parse := func(version uint32) (pgdata.Control, error) {
		order, file := binary.LittleEndian, make([]byte, 308)
		order.PutUint32(file[8:], version)
		order.PutUint64(file[112:], 1_800_000_000)
		order.PutUint64(file[144:], 3*segment)
		order.PutUint32(file[152:], 7)
		return pgdata.ParseControl(order.AppendUint32(file, crc32.Checksum(file, crc32.MakeTable(crc32.Castagnoli))))
	}
	c, err := parse(1905)
	require.NoError(t, err)
	require.Equal(t, 7, c.Timeline)
	require.Equal(t, pgdata.LSN(3*segment), c.Replayed)
	require.Equal(t, int64(1_800_000_000), c.RedoTime.Unix())

	for _, unknown := range []uint32{1500, 1901, 2000} {
		_, err = parse(unknown)
		require.ErrorContains(t, err, "does not know the layout")
	}
}

func TestWhichStatesAreAStandbys(t *testing.T) {
	row := viewtest.RowsOf(t, func(state uint32) bool {
		c, err := pgdata.ParseControl([]byte(controlFile(state)))
		require.NoError(t, err)
		return c.InRecovery
	})
	row("a running standby", inArchiveRecovery, true)
	row("a stopped standby", shutDownInRecovery, true)
	row("a primary", inProduction, false)
	row("a primary after a crash", inCrashRecovery, false)
}

// files are "NAME" or "NAME: CONTENT", in the order in which they were written.
type files []string

func (all files) read() (pgdata.Dir, error) {
	facts := host.Facts{Files: map[string]host.File{}}
	for i, file := range append(files{pgdata.ControlFile + ": " + controlFile(inProduction)}, all...) {
		name, content, _ := strings.Cut(file, ": ")
		facts.Files["/pg/"+name] = host.File{Exists: true, Content: []byte(content), Changed: time.Unix(int64(i), 0)}
	}
	return pgdata.Read(facts, pgdata.Location{DataDir: "/pg"})
}

func TestHowAnInstanceWouldStart(t *testing.T) {
	row := viewtest.RowsOf(t, func(all files) string {
		switch d, err := all.read(); {
		case err != nil:
			return err.Error()
		case !d.HasData:
			return "no data"
		case d.StartsAsStandby:
			return strings.TrimSpace("standby " + d.Upstream)
		}
		return "primary"
	})
	const recovers = "/pg is set up for a point-in-time recovery"
	from := func(name string) string { return "primary_conninfo = 'user=r host=" + name + " port=5432'\n" }
	row("without a signal file", files{"postgresql.conf: " + from("a")}, "primary")
	row("with standby.signal", files{"standby.signal", "postgresql.conf: " + from("a")}, "standby a")
	row("ALTER SYSTEM wins",
		files{"standby.signal", "postgresql.conf: " + from("a"), "postgresql.auto.conf: " + from("''b''")},
		"standby b")
	row("pg_basebackup has appended a second line",
		files{"standby.signal", "postgresql.auto.conf: " + from("a") + from("b")}, "standby b")
	row("with recovery.signal", files{"recovery.signal"}, recovers)
	row("standby.signal wins over that", files{"recovery.signal", "standby.signal"}, "standby")
	row("a standby of PostgreSQL 11", files{"recovery.conf: standby_mode = 'on'\n" + from("a")}, "standby a")
	row("a recovery of PostgreSQL 11", files{"recovery.conf: restore_command = 'cp'\n#standby_mode = on"}, recovers)
	row("a base backup", files{"backup_label"}, "no data")
	row("one that is set up as a standby", files{"backup_label", "standby.signal"}, "standby")

	isOwn := viewtest.RowsOf(t, func(all files) bool {
		d, err := all.read()
		require.NoError(t, err)
		return d.ConfigIsOwn
	})
	isOwn("no base backup has brought a configuration", files{}, true)
	isOwn("one has", files{pgdata.ConfigFile, "backup_label.old"}, false)
	isOwn("Patroni has saved it since", files{"backup_label.old", pgdata.ConfigFile}, true)

	exists := viewtest.RowsOf(t, func(matches []string) bool {
		facts := host.Facts{
			Files: map[string]host.File{"/pg/" + pgdata.ControlFile: {}}, Globs: map[string][]string{"/pg*": matches},
		}
		d, err := pgdata.Read(facts, pgdata.Location{DataDir: "/pg"})
		require.NoError(t, err)
		return d.Exists
	})
	exists("an empty directory exists", []string{"/pg", "/pg.failed"}, true)
	exists("a renamed one does not", []string{"/pg.failed"}, false)
}

// walLine is what the inspection prints for a timeline whose last record has 0x20 bytes.
func walLine(timeline int, start, last pgdata.LSN, record string) string {
	manager, kind, _ := strings.Cut(record, " ")
	return fmt.Sprintf("wal %d %d %d 8192 |rmgr: %s len (rec/tot): 32/ 32, tx: 0, lsn: %s, prev 0/28, desc: %s\n",
		timeline, start, segment, manager, last, kind)
}

func TestWhereTheWALEnds(t *testing.T) {
	type instance struct {
		isStandby bool
		fork      pgdata.Fork // in a history file
		inspected string
	}
	row := viewtest.RowsOf(t, func(i instance) string {
		d := pgdata.Dir{StartsAsStandby: i.isStandby, Histories: map[int][]pgdata.Fork{i.fork.To: {i.fork}}}
		d.Timeline, d.Checkpoint = 2, 0x100
		w, err := d.ReadWAL(pgdata.ParseInspection(host.Tried{Said: i.inspected}))
		if err != nil {
			return err.Error()
		}
		return fmt.Sprintf("%s on %d", w.End, w.Timeline)
	})
	const insert, atOwnEnd = "Heap INSERT", "0/220 on 2"
	const missing = "a part of its WAL after the checkpoint at 0/100 is missing"
	own, later := walLine(2, 0, 0x200, insert), walLine(3, 0, 0x300, insert)
	forkAt := func(at pgdata.LSN) pgdata.Fork { return pgdata.Fork{From: 2, To: 3, At: at} }
	row("a primary that was promoted", instance{false, pgdata.Fork{From: 1, To: 2, At: 0x80}, own}, atOwnEnd)
	row("a switch fills its segment", instance{inspected: walLine(2, 0, 0x200, "XLOG SWITCH")}, "0/1000000 on 2")
	row("another record of XLOG does not", instance{inspected: walLine(2, 0, 0x200, "XLOG FPI")}, atOwnEnd)
	row("nor an extension's record of that name",
		instance{inspected: walLine(2, 0, 0x200, "custom128 SWITCH")}, atOwnEnd)
	row("there is no record",
		instance{inspected: "wal 2 0 16777216 8192 |"}, "pg_waldump finds no record on timeline 2")
	row("it ends before the checkpoint", instance{inspected: walLine(2, 0, 0x40, insert)}, missing)
	row("it begins after it", instance{inspected: walLine(2, 0x180, 0x200, insert)}, missing)
	row("a standby has received the next timeline", instance{true, forkAt(0x220), own + later}, "0/320 on 3")
	row("or only its history", instance{true, forkAt(0x220), own}, atOwnEnd)
	row("it has passed the fork",
		instance{true, forkAt(0x200), own}, "its WAL goes on after 0/200, where a start would switch to timeline 3")
	row("a primary ignores that history", instance{false, forkAt(0x200), own}, atOwnEnd)
	row("but not such records",
		instance{false, forkAt(0x220), own + later}, "it has WAL on timeline 3, which a start would not replay")
	row("a branch from before the checkpoint", instance{true, forkAt(0x80), own + later}, atOwnEnd)
	row("a branch of an earlier timeline",
		instance{true, pgdata.Fork{From: 1, To: 3, At: 0x80}, own + later}, atOwnEnd)

	stopped := viewtest.RowsOf(t, func(record string) bool {
		return pgdata.ParseInspection(host.Tried{Said: walLine(2, 0, 0x200, record)}).EndsWithShutdown(2)
	})
	stopped("a clean shutdown", "XLOG CHECKPOINT_SHUTDOWN", true)
	stopped("another checkpoint", "XLOG CHECKPOINT_ONLINE", false)
}

func TestWhichWALAPrimaryContains(t *testing.T) {
	forks := []pgdata.Fork{{From: 1, To: 2, At: 100}}
	row := viewtest.RowsOf(t, pgdata.WAL{Forks: forks, Timeline: 2, End: 200}.Contains)
	row("a replica that lags", pgdata.WAL{Forks: forks, Timeline: 2, End: 150}, true)
	row("one that is further", pgdata.WAL{Forks: forks, Timeline: 2, End: 201}, false)
	row("an old primary that stopped at the fork", pgdata.WAL{Timeline: 1, End: 100}, true)
	row("one that went on", pgdata.WAL{Timeline: 1, End: 101}, false)
	row("another promotion to the same timeline",
		pgdata.WAL{Forks: []pgdata.Fork{{From: 1, To: 2, At: 90}}, Timeline: 2, End: 95}, false)
	row("a later timeline without its history", pgdata.WAL{Timeline: 3, End: 150}, false)
	row("another database", pgdata.WAL{SystemID: "7", Timeline: 1, End: 50}, false)
}

func TestWhetherAWALHasAnothersTail(t *testing.T) {
	// The segments have 1000 bytes.
	const whole, recycled = "oldest 0 1000 first\n", "oldest 3000 1000 later\n"
	const sameLast, sameEarlier = "sum 1 2100 7 100\n", "sum 1 1900 8 900\n"
	tail := pgdata.Tail{Last: pgdata.Mark{At: 2100, Sum: "7"}, Earlier: pgdata.Mark{At: 1900, Sum: "8"}}
	parse := func(said string) pgdata.Checksums { return pgdata.ParseChecksums(host.Tried{Said: said}, nil) }
	w := pgdata.WAL{Timeline: 1}
	row := viewtest.RowsOf(t, func(said string) pgdata.Comparison { return parse(said).Compare(w, tail) })
	row("the same bytes", whole+sameLast+sameEarlier, pgdata.Equal)
	row("the segment before is gone", whole+sameLast, pgdata.Equal)
	row("it differs", whole+sameLast+"sum 1 1900 9 900", pgdata.Different)
	row("the last one differs", whole+"sum 1 2100 9 100", pgdata.Different)
	row("it is truncated", whole+"sum 1 2100 9 50", pgdata.Unreadable)
	row("it was recycled", recycled, pgdata.Recycled)
	row("pg_resetwal has skipped it", "oldest 3000 1000 first", pgdata.Different)
	row("the beginning of the output is lost", sameLast, pgdata.Unreadable)
	tail.Earlier.Sum = ""
	row("the other has lost the segment before", whole+sameLast+sameEarlier, pgdata.Equal)

	can := viewtest.RowsOf(t, func(said string) bool { return parse(said).CanCompare(tail) })
	can("a whole WAL can be compared", whole, true)
	can("not a recycled one", recycled, false)
	can("not after an error", whole+"cksum: I/O error", false)
	can("not without output", "", false)

	require.Equal(t, pgdata.Unreadable, parse(whole).Compare(w, pgdata.Tail{}), "the other was not read")
	require.False(t, parse(whole).CanCompare(pgdata.Tail{Last: pgdata.Mark{At: 2100}}))
	require.Zero(t, parse("").Tail(w, tail.Ends()))
	require.True(t, parse(whole).IsSegmentEnd(2000))
	require.False(t, parse(whole).IsSegmentEnd(2100))
	require.False(t, parse("").IsSegmentEnd(2000))
	require.False(t, parse("").HasRecycled(0))
}
