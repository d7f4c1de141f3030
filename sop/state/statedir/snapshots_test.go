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

func TestRoutineSnapshotsLeaveFewRecords(t *testing.T) {
	d := statedir.Dir{Path: t.TempDir()}
	records := recordBackups(t, d, 30)
	d.ForgetOlderSnapshots(view.Saved{Path: backupPath(29)})
	require.Equal(t, records[30-statedir.SnapshotsToKeep:], statedir.GlobIn(d.SnapshotsDir(), "*"))
}
