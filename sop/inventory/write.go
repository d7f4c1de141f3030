package inventory

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
)

// ErrChanged means that the file has changed since it was read for the edit.
var ErrChanged = errors.New("the inventory was changed by someone else in the meantime")

// CheckWritable checks that Write could replace the file and keep its owner and mode. It
// leaves no files behind.
func CheckWritable(path string) error {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return fmt.Errorf("find inventory: %w", err)
	}
	f, err := os.OpenFile(target, os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("inventory is not writable: %w", err)
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("inventory is not writable: %w", err)
	}
	content, err := os.ReadFile(target)
	if err != nil {
		return fmt.Errorf("read inventory: %w", err)
	}
	temp, err := stage(target, content) // same size as the real file
	if err != nil {
		return fmt.Errorf("inventory cannot be replaced: %w", err)
	}
	if err := os.Remove(temp); err != nil {
		return fmt.Errorf("remove test file: %w", err)
	}
	// A file that is itself a mount point, such as one mounted into a container, can be
	// written but not replaced. A hard link to it crosses the same mount boundary, so it
	// detects this case.
	switch err := os.Link(target, temp); {
	case errors.Is(err, unix.EXDEV):
		return fmt.Errorf("inventory cannot be replaced: %s is a mount point; mount its directory instead", target)
	case err == nil:
		if err := os.Remove(temp); err != nil {
			return fmt.Errorf("remove test link: %w", err)
		}
	}
	return nil
}

// Write replaces the file's content, before, with after. A symbolic link is followed and kept.
// The owner, mode and extended attributes are preserved. If the file already contains after,
// Write does nothing. If it no longer contains before, Write fails with ErrChanged and writes
// nothing.
func Write(path string, before, after []byte) error {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return fmt.Errorf("find inventory: %w", err)
	}
	if done, err := unchanged(target, before, after); err != nil || done {
		return err
	}
	temp, err := stage(target, after)
	if err != nil {
		return fmt.Errorf("write inventory: %w", err)
	}
	// Check again, because staging waits for the disk.
	if done, err := unchanged(target, before, after); err != nil || done {
		return errors.Join(err, os.Remove(temp))
	}
	if err := atomicfile.Commit(temp, target); err != nil {
		return fmt.Errorf("replace the inventory file: %w", err)
	}
	return nil
}

func unchanged(target string, before, after []byte) (done bool, err error) {
	now, err := os.ReadFile(target)
	switch {
	case err != nil:
		return false, fmt.Errorf("read inventory: %w", err)
	case bytes.Equal(now, after):
		return true, nil
	case !bytes.Equal(now, before):
		return false, fmt.Errorf("%s: %w", target, ErrChanged)
	}
	return false, nil
}

// stage writes content to a temporary file next to target, with target's metadata, and returns
// its path.
func stage(target string, content []byte) (path string, err error) {
	info, err := os.Stat(target)
	if err != nil {
		return "", err
	}
	return atomicfile.Stage(target, content, func(f *os.File) error { return inherit(f, target, info) })
}

// inherit copies the owner, mode and extended attributes of target to f, including ACLs and
// security labels.
func inherit(f *os.File, target string, info fs.FileInfo) error {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		own, err := f.Stat()
		if err != nil {
			return err
		}
		if o, ok := own.Sys().(*syscall.Stat_t); !ok || o.Uid != s.Uid || o.Gid != s.Gid {
			if err := f.Chown(int(s.Uid), int(s.Gid)); err != nil {
				return fmt.Errorf("keep the owner: %w", err)
			}
		}
	}
	if err := f.Chmod(info.Mode() & (fs.ModePerm | fs.ModeSetuid | fs.ModeSetgid | fs.ModeSticky)); err != nil {
		return fmt.Errorf("keep the mode: %w", err)
	}
	names := make([]byte, 64<<10)
	n, err := unix.Listxattr(target, names)
	if errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.ENOSYS) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("list extended attributes: %w", err)
	}
	value := make([]byte, 64<<10)
	for name := range strings.SplitSeq(strings.TrimRight(string(names[:n]), "\x00"), "\x00") {
		if name == "" {
			continue
		}
		n, err := unix.Getxattr(target, name, value)
		if err != nil {
			return fmt.Errorf("read extended attribute %s: %w", name, err)
		}
		has := make([]byte, len(value))
		if m, err := unix.Fgetxattr(int(f.Fd()), name, has); err == nil && bytes.Equal(has[:m], value[:n]) {
			continue
		}
		if err := unix.Fsetxattr(int(f.Fd()), name, value[:n], 0); err != nil {
			return fmt.Errorf("keep extended attribute %s: %w", name, err)
		}
	}
	return nil
}
