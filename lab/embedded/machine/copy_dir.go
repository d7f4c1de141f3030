//go:build linux

package machine

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/etcdrill/etcdrill/sop/host"
)

// copyDir copies a directory, and renames the copy into place when it is complete.
func (m *Machine) copyDir(a host.CopyDir) error {
	who, err := m.wanted(a.Owner, a.Group)
	if err != nil {
		return err
	}
	from, fromErr := m.root.resolve(a.From, true)
	to, toErr := m.root.resolve(a.Path, false)
	work, workErr := m.root.resolve(a.Work, true)
	if err := errors.Join(fromErr, toErr, workErr); err != nil {
		return err
	}
	if from == to {
		return saidf("cp: '%s' and '%s' are the same file", a.From, a.Path)
	}
	if err := m.makeDir(host.MakeDir{Path: a.Work, Mode: 0o700}); err != nil {
		return err
	}
	scratch, err := os.MkdirTemp(m.root.path(work), "copy-")
	if err != nil {
		return err
	}
	made := filepath.Join(scratch, "new")
	defer func() { // the last two stay if they hold what was replaced
		_, _, _ = os.RemoveAll(made), os.Remove(scratch), os.Remove(m.root.path(work))
	}()
	if err := copyTree(made, m.root.path(from)); err != nil {
		return err
	}
	if err := errors.Join(copyTimes(made, m.root.path(from)), m.owners.chownAll(made, who)); err != nil {
		return err
	}
	if m.root.link(to) != "" {
		err = os.Remove(m.root.path(to))
	} else {
		err = os.Rename(m.root.path(to), path.Join(scratch, "replaced"))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Rename(made, m.root.path(to)); err != nil {
		return err
	}
	m.owners.forget(to, true)
	return m.owners.set(to, who)
}

// linkDir makes a relative link, which also works for a process that has the machine's real root.
func (m *Machine) linkDir(a host.LinkDir) error {
	link, linkErr := m.root.resolve(a.Path, false)
	target, targetErr := m.root.resolve(a.Target, true)
	aside, asideErr := m.root.resolve(a.Aside, true)
	relative, relativeErr := filepath.Rel(path.Dir(link), target)
	if err := errors.Join(linkErr, targetErr, asideErr, relativeErr); err != nil {
		return err
	}
	if _, err := os.Stat(m.root.path(target)); err != nil {
		return saidf("ln: failed to access '%s': No such directory", a.Target)
	}
	switch info, err := os.Lstat(m.root.path(link)); {
	case link == target:
		return saidf("ln: '%s' and '%s' are the same file", a.Target, a.Path)
	case err != nil:
	case info.Mode()&fs.ModeSymlink != 0:
		if err := os.Remove(m.root.path(link)); err != nil {
			return err
		}
	case m.isMount(link):
		return saidf("mv: cannot move '%s' to '%s': Device or resource busy", a.Path, a.Aside)
	default:
		kept := path.Join(aside, path.Base(link))
		if err := m.makeDir(host.MakeDir{Path: aside, Mode: 0o700}); err != nil {
			return err
		}
		if err := os.Rename(m.root.path(link), m.root.path(kept)); err != nil {
			return err
		}
		if err := m.owners.move(link, kept); err != nil {
			return err
		}
	}
	return os.Symlink(relative, m.root.path(link))
}

// copyTimes gives the files of a copy the modification times of the originals.
func copyTimes(to, from string) error {
	return fs.WalkDir(os.DirFS(to), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := os.Stat(filepath.Join(from, name))
		if err != nil {
			return err
		}
		return os.Chtimes(filepath.Join(to, name), info.ModTime(), info.ModTime())
	})
}
