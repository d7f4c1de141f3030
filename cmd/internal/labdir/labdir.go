// Package labdir finds the directories of the current user's labs.
//
// The command line and Go tests use the same ones, so that lab:list shows the labs of
// tests, lab:heal cleans up after a killed test, and etcd is built only once.
package labdir

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// Embedded returns the directory of embedded labs. The path of a unix socket must be short,
// so a user whose cache has a long path, or is not writable, gets a temporary directory.
func Embedded() (string, error) {
	const longest = 60
	if cache, err := os.UserCacheDir(); err == nil && filepath.IsAbs(cache) {
		if root := filepath.Join(cache, "etcdrill", "labs"); len(root) <= longest && os.MkdirAll(root, 0o700) == nil {
			return root, nil
		}
	}
	dir := filepath.Join(os.TempDir(), "etcdrill-"+strconv.Itoa(os.Getuid()))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("make a directory for labs: %w", err)
	}
	if fi, err := os.Lstat(dir); err != nil || !fi.IsDir() || fi.Sys().(*syscall.Stat_t).Uid != uint32(os.Getuid()) {
		return "", fmt.Errorf("directory for labs %s belongs to another user or is not a directory", dir)
	}
	return filepath.Join(dir, "labs"), nil
}

// Container returns the directory of container labs, and the cache of etcd binaries and of
// what images are built from.
func Container() (root, cache string, err error) {
	base, err := os.UserCacheDir()
	if err != nil || !filepath.IsAbs(base) {
		return "", "", fmt.Errorf("container labs and etcd binaries are kept in the user's cache directory, and there is none: set HOME or XDG_CACHE_HOME (%v)", err)
	}
	base = filepath.Join(base, "etcdrill")
	return filepath.Join(base, "containers"), filepath.Join(base, "images"), nil
}
