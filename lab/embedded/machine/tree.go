package machine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// A tree is the root directory of a host.
type tree string

// path converts a path on the host to a path in this process. It does not follow symbolic
// links, so name must come from resolve or be known to contain none.
func (t tree) path(name string) string {
	return filepath.Join(string(t), filepath.FromSlash(path.Clean("/"+name)))
}

// maxLinks is the maximum number of symbolic links that Linux follows in one path.
const maxLinks = 40

// resolve follows the symbolic links in a path as the host would and returns the resolved
// path. It follows the last component only if last is true. A missing file is not an error,
// because the caller may be about to create it.
func (t tree) resolve(name string, last bool) (string, error) {
	if !path.IsAbs(name) {
		return "", fmt.Errorf("%s: not an absolute path", name)
	}
	at, rest, links := "/", strings.Split(name, "/"), 0
	for len(rest) > 0 {
		part := rest[0]
		rest = rest[1:]
		switch part {
		case "", ".":
			continue
		case "..":
			at = path.Dir(at) // the parent of the root is the root
			continue
		}
		next := path.Join(at, part)
		info, err := os.Lstat(t.path(next))
		if err != nil && !slices.Contains(rest, "..") { // a missing directory contains no links
			return path.Join(next, path.Join(rest...)), nil
		}
		if err != nil || info.Mode()&fs.ModeSymlink == 0 || len(rest) == 0 && !last {
			at = next
			continue
		}
		if links++; links > maxLinks {
			return "", &fs.PathError{Op: "open", Path: name, Err: syscall.ELOOP}
		}
		target, err := os.Readlink(t.path(next))
		if err != nil {
			return "", &fs.PathError{Op: "readlink", Path: next, Err: errors.Unwrap(err)}
		}
		if path.IsAbs(target) {
			at = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return at, nil
}

// read reads a file of the host.
func (t tree) read(name string) ([]byte, error) {
	real, err := t.resolve(name, true)
	if err != nil {
		return nil, err
	}
	return os.ReadFile(t.path(real))
}

// link returns the target of a symbolic link, or "" if name is not a link.
func (t tree) link(name string) string {
	dir, err := t.resolve(path.Dir(name), true)
	if err != nil {
		return ""
	}
	target, err := os.Readlink(t.path(path.Join(dir, path.Base(name))))
	if err != nil {
		return ""
	}
	return target
}

// list returns the sorted names in a directory, or nil if it does not exist.
func (t tree) list(dir string) []string {
	real, err := t.resolve(dir, true)
	if err != nil {
		return nil
	}
	entries, err := os.ReadDir(t.path(real))
	if err != nil {
		return nil
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// glob returns the paths that match a pattern. As in a shell, * and ? match neither a slash
// nor a leading dot. All other characters are literal.
func (t tree) glob(pattern string) []string {
	if !path.IsAbs(pattern) {
		return nil
	}
	found := []string{"/"}
	for _, part := range strings.Split(path.Clean(pattern), "/")[1:] {
		var next []string
		for _, dir := range found {
			if !strings.ContainsAny(part, "*?") {
				next = append(next, path.Join(dir, part))
				continue
			}
			for _, name := range t.list(dir) {
				hidden := strings.HasPrefix(name, ".") && !strings.HasPrefix(part, ".")
				if ok, _ := path.Match(literal(part), name); ok && !hidden {
					next = append(next, path.Join(dir, name))
				}
			}
		}
		found = next
	}
	found = slices.DeleteFunc(found, func(name string) bool {
		real, err := t.resolve(name, true)
		if err == nil {
			_, err = os.Lstat(t.path(real))
		}
		return err != nil
	})
	slices.Sort(found)
	return found
}

// literal escapes the characters that are special to path.Match but literal in glob.
func literal(part string) string {
	return strings.NewReplacer(`\`, `\\`, `[`, `\[`).Replace(part)
}

// empty removes the contents of a directory. dir is a path in this process, not on the host.
func empty(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

const (
	etcdPath = "/usr/bin/etcd"
	logDir   = "/var/log"
)
