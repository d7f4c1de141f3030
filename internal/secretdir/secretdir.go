// Package secretdir creates directories for keys and passwords, which usually lie in a git checkout.
package secretdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

const ignoreAll = "# Written by etcdrill. This directory holds secrets.\n*\n"

// Make creates a directory that git ignores, and its missing parents. It leaves alone one that has entries:
// its owner may have chosen to commit them. An empty one may be from an interrupted call.
func Make(dir string, mode fs.FileMode) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.MkdirAll(dir, mode)
	}
	if err != nil || len(entries) > 0 {
		return err
	}
	return os.WriteFile(filepath.Join(dir, ".gitignore"), []byte(ignoreAll), 0o644)
}
