package result

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRunDirectoriesCanBeUploaded(t *testing.T) {
	require.Equal(t, "02-alarm_disarm", PortableName("02-alarm:disarm"))
	dir := t.TempDir()
	for _, name := range []string{"kept/image-fd00::1/a|b", "a_b.db", "a:b.db", "q\"<>*?\r\n"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(name), 0o644))
	}
	require.NoError(t, Dir(dir).MakePortable())
	got := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		got[name] = string(content)
		return err
	}))
	require.Equal(t, map[string]string{
		"kept/image-fd00__1/a_b": "kept/image-fd00::1/a|b", "a_b.db": "a_b.db", "_a_b.db": "a:b.db", "q_______": "q\"<>*?\r\n",
	}, got)
}
