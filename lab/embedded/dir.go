package embedded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/shelf"
)

// The files in a lab's directory.
const (
	socketName    = "control"
	aliveName     = "alive"          // locked while any process of the lab is running
	infoName      = "lab.json"       // the lab's Info, readable even if the lab is dead
	logName       = "supervisor.log" // the supervisor's output, including crashes
	inventoryName = "pigsty.yml"
	hostsName     = "hosts" // the hosts' roots, one directory each
)

// deadPrefix is the name prefix of a lab directory that is being removed.
const deadPrefix = ".dead-"

// maxSocketPath is the maximum length of a Unix socket path, in bytes: sun_path without its
// terminating NUL.
const maxSocketPath = 107

// tick is the retry interval for a lock whose release the kernel cannot signal.
const tick = 2 * time.Millisecond

var (
	// ErrSocketPath indicates that the path of the lab's directory is too long for a Unix
	// socket in it.
	ErrSocketPath = errors.New("path of the control socket is too long")
	// ErrExists indicates that a lab with this name is running.
	ErrExists = errors.New("lab is already running")
)

// claim creates the directory of a new lab and returns the lock that marks the lab as alive.
// If name is empty, claim uses the lowest free number. It takes over the name of a dead lab,
// and waits for a lab that is shutting down.
func claim(ctx context.Context, root, name string) (dir string, alive *os.File, err error) {
	for {
		dir, alive, graves, err := tryClaim(root, name)
		for _, grave := range graves {
			if removed := removeAll(grave); removed != nil && err == nil {
				err = fmt.Errorf("remove dead lab %s: %w", name, removed)
			}
		}
		if err == nil {
			return dir, alive, nil
		}
		if !errors.Is(err, errHeld) {
			return "", nil, err
		}
		if _, err := open(ctx, dir); err == nil || mute(err) {
			return "", nil, fmt.Errorf("%w: %s", ErrExists, name)
		}
		if err := pause(ctx); err != nil {
			return "", nil, fmt.Errorf("wait for the last processes of lab %s to exit: %w", name, err)
		}
	}
}

// errHeld indicates that a lab with this name still has processes: it is starting, running or
// shutting down.
var errHeld = errors.New("processes of the lab are still running")

func tryClaim(root, name string) (dir string, alive *os.File, graves []string, err error) {
	lock, err := shelf.Lock(root)
	if err != nil {
		return "", nil, nil, err
	}
	defer lock.Close()
	generated := name == ""
	for n := 1; ; n++ {
		if generated {
			name = "lab" + strconv.Itoa(n)
		}
		dir = filepath.Join(root, name)
		if socket := filepath.Join(dir, socketName); len(socket) > maxSocketPath {
			return dir, nil, graves, fmt.Errorf("%w: %s has %d bytes, and the limit is %d; keep labs in a shorter directory",
				ErrSocketPath, socket, len(socket), maxSocketPath)
		}
		err := os.Mkdir(dir, 0o700)
		switch {
		case err == nil:
			if alive, err = shelf.Hold(filepath.Join(dir, aliveName)); err != nil {
				return dir, nil, graves, fmt.Errorf("lock lab %s: %w", name, err)
			}
			return dir, alive, graves, nil
		case !errors.Is(err, fs.ErrExist):
			return dir, nil, graves, fmt.Errorf("create the directory of lab %s: %w", name, err)
		case generated:
			continue
		case !dead(dir):
			return dir, nil, graves, errHeld
		}
		grave, err := bury(root, name)
		if err != nil {
			return dir, nil, graves, err
		}
		graves = append(graves, grave)
	}
}

// dead reports whether all processes of the lab in dir have exited. The caller must hold the
// root's lock.
func dead(dir string) bool { return shelf.Abandoned(filepath.Join(dir, aliveName)) }

// bury renames a dead lab's directory and returns the new path. The caller must hold the
// root's lock, and should remove the directory after releasing it.
func bury(root, name string) (string, error) {
	for n := 1; ; n++ {
		grave := filepath.Join(root, deadPrefix+strconv.Itoa(n)+"-"+name)
		if _, err := os.Lstat(grave); err == nil {
			continue
		}
		if err := os.Rename(filepath.Join(root, name), grave); err != nil {
			return "", fmt.Errorf("move dead lab %s: %w", name, err)
		}
		return grave, nil
	}
}

// remove removes the directory of a lab that has ended; alive is its lock. It renames the
// directory first. Otherwise a new lab could take the name once the lock file is deleted, and
// lose its own files to the rest of the removal. If another lab already has the name, remove
// does nothing.
func remove(dir string, alive *os.File) error {
	grave, err := buryOwn(dir, alive)
	if err != nil || grave == "" {
		return err
	}
	return removeAll(grave)
}

// buryOwn is like bury, for a lab that is identified by its lock. It returns an empty path if
// the name no longer belongs to that lab.
func buryOwn(dir string, alive *os.File) (grave string, err error) {
	lock, err := shelf.Lock(filepath.Dir(dir))
	if err != nil {
		return "", err
	}
	defer lock.Close()
	then, err := alive.Stat()
	if err != nil {
		return "", err
	}
	now, err := os.Stat(filepath.Join(dir, aliveName))
	if errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(now, then) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return bury(filepath.Dir(dir), filepath.Base(dir))
}

// removeRests completes interrupted removals of dead labs, and returns a line for each.
func removeRests(root string) (did []string, err error) {
	entries, err := os.ReadDir(root)
	errs := []error{err}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), deadPrefix) {
			continue
		}
		if err := removeAll(filepath.Join(root, e.Name())); err != nil {
			errs = append(errs, fmt.Errorf("remove dead lab: %w", err))
			continue
		}
		did = append(did, "removed the remaining files of dead lab "+e.Name())
	}
	return did, errors.Join(errs...)
}

// removeAll removes a tree even if some directories are not writable, or an exiting process
// still writes to it.
func removeAll(dir string) error {
	const tries = 5
	var err error
	for range tries {
		if err = os.RemoveAll(dir); err == nil {
			return nil
		}
		if errors.Is(err, fs.ErrPermission) {
			_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
				if err == nil && d.IsDir() {
					_ = os.Chmod(path, 0o700)
				}
				return nil
			})
		}
	}
	return err
}

// waitDead waits until all processes of the lab have exited. A lab whose directory is gone
// counts as dead.
func waitDead(ctx context.Context, alive *os.File) error {
	for {
		err := shelf.Try(alive)
		if !errors.Is(err, shelf.ErrHeld) {
			return err
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

// pause waits for one tick, or until ctx ends.
func pause(ctx context.Context) error { return wait.Sleep(ctx, tick) }

// readInfo reads the Info that was saved when the lab was created.
func readInfo(dir string) (Info, error) {
	var i Info
	data, err := os.ReadFile(filepath.Join(dir, infoName))
	if err != nil {
		return i, fmt.Errorf("read lab: %w", err)
	}
	if err := json.Unmarshal(data, &i); err != nil {
		return i, fmt.Errorf("read lab %s: %w", dir, err)
	}
	return i, nil
}
