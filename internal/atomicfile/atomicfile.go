// Package atomicfile replaces files on the admin host. After a crash or a power loss, a file has its old or
// its new content. When a function returns without an error, its change has been synced to the disk.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Write creates or replaces a file. A symbolic link to an existing file is followed and kept.
func Write(path string, content []byte, mode fs.FileMode) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	staged, err := Stage(path, content, func(f *os.File) error { return f.Chmod(mode) })
	if err != nil {
		return err
	}
	return Commit(staged, path)
}

// Stage writes a synced temporary file beside path, and returns its name. prepare sets its owner and mode.
// The caller must commit or remove it.
func Stage(path string, content []byte, prepare func(*os.File) error) (staged string, err error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file", path)
	}
	prefix := "." + filepath.Base(path) + ".new-"
	f, err := os.CreateTemp(filepath.Dir(path), prefix+"*")
	if err != nil {
		return "", err
	}
	defer func() {
		err = errors.Join(err, f.Close())
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	removeAbandoned(f, prefix)
	if err := prepare(f); err != nil {
		return "", err
	}
	if _, err := f.Write(content); err != nil {
		return "", err
	}
	return f.Name(), f.Sync()
}

// removeAbandoned deletes what killed processes have staged beside a new file, because it may hold a key.
// A recent file may belong to a process that still runs.
func removeAbandoned(fresh *os.File, prefix string) {
	now, err := fresh.Stat()
	if err != nil {
		return
	}
	dir := filepath.Dir(fresh.Name())
	entries, _ := os.ReadDir(dir) // the write does not depend on it
	for _, e := range entries {
		number, isStaged := strings.CutPrefix(e.Name(), prefix)
		if !isStaged || strings.Trim(number, "0123456789") != "" {
			continue
		}
		if old, err := e.Info(); err == nil && now.ModTime().Sub(old.ModTime()) > time.Hour {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// Commit gives a synced file its final name. It removes the file if it cannot rename it.
func Commit(staged, path string) error {
	if err := os.Rename(staged, path); err != nil {
		return errors.Join(err, os.Remove(staged))
	}
	return SyncDir(filepath.Dir(path))
}

// Remove deletes a file, so that it does not come back after a power loss.
func Remove(path string) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// SyncDir syncs the names in a directory, where that is possible: some network file systems have no such
// call, and a directory for backups may be writable without being readable.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err != nil {
		return err
	}
	defer dir.Close()
	err = dir.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
