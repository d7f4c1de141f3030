package atomicfile

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func requireFiles(t *testing.T, want map[string]string) {
	t.Helper()
	names, err := filepath.Glob("*")
	require.NoError(t, err)
	found := map[string]string{}
	for _, name := range names {
		content, err := os.ReadFile(name)
		require.NoError(t, err)
		found[name] = string(content)
	}
	require.Equal(t, want, found)
}

func TestWriteKeepsALink(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, Write("record", []byte("old"), 0o600))
	require.NoError(t, os.Symlink("record", "link"))
	require.NoError(t, Write("link", []byte("new"), 0o664))
	requireFiles(t, map[string]string{"record": "new", "link": "new"})
	info, err := os.Stat("record")
	require.NoError(t, err)
	require.EqualValues(t, 0o664, info.Mode())
}

func TestFailedWriteKeepsTheOldContent(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, Write("record", []byte("old"), 0o600))
	_, err := Stage("record", []byte("new"), (*os.File).Close) // the write fails, as on a full disk
	require.ErrorIs(t, err, os.ErrClosed)
	requireFiles(t, map[string]string{"record": "old"})

	require.NoError(t, syscall.Mkfifo("pipe", 0o600))
	require.ErrorContains(t, Write("pipe", nil, 0o600), "not a regular file")
}

func TestOnlyAbandonedFilesAreRemoved(t *testing.T) {
	t.Chdir(t.TempDir())
	const old = 2 * time.Hour
	for name, age := range map[string]time.Duration{".key.new-1": old, ".key.new-2": 0, ".key.new-ca": old, "3": old} {
		require.NoError(t, os.WriteFile(name, nil, 0o600))
		require.NoError(t, os.Chtimes(name, time.Time{}, time.Now().Add(-age)))
	}
	require.NoError(t, Write("key", []byte("new"), 0o600))
	requireFiles(t, map[string]string{"key": "new", ".key.new-2": "", ".key.new-ca": "", "3": ""})
}
