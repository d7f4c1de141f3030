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
	to, toErr := m.root.resolve(a.Path, true)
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
	err = os.Rename(m.root.path(to), path.Join(scratch, "replaced"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Rename(made, m.root.path(to)); err != nil {
		return err
	}
	m.owners.forget(to, true)
	return m.owners.set(to, who)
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
