package sop

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// MakeStateDir creates a state directory (.etcdrill) and its .gitignore, if they are
// missing. The directory usually lies in the git checkout that holds the inventory, and
// its snapshots contain every key. An existing .gitignore is left as it is.
func MakeStateDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	path := filepath.Join(dir, ".gitignore")
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode().IsRegular() && info.Size() == 0 { // an interrupted write leaves it empty
		return os.WriteFile(path, []byte("# Written by etcdrill. This directory holds snapshots and other secrets.\n*\n"), 0o644)
	}
	return err
}
