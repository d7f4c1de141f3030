package machine

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// Access returns the directories of a root that a user may write to, and the files and
// directories that the user may not read, as paths on the host. It does not look inside either.
func Access(root, user string) (writable, closed []string, err error) {
	table, err := readOwners(root)
	if err != nil {
		return nil, nil, err
	}
	groups := []string{user}
	for _, g := range tree(root).accounts(groupFile) {
		if slices.Contains(g.members, user) {
			groups = append(groups, g.name)
		}
	}
	err = filepath.Walk(root, func(at string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		name, may := filepath.Join("/", strings.TrimPrefix(at, root)), info.Mode().Perm()
		if who := table.of(name); who.User == user {
			may >>= 6
		} else if slices.Contains(groups, who.Group) {
			may >>= 3
		}
		switch {
		case slices.Contains([]string{"/dev", "/proc", "/usr"}, name):
		case info.IsDir() && may&3 == 3:
			writable = append(writable, name)
		case info.IsDir() && may&1 == 0, info.Mode().IsRegular() && may&4 == 0:
			closed = append(closed, name)
		default:
			return nil
		}
		if info.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return writable, closed, err
}
