//go:build linux

package embedded

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// A new lab can take the name of a lab that is shutting down. Removing the files of the old
// lab leaves those of the new one intact.
func TestTakesTheNameOfAnEndingLab(t *testing.T) {
	testenv.Slow(t)
	dir := root(t)
	const rounds, files = 50, 300
	for range rounds {
		at, alive, err := claim(deadline(t), dir, "x")
		require.NoError(t, err)
		for i := range files {
			require.NoError(t, os.WriteFile(filepath.Join(at, fmt.Sprintf("old%d", i)), nil, 0o600))
		}
		made := make(chan error, 1)
		var next *os.File
		go func() {
			at, alive, err := claim(deadline(t), dir, "x")
			for i := 0; i < files && err == nil; i++ {
				err = os.WriteFile(filepath.Join(at, fmt.Sprintf("new%d", i)), nil, 0o600)
			}
			next = alive
			made <- err
		}()
		require.NoError(t, remove(at, alive))
		require.NoError(t, alive.Close())
		require.NoError(t, <-made)
		left, err := os.ReadDir(at)
		require.NoError(t, err)
		require.Len(t, left, files+1, "its own, with its lock")
		require.NoError(t, remove(at, next))
		require.NoError(t, next.Close())
	}
	nothingLeft(t, dir)
}

// Discarding a lab that failed to start does not remove another lab that has taken its name
// since.
func TestDiscardsNoOtherLab(t *testing.T) {
	dir := root(t)
	at, failed, err := claim(deadline(t), dir, "x")
	require.NoError(t, err)
	own, err := os.OpenFile(failed.Name(), os.O_RDWR, 0)
	require.NoError(t, err)
	defer own.Close()
	require.NoError(t, failed.Close())

	_, next, err := claim(deadline(t), dir, "x")
	require.NoError(t, err)
	require.NoError(t, discard(at, own))
	require.FileExists(t, next.Name())
	require.NoError(t, remove(at, next))
	require.NoError(t, next.Close())
	nothingLeft(t, dir)
}
