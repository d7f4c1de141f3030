package statedir_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
)

func TestGitIgnoresTheStateDirectory(t *testing.T) {
	testenv.NeedPrograms(t, "git")
	dir := t.TempDir()
	s := statedir.Dir{Path: filepath.Join(dir, ".etcdrill")}
	require.NoError(t, os.Mkdir(s.Path, 0o700), "as the first release left it")
	journal, err := s.BeginRun("run")
	require.NoError(t, err)
	require.NoError(t, journal.Close())
	require.NoError(t, os.WriteFile(filepath.Join(dir, "pigsty.yml"), nil, 0o600))
	require.NoError(t, exec.Command("git", "init", "-q", dir).Run())
	out, err := exec.Command("git", "-C", dir, "status", "--porcelain").Output()
	require.NoError(t, err)
	require.Equal(t, "?? pigsty.yml\n", string(out))

	own := filepath.Join(s.Path, ".gitignore")
	require.NoError(t, os.WriteFile(own, []byte("snapshots\n"), 0o600))
	require.NoError(t, statedir.Make(s.Path))
	content, err := os.ReadFile(own)
	require.NoError(t, err)
	require.Equal(t, "snapshots\n", string(content), "the user's own rules stay")
}
