package fault

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// keep copies a file, creating the parent directories of the copy.
func keep(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	in, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, in, 0o600)
}

// copyTree copies files and directories with their owners and permission bits, and symbolic
// links.
func copyTree(from, to string) error {
	return filepath.WalkDir(from, func(at string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, at)
		if err != nil {
			return err
		}
		there := filepath.Join(to, rel)
		info, err := e.Info()
		if err != nil {
			return err
		}
		switch {
		case e.IsDir():
			if err := os.MkdirAll(there, 0o700); err != nil {
				return err
			}
		case e.Type()&fs.ModeSymlink != 0:
			target, err := os.Readlink(at)
			if err != nil {
				return err
			}
			_ = os.Remove(there)
			return os.Symlink(target, there)
		case e.Type().IsRegular():
			_ = os.Remove(there)
			if err := keep(at, there); err != nil {
				return err
			}
		default:
			return nil // an image does not include sockets and other special files
		}
		owner := info.Sys().(*syscall.Stat_t)
		if os.Geteuid() == 0 { // the lab of another user has no real owners
			err = os.Chown(there, int(owner.Uid), int(owner.Gid))
		}
		if err := errors.Join(err, os.Chmod(there, info.Mode().Perm())); err != nil {
			return fmt.Errorf("copy %s: %w", rel, err)
		}
		return nil
	})
}
