package fault

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// damageWAL inverts a byte inside the last entry. A wrong length would not do, because etcd
// repairs that by truncating the log.
func (t *damageTarget) damageWAL(ctx context.Context) error {
	paths := t.paths(t.name)
	return t.editData(ctx, path.Join(cmp.Or(config.LogIn(paths.WALDir), path.Join(paths.DataDir, "member/wal")), "*.wal"), func(f *os.File) error {
		wal, err := os.ReadFile(f.Name())
		if err != nil {
			return err
		}
		at := endOfLastEntry(wal) - 1
		if at < 0 {
			t.noEffect = fmt.Errorf("the WAL on %s has no entry", t.name)
			return nil
		}
		_, err = f.WriteAt([]byte{^wal[at]}, int64(at))
		return err
	})
}

// endOfLastEntry returns the offset after the last raft entry of a WAL segment, or 0. A frame
// begins with eight bytes: seven for the length of the record, and one for that of its padding.
func endOfLastEntry(wal []byte) (end int) {
	entry := []byte{0x08, 2} // the first field of a record is its type
	for at := 0; at+8 <= len(wal); {
		header := binary.LittleEndian.Uint64(wal[at:])
		record, length := wal[at+8:], header&(1<<56-1)
		if length == 0 || length > uint64(len(record)) {
			break
		}
		if at += 8 + int(length); bytes.HasPrefix(record, entry) {
			end = at
		}
		at += int(header >> 56 & 7)
	}
	return end
}

func (t *damageTarget) damageDatabase(ctx context.Context) error {
	return t.editData(ctx, t.databaseFile(), func(f *os.File) error {
		_, err := f.WriteAt(bytes.Repeat([]byte{'X'}, 8192), 0) // both meta pages
		return err
	})
}

// deleteLastWrite keeps consistent_index, so etcd does not apply that write again.
func (t *damageTarget) deleteLastWrite(ctx context.Context) error {
	return t.editData(ctx, t.databaseFile(), func(f *os.File) error {
		db, err := bolt.Open(f.Name(), 0o600, nil)
		if err != nil {
			t.noEffect = fmt.Errorf("the database on %s: %w", t.name, err)
			return nil
		}
		return errors.Join(db.Update(func(tx *bolt.Tx) error {
			if keys := tx.Bucket([]byte("key")); keys != nil {
				revisions := keys.Cursor()
				if last, _ := revisions.Last(); last != nil {
					return revisions.Delete()
				}
			}
			t.noEffect = fmt.Errorf("the database on %s has no key", t.name)
			return nil
		}), db.Close())
	})
}

// editData edits the last file that matches a pattern: in place if the lab allows that, and
// otherwise a copy, which then replaces the file.
func (t *damageTarget) editData(ctx context.Context, pattern string, edit func(*os.File) error) error {
	on := hostIn(t.Lab, t.name)
	facts, err := on.Look(ctx, host.Question{Globs: []string{pattern}})
	matches := facts.Globs[pattern]
	if err != nil || len(matches) == 0 {
		t.noEffect = fmt.Errorf("%s has no file %s", t.name, pattern)
		return err
	}
	name := matches[len(matches)-1]
	if lab, ok := t.Lab.(Files); ok {
		f, err := os.OpenFile(filepath.Join(lab.Root(t.name), name), os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(edit(f), f.Close())
	}
	f, err := os.CreateTemp("", "etcdrill-damage-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if err := errors.Join(on.Fetch(ctx, name, f), edit(f), f.Close()); err != nil {
		return err
	}
	content, err := os.ReadFile(f.Name())
	if err != nil {
		return err
	}
	if path.Ext(name) == ".wal" { // most of it is preallocated
		content = content[:min(len(content), len(bytes.TrimRight(content, "\x00"))+4096)]
	}
	dir := path.Dir(name)
	if facts, err = on.Look(ctx, host.Question{Dirs: []string{dir}}); err != nil {
		return err
	}
	return on.Do(ctx, host.WriteFile{Path: name, Content: content, Owner: facts.Dirs[dir].Owner, Group: facts.Dirs[dir].Group, Mode: 0o600, Secret: true})
}
