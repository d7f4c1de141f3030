package pgdata

import (
	"os"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
)

// The control files were written by PostgreSQL, and the expected values are those of pg_controldata.
func readControl(t *testing.T, name string) []byte {
	file, err := os.ReadFile("testdata/" + name + ".control")
	require.NoError(t, err)
	return file
}

func TestParseControl(t *testing.T) {
	for name, want := range map[string]Control{
		"15-standby":  {SystemID: "7724891635177134024", InRecovery: true, Timeline: 1, Checkpoint: 0x1500718},
		"15-promoted": {SystemID: "7724891635177134024", Timeline: 2, Checkpoint: 0x15007F8},
	} {
		file := readControl(t, name)
		got, err := ParseControl(file)
		require.NoError(t, err)
		got.Updated, got.Redo, got.RedoTime, got.Replayed = time.Time{}, 0, time.Time{}, 0 // see TestInspection
		require.Equal(t, want, got, name)

		file[48]++
		_, err = ParseControl(file)
		require.Error(t, err)
		_, err = ParseControl(file[:40])
		require.Error(t, err)
	}
}

func TestRead(t *testing.T) {
	read := func(names ...string) (Dir, error) {
		facts := host.Facts{
			Files: map[string]host.File{
				"/d/global/pg_control":       {Exists: true, Content: readControl(t, "15-promoted")},
				"/d/pg_wal/0000001A.history": {Exists: true, Content: []byte("1\t0/A0\tno target\n\n# by hand\n3\t1/B0\tno target\n")},
			},
			Globs: map[string][]string{"/d/pg_wal/*.history": {"/d/pg_wal/0000001A.history"}},
		}
		for _, name := range names {
			facts.Files[path.Join("/d", name)] = host.File{Exists: true, Content: []byte("port = 1\nprimary_conninfo = 'user=r host=10.0.0.2 port=5432'\n")}
		}
		return Read(facts, Location{DataDir: "/d", ConfigDir: "/etc/pg"})
	}
	d, err := read(standbySignal, backupLabel, "../etc/pg/postgresql.conf")
	require.NoError(t, err)
	require.True(t, d.HasData && d.StartsAsStandby)
	require.Equal(t, "10.0.0.2", d.Upstream)
	require.Equal(t, []Fork{{From: 1, To: 3, At: 0xA0}, {From: 3, To: 26, At: 1<<32 | 0xB0}}, d.Histories[26])

	d, err = read(backupLabel)
	require.NoError(t, err)
	require.False(t, d.HasData, "a base backup has the control file of a primary")

	_, err = read(recoverySignal)
	require.ErrorContains(t, err, "point-in-time")
	_, err = Read(host.Facts{}, Location{DataDir: "/d"})
	require.ErrorIs(t, err, ErrNotRead)
}
