package machine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// owner is the user and group that own a file.
type owner struct {
	User  string `json:"user"`
	Group string `json:"group"`
}

// owners sets and reports the owners of the files in a root. It keeps a table next to the root,
// so that it is not one of the host's files, and rewrites it in full on each change.
type owners struct {
	root tree
	// enforced means that files have real owners. The table then only repeats them by name, for
	// a copy of the lab's directory that has lost them.
	enforced bool
	// names, if not nil, remembers the owners by user and group ID. It is for a single pass over the
	// files on one goroutine.
	names map[[2]uint32]owner

	mu    sync.Mutex
	file  string
	table map[string]owner // keyed by resolved path in the root
}

func ownersFile(root string) string { return root + ".owners.json" }

func enforcedMark(root string) string { return root + ".owners-enforced" }

// EnforcesOwners reports whether the files in a host's root have real owners and its processes
// run as real users, so that the kernel checks permissions. That needs a lab of root.
func EnforcesOwners(root string) bool {
	_, err := os.Lstat(enforcedMark(root))
	return err == nil
}

// openOwners reads the table of a root, or creates it.
func openOwners(root string) (*owners, error) {
	o, err := readOwners(root)
	if errors.Is(err, fs.ErrNotExist) {
		o.table["/"] = owner{"root", "root"}
		return o, o.set("/home/dba", owner{"dba", "dba"})
	}
	return o, err
}

func readOwners(root string) (*owners, error) {
	o := &owners{root: tree(root), enforced: EnforcesOwners(root), file: ownersFile(root), table: map[string]owner{}}
	data, err := os.ReadFile(o.file)
	if err != nil {
		return o, err
	}
	if err := json.Unmarshal(data, &o.table); err != nil {
		return o, fmt.Errorf("read %s: %w", o.file, err)
	}
	return o, nil
}

func (o *owners) save() error {
	data, err := json.MarshalIndent(o.table, "", "\t")
	if err != nil {
		return err
	}
	temp := o.file + ".new"
	if err := os.WriteFile(temp, append(data, '\n'), 0o600); err != nil {
		return err
	}
	return os.Rename(temp, o.file)
}

// of returns the owner of a path.
func (o *owners) of(real string) owner {
	if who, ok := o.actual(real); ok {
		return who
	}
	return o.recorded(real)
}

// actual returns the real owner of a file that has one.
func (o *owners) actual(real string) (owner, bool) {
	var st syscall.Stat_t
	if !o.enforced || syscall.Lstat(o.root.path(real), &st) != nil {
		return owner{}, false
	}
	ids := [2]uint32{st.Uid, st.Gid}
	who, known := o.names[ids]
	if !known {
		who = owner{o.root.nameOf(passwdFile, st.Uid), o.root.nameOf(groupFile, st.Gid)}
	}
	if o.names != nil {
		o.names[ids] = who
	}
	return who, true
}

// recorded returns the nearest entry of the table at or above a path.
func (o *owners) recorded(real string) owner {
	o.mu.Lock()
	defer o.mu.Unlock()
	for {
		if who, ok := o.table[real]; ok {
			return who
		}
		if real == "/" {
			return owner{"root", "root"}
		}
		real = path.Dir(real)
	}
}

// chown gives a file a real owner, where files have one. at is a path in this process.
func (o *owners) chown(at string, who owner) error {
	if !o.enforced {
		return nil
	}
	// Callers have checked the names, except for root's, whose ID is zero.
	user, _ := o.root.account(passwdFile, who.User)
	group, _ := o.root.account(groupFile, who.Group)
	return os.Lchown(at, user.id, group.id)
}

// chownAll is chown for a file or a directory with its contents.
func (o *owners) chownAll(top string, who owner) error {
	return filepath.WalkDir(top, func(at string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return o.chown(at, who)
	})
}

// refresh updates the table from the real owners.
func (o *owners) refresh() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	changed := false
	for real, was := range o.table {
		if who, ok := o.actual(real); ok && who != was {
			o.table[real], changed = who, true
		}
	}
	if !changed {
		return nil
	}
	return o.save()
}

func (o *owners) set(real string, who owner) error {
	if err := o.chown(o.root.path(real), who); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if old, ok := o.table[real]; ok && old == who {
		return nil
	}
	o.table[real] = who
	return o.save()
}

// forget deletes the entries below a path. If self is true, it also deletes the path's own
// entry.
func (o *owners) forget(real string, self bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	changed := false
	for p := range o.table {
		if strings.HasPrefix(p, real+"/") || self && p == real {
			delete(o.table, p)
			changed = true
		}
	}
	if changed {
		// A stale entry is harmless until the path is created again, and creating the path
		// sets its owner.
		_ = o.save()
	}
}

// move renames the entries of a path and of everything below it. If the path inherited its
// owner from a parent, move records that owner explicitly.
func (o *owners) move(from, to string) error {
	who := o.recorded(from)
	o.mu.Lock()
	defer o.mu.Unlock()
	for p, w := range o.table {
		if strings.HasPrefix(p, from+"/") {
			delete(o.table, p)
			o.table[to+strings.TrimPrefix(p, from)] = w
		}
	}
	delete(o.table, from)
	o.table[to] = who
	return o.save()
}
