package statedir_test

import (
	"archive/zip"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
)

// Package compat describes how the release wrote these files.
func TestRollbackRecordOpens(t *testing.T) {
	archive, err := zip.OpenReader("../../../cmd/internal/compat/testdata/730d342/stored.zip")
	require.NoError(t, err)
	defer archive.Close()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, archive))
	site := statedir.Dir{Group: "etcd", Path: filepath.Join(dir, "rollback", ".etcdrill")}

	changes, err := site.Changes()
	require.NoError(t, err)
	stored, err := os.ReadFile(filepath.Join(site.Path, "rollback.etcd.json"))
	require.NoError(t, err)
	again, err := json.Marshal(changes)
	require.NoError(t, err)
	require.JSONEq(t, string(stored), string(again))

	change := changes["10.10.10.10"]
	require.True(t, change.Restarts)
	require.Len(t, change.Files, 1)
	require.Equal(t, config.ConfPath, change.Files[0].Path)
	earlier, err := config.ParseMember(change.Files[0].Old.Content)
	require.NoError(t, err)
	require.Equal(t, "etcd-1", earlier.Name)

	_, interrupted := site.History().InterruptedAt(change.Procedure, change.Time.Add(time.Minute))
	require.True(t, interrupted, "the killed run is resumed")
}
