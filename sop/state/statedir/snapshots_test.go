package statedir_test

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

func backupPath(hour int) string { return fmt.Sprintf("/backups/%d.db", hour) }

// recordBackups records hourly backups in another directory, and returns the records' names.
func recordBackups(t testing.TB, d statedir.Dir, n int) (records []string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(d.SnapshotsDir(), 0o700))
	for hour := range n {
		taken := time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC)
		content, err := json.Marshal(view.Saved{Path: backupPath(hour), Taken: taken})
		require.NoError(t, err)
		name := d.RecordOfSnapshotElsewhere(taken)
		require.NoError(t, os.WriteFile(name, content, 0o600))
		records = append(records, name)
	}
	return records
}

func TestOnlyTheNamedSnapshotsAreForgotten(t *testing.T) {
	d := statedir.Dir{Path: t.TempDir()}
	records := recordBackups(t, d, 4)
	d.ForgetSnapshots(map[string]bool{backupPath(0): true, backupPath(2): true})
	require.Equal(t, []string{records[1], records[3]}, statedir.GlobIn(d.SnapshotsDir(), "*"))
}

// BenchmarkForgetSnapshots measures halving -keep, by the number of backups.
func BenchmarkForgetSnapshots(b *testing.B) {
	for _, backups := range []int{168, 1680} {
		b.Run(fmt.Sprint(backups), func(b *testing.B) {
			d := statedir.Dir{Path: b.TempDir()}
			paths := map[string]bool{}
			for hour := range backups / 2 {
				paths[backupPath(hour)] = true
			}
			for b.Loop() {
				b.StopTimer()
				recordBackups(b, d, backups)
				b.StartTimer()
				d.ForgetSnapshots(paths)
			}
		})
	}
}
