package ssh

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
)

// askLocally runs a question on this machine, with the host's clock ahead by some seconds. It also
// returns the script's output.
func askLocally(t *testing.T, q host.Question, known cache, ahead string) (host.Facts, string) {
	t.Helper()
	date, err := exec.LookPath("date")
	require.NoError(t, err)
	bin := t.TempDir()
	shifted := "#!/bin/sh\nexec " + date + " -d '" + ahead + " seconds' \"$@\"\n"
	require.NoError(t, os.WriteFile(filepath.Join(bin, "date"), []byte(shifted), 0o755))
	out, err := exec.Command("sh", "-c", "PATH="+Quote(bin)+":$PATH mark="+mark+"\n"+library(os.Getuid(), Config{ReadOnly: true, TimeoutFactor: 1})+question(q, known)).Output()
	require.NoError(t, err)
	facts, err := answer(q, out, mark, known)
	require.NoError(t, err)
	return facts, string(out)
}

func TestUnchangedFilesAreNotReadAgain(t *testing.T) {
	dir := t.TempDir()
	conf, key, added := filepath.Join(dir, "my conf: é"), filepath.Join(dir, "key"), filepath.Join(dir, "added")
	replace := func(name, content string) { // the old inode is still in use, so the new one differs
		require.NoError(t, os.WriteFile(name+".new", []byte(content), 0o600))
		require.NoError(t, os.Rename(name+".new", name))
	}
	replace(conf, "one")
	replace(key, "one")
	q, known := host.Question{Files: []string{conf, added}, Sums: []string{key}}, newCache()

	askLocally(t, q, known, "-60")
	first, out := askLocally(t, q, known, "60")
	require.Contains(t, out, "file 0 read", "a file that has just changed could change again within one tick")
	first.Files[conf].Content[0] = '!'
	again, out := askLocally(t, q, known, "60")
	require.NotContains(t, out, "+heads")
	require.NotContains(t, out, "+sums")
	require.Equal(t, "one", string(again.Files[conf].Content))
	require.Equal(t, first.Sums, again.Sums)

	replace(added, "new")
	again, out = askLocally(t, q, known, "60")
	require.Equal(t, "new", string(again.Files[added].Content))
	require.NotContains(t, out, "file 0 read", "each file has its own fingerprint")

	replace(conf, "two")
	replace(key, "two")
	again, _ = askLocally(t, q, known, "60")
	require.Equal(t, "two", string(again.Files[conf].Content), "its inode, size, owner, mode or ctime has changed")
	require.NotEqual(t, first.Sums, again.Sums)
}
