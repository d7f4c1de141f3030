package pgdata

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
)

// FuzzInstance reads a data directory, its inspection and its checksums as a recovery does. Whatever
// they say, the WAL that results contains itself, and all that the control file proves.
func FuzzInstance(f *testing.F) {
	const (
		checkpoint = "rmgr: XLOG len (rec/tot): 114/ 114, tx: 0, lsn: 0/015007F8, prev 0/01500718, desc: CHECKPOINT_SHUTDOWN"
		walSwitch  = "rmgr: XLOG len (rec/tot): 24/ 24, tx: 0, lsn: 0/01501FF0, prev 0/015007F8, desc: SWITCH"
		inspection = "wal 1 16777216 16777216 8192 " + checkpoint + "|" + checkpoint +
			"\nwal 2 16777216 16777216 8192 " + checkpoint + "|" + walSwitch
		sums     = "oldest 16777216 16777216 later\nsum 2 22022160 1234 5244944"
		settings = "primary_conninfo = 'user=r host=10.0.0.2 port=5432'\n"
	)
	for _, name := range []string{"15-standby", "15-promoted"} {
		control, err := os.ReadFile("testdata/" + name + ".control")
		require.NoError(f, err)
		f.Add(control[:200], "1\t0/15007F8\tno recovery target specified\n", settings, inspection, sums, name == "15-standby")
	}
	f.Fuzz(func(t *testing.T, control []byte, history, settings, inspection, sums string, isStandby bool) {
		checksum := crc32.Checksum(control, crc32.MakeTable(crc32.Castagnoli))
		control = binary.LittleEndian.AppendUint32(slices.Clone(control), checksum)
		d, err := Read(host.Facts{
			Files: map[string]host.File{
				"/d/global/pg_control":       {Exists: true, Content: control},
				"/d/pg_wal/00000002.history": {Exists: true, Content: []byte(history)},
				"/d/postgresql.conf":         {Exists: true, Content: []byte(settings)},
				"/d/standby.signal":          {Exists: isStandby},
			},
			Globs: map[string][]string{"/d/pg_wal/*.history": {"/d/pg_wal/00000002.history"}},
		}, Location{DataDir: "/d"})
		if err != nil {
			require.False(t, d.HasData)
			return
		}
		in := ParseInspection(host.Tried{Said: inspection})
		wal, err := d.ReadWAL(in)
		if err == nil {
			require.True(t, wal.Contains(wal), "%+v", wal)
			end, _ := wal.EndOn(d.Timeline)
			require.GreaterOrEqual(t, end, max(d.Checkpoint, d.Replayed), "%+v", wal)
		}

		checksums := ParseChecksums(host.Tried{Said: sums}, Positions(in.Tails()))
		tail := checksums.Tail(wal, in.TailOn(wal.Timeline))
		if !checksums.HasRecycled(tail.Last.At) {
			require.Equal(t, !tail.IsZero(), checksums.Compare(wal, tail) == Equal, "only a tail that was read is equal")
		}
	})
}
