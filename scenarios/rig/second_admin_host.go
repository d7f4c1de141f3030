package rig

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// ElsewherePrefix begins a command that runs on the second admin host.
const ElsewherePrefix = "ELSEWHERE "

// SecondInventory returns the path of the inventory on the second admin host.
func (r *Rig) SecondInventory() string {
	return filepath.Join(r.Backend.Dir(), "elsewhere", filepath.Base(r.Inventory()))
}

// CopyToSecondAdmin gives the second admin host a copy of the current inventory and keys, and
// nothing else.
func (r *Rig) CopyToSecondAdmin() error {
	from, dir := filepath.Dir(r.Inventory()), filepath.Dir(r.SecondInventory())
	content, err := os.ReadFile(r.Inventory())
	if err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	if err := os.WriteFile(r.SecondInventory(), content, 0o600); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(from, "files")); err != nil {
		return nil // there are no keys yet
	}
	return os.CopyFS(filepath.Join(dir, "files"), os.DirFS(filepath.Join(from, "files")))
}

// CopyFromSecondAdmin copies the inventory back from the second admin host, along with the keys and
// certificates that were created there.
func (r *Rig) CopyFromSecondAdmin() error {
	content, err := os.ReadFile(r.SecondInventory())
	if err != nil {
		return err
	}
	if err := os.WriteFile(r.Inventory(), content, 0o600); err != nil {
		return err
	}
	there, here := os.DirFS(filepath.Dir(r.SecondInventory())), filepath.Dir(r.Inventory())
	if _, err := fs.Stat(there, "files"); err != nil {
		return nil // there are no keys yet
	}
	return fs.WalkDir(there, "files", func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		home := filepath.Join(here, name)
		if _, err := os.Lstat(home); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		if e.IsDir() {
			return os.Mkdir(home, info.Mode().Perm())
		}
		content, err := fs.ReadFile(there, name)
		if err != nil {
			return err
		}
		return os.WriteFile(home, content, info.Mode().Perm())
	})
}
