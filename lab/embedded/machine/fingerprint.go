package machine

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Fingerprint describes every file, directory and link under root, keyed by its path in the
// root. An entry has the type, a hash of the content or the link target, the permission bits,
// the owner and the group. Two fingerprints are equal only if all of these are.
//
// It omits timestamps, /var/log (the journals) and /run (cleared at boot), but includes
// etcdrill's lock file in /run. It is also stable for a running member that is idle, because
// etcd writes nothing without requests.
func Fingerprint(root string) (map[string]string, error) {
	table, err := readOwners(filepath.Clean(root))
	if err != nil {
		return nil, fmt.Errorf("read owners of %s: %w", root, err)
	}
	table.names = map[[2]uint32]owner{}
	prints := map[string]string{}
	err = filepath.WalkDir(root, func(at string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // removed since its directory was read
		}
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, at)
		if err != nil {
			return err
		}
		name := filepath.Join("/", rel)
		out := name == logDir || filepath.Dir(name) == "/run" && name != host.LockPath
		switch {
		case out && e.IsDir():
			return fs.SkipDir
		case out, name == "/run":
			return nil
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		content := ""
		switch {
		case info.Mode().IsRegular():
			content, err = sum(at)
		case info.Mode()&fs.ModeSymlink != 0:
			content, err = os.Readlink(at)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		who := table.of(name)
		prints[name] = fmt.Sprintf("%s %s:%s %s", info.Mode(), who.User, who.Group, content)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("fingerprint %s: %w", root, err)
	}
	return prints, nil
}

// sum hashes a file's size and each non-zero block with its offset. It skips holes, because a
// WAL file preallocates 64 MB and most of that is never written.
func sum(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	noReadAhead(f)
	h := sha256.New()
	size, block, zero := info.Size(), make([]byte, 64<<10), make([]byte, 64<<10)
	for at := int64(0); at < size; at += int64(len(block)) {
		data, err := unix.Seek(int(f.Fd()), at, unix.SEEK_DATA)
		switch {
		case errors.Is(err, unix.ENXIO):
			at = size // the rest of the file is a hole
			continue
		case err == nil:
			at = data - data%int64(len(block))
		}
		n, err := f.ReadAt(block, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return "", err
		}
		if !bytes.Equal(block[:n], zero[:n]) {
			fmt.Fprintf(h, "%d %d ", at, n)
			h.Write(block[:n])
		}
	}
	fmt.Fprint(h, size)
	return fmt.Sprintf("%x", h.Sum(nil)), nil
}

// DiffFingerprints returns a sorted list of the paths that differ, each with a description of
// the change. The list is empty if a and b are equal.
func DiffFingerprints(a, b map[string]string) []string {
	var diff []string
	for _, name := range slices.Sorted(maps.Keys(a)) {
		switch now, ok := b[name]; {
		case !ok:
			diff = append(diff, name+": removed")
		case now != a[name]:
			diff = append(diff, fmt.Sprintf("%s: %s became %s", name, a[name], now))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(b)) {
		if _, ok := a[name]; !ok {
			diff = append(diff, name+": added")
		}
	}
	slices.Sort(diff)
	return diff
}
