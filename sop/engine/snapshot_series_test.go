package engine

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/engine/perform"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/state/backupdir"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// writeSeries writes a backup for each number of keys, oldest first.
func writeSeries(t *testing.T, dir string, keys ...int) (all []view.Saved) {
	t.Helper()
	for i, count := range keys {
		name, err := backupdir.NewName(Now(), rand.Reader)
		require.NoError(t, err)
		sum := sha256.Sum256([]byte(name))
		saved := view.Saved{
			Path: filepath.Join(dir, name), ClusterID: ClusterID, Keys: count, Taken: Now(),
			Bytes: sha256.Size, SHA256: hex.EncodeToString(sum[:]),
			Series: &view.Series{File: name, Number: i + 1, Generation: 1},
		}
		require.NoError(t, os.WriteFile(saved.Path, sum[:], 0o600))
		require.NoError(t, snapshotfile.WriteRecord(saved.Path+".json", saved))
		all = append(all, saved)
	}
	return all
}

func TestBackupThatTheWarningOfLostKeysNamesStays(t *testing.T) {
	path := t.TempDir()
	all := writeSeries(t, path, 100, 60, 35) // each replaces only the one before it
	dir, err := backupdir.Lock(t.Context(), path)
	require.NoError(t, err)
	defer dir.Unlock()

	_, loss, err := perform.DeleteExpiredBackups(newStubRun(t, Voters(1).View()).observer, dir, all[2], 1, "")
	require.NoError(t, err)
	require.ErrorContains(t, perform.WarningOfLoss(loss), all[0].Path)
	require.FileExists(t, all[0].Path)
	require.NoFileExists(t, all[1].Path)
}
