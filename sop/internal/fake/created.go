package fake

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
)

// Most tests begin with one of a few clusters. Each of those is created once in a process, and then copied.
var creations struct {
	sync.Mutex
	all []creation
}

// A creation is a rig before and after createCluster.
type creation struct{ before, after rigState }

// A rigState is all that createCluster reads or changes.
type rigState struct {
	world       *world
	files       []adminFile
	ops         int
	waive       []string
	environment []string
	now         time.Time
}

// An adminFile is a file or directory of the admin host. Its content has dirMark in place of the rig's directory.
type adminFile struct {
	name    string
	mode    fs.FileMode
	content []byte
}

const dirMark = "\x00DIR\x00"

// UpWith creates the inventory's cluster and lets it settle.
func (g *Rig) UpWith() {
	g.T.Helper()
	before, canCopy := g.state()
	creations.Lock()
	known := creations.all
	creations.Unlock()
	// Functions are never equal, so a world with a hook runs the procedure.
	isSame := func(c creation) bool { return reflect.DeepEqual(c.before, before) }
	if i := slices.IndexFunc(known, isSame); canCopy && i >= 0 {
		g.setState(known[i].after)
		return
	}
	g.Must(g.Create())
	time.Sleep(6 * time.Second)

	const mostCreations = 100
	if after, canCopyAfter := g.state(); canCopy && canCopyAfter {
		creations.Lock()
		defer creations.Unlock()
		if len(creations.all) < mostCreations {
			creations.all = append(creations.all, creation{before, after})
		}
	}
}

// state copies the rig. It reports false if the admin host has a link or an unreadable file.
func (g *Rig) state() (s rigState, isWhole bool) {
	s = rigState{world: new(world), ops: g.ops, waive: slices.Clone(g.Waive), environment: os.Environ(), now: time.Now()}
	g.World.Mu.Lock()
	g.World.copyTo(s.world)
	g.World.Mu.Unlock()
	err := fs.WalkDir(os.DirFS(g.Dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		file := adminFile{name: name, mode: info.Mode()}
		switch {
		case info.Mode().IsRegular():
			file.content, err = os.ReadFile(filepath.Join(g.Dir, name))
			file.content = bytes.ReplaceAll(file.content, []byte(g.Dir), []byte(dirMark))
		case !info.IsDir():
			err = fs.ErrInvalid
		}
		s.files = append(s.files, file)
		return err
	})
	return s, err == nil
}

// setState gives the rig a later state, which has all of its files.
func (g *Rig) setState(s rigState) {
	g.T.Helper()
	time.Sleep(time.Until(s.now))
	g.ops = s.ops
	g.World.Mu.Lock()
	s.world.copyTo(g.World)
	g.World.Mu.Unlock()
	for _, file := range s.files {
		path := filepath.Join(g.Dir, file.name)
		if file.mode.IsDir() {
			require.NoError(g.T, os.MkdirAll(path, file.mode.Perm()))
			continue
		}
		content := bytes.ReplaceAll(file.content, []byte(dirMark), []byte(g.Dir))
		require.NoError(g.T, os.WriteFile(path, content, file.mode.Perm()))
	}
}
