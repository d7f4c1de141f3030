package inventory

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/internal/localfile"
)

// readFile reads a regular file that is within the size limit.
func readFile(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe without a writer must not block
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if len(content) > maxFileSize {
		return nil, fmt.Errorf("%w: %s is larger than %d MiB", errLimit, path, maxFileSize>>20)
	}
	return content, err
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func isExecutable(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&0o111 != 0
}

// fileState is what shows that a file or directory has changed. It is zero for
// one that does not exist.
type fileState struct {
	size     int64
	mode     fs.FileMode
	modified time.Time
}

func stateOf(path string) fileState { return stateFrom(os.Stat(path)) }

func stateFrom(info fs.FileInfo, err error) fileState {
	if err != nil {
		return fileState{}
	}
	return fileState{info.Size(), info.Mode(), info.ModTime()}
}

// A diskCache holds the directories and the files of variables as they were first read. The Loader's
// mutex guards it.
type diskCache struct {
	infos    firstResults[fs.FileInfo]
	entries  firstResults[[]fs.DirEntry]
	contents firstResults[[]byte]
}

// firstResults are those of a function that reads a path.
type firstResults[T any] map[string]func() (T, error)

func (c *firstResults[T]) get(path string, read func(string) (T, error)) (T, error) {
	if *c == nil {
		*c = firstResults[T]{}
	}
	if (*c)[path] == nil {
		(*c)[path] = sync.OnceValues(func() (T, error) { return read(path) })
	}
	return (*c)[path]()
}

// watch makes Changed report a change of a file or a directory.
func (v *Inventory) watch(path string) {
	v.watched[path] = stateFrom(v.origin.disk.infos.get(path, os.Stat))
}

// readOnce gives the content that a file had when it was first read, and watches it.
func (v *Inventory) readOnce(path string) ([]byte, error) {
	v.watch(path)
	return v.origin.disk.contents.get(path, readFile)
}

// list gives the sorted names in a directory, and watches it for Changed. A
// directory that does not exist has none.
func (v *Inventory) list(dir string) ([]string, error) {
	v.watch(dir)
	entries, err := v.origin.disk.entries.get(dir, os.ReadDir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, err
}

// Changed reports whether a file or directory that the inventory was read from
// is different now. It does not run a dynamic inventory again.
func (v *Inventory) Changed() bool {
	if v.origin.loader == nil || v.isFrozen.Load() {
		return false
	}
	for path, content := range v.origin.files {
		if now, err := readFile(path); err != nil || !bytes.Equal(now, content) {
			return true
		}
	}
	for path, state := range v.watched {
		if stateOf(path) != state {
			return true
		}
	}
	return false
}

// Reload reads the inventory again with the Loader that has read it.
func (v *Inventory) Reload(ctx context.Context) (*Inventory, error) {
	return cmp.Or(v.origin.loader, &Loader{}).Load(ctx, v.Path)
}

// Dirs gives the directory for etcdrill's own state (.etcdrill) and that of the
// keys (files/pki). Both are beside the inventory, also where that is a
// directory, since Ansible takes every file within it for a source. They are
// within such a directory only if one of them is there already. Where ansible.cfg
// names the inventory and only the playbooks have a files/pki, that is used.
func (v *Inventory) Dirs() (state, pki string) {
	dir := filepath.Dir(v.Path)
	if localfile.Exists(filepath.Join(v.Path, ".etcdrill")) || localfile.Exists(filepath.Join(v.Path, "files", "pki")) {
		dir = v.Path
	}
	state, pki = filepath.Join(dir, ".etcdrill"), filepath.Join(dir, "files", "pki")
	named, _ := v.config.inventories()
	if playbooks := v.config.playbookDir(); playbooks != "" && slices.Contains(named, v.Path) && !localfile.Exists(pki) {
		if theirs := filepath.Join(playbooks, "files", "pki"); localfile.Exists(theirs) {
			pki = theirs
		}
	}
	return state, pki
}
