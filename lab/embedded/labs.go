package embedded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/lab/shelf"
)

// List returns the labs under root, including dead ones, sorted by name. A lab with PID 0 does
// not respond: it is dead, starting or shutting down.
func List(ctx context.Context, root string) ([]Info, error) {
	names, err := shelf.Names(root)
	if err != nil {
		return nil, err
	}
	var all []Info
	for _, name := range names {
		dir := filepath.Join(root, name)
		l, err := open(ctx, dir)
		if err == nil {
			all = append(all, l.info)
			continue
		}
		info, err := readInfo(dir)
		if err != nil {
			info = Info{Name: name, Dir: dir}
		}
		info.Alive = !dead(dir)
		all = append(all, info)
	}
	return all, nil
}

// mute reports whether err means that a supervisor listens but does not respond, because it is
// stopped or this machine is very busy.
func mute(err error) bool { return err != nil && !errors.Is(err, ErrGone) }

// open is like Open, with a timeout in case the supervisor is stopped.
func open(ctx context.Context, dir string) (*Lab, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return Open(ctx, dir)
}

// Down stops the lab and removes its directory. A lab that does not respond is killed. It is
// not an error if the lab has already ended.
func (l *Lab) Down(ctx context.Context) error { return l.down(ctx, false) }

// DownKeep stops the lab and keeps its directory as evidence. Heal removes the directory.
func (l *Lab) DownKeep(ctx context.Context) error { return l.down(ctx, true) }

func (l *Lab) down(ctx context.Context, keep bool) error {
	dir := l.info.Dir
	alive, err := os.OpenFile(filepath.Join(dir, aliveName), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		alive = nil
	} else if err != nil {
		return fmt.Errorf("stop lab %s: %w", l.info.Name, err)
	} else {
		defer alive.Close()
	}
	// Get the process reference before sending the request, because the PID may be reused
	// afterwards.
	ref := l.reference(ctx)
	if ref != nil {
		defer ref.Close()
	}
	asked, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	killed := false
	if _, err := l.ask(asked, request{Op: opDown, Keep: keep}); err != nil && ref != nil {
		if err := signalProcess(ref, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("kill lab %s: %w", l.info.Name, err)
		}
		killed = true
	}
	if alive != nil {
		if err := waitDead(ctx, alive); err != nil {
			return fmt.Errorf("wait for the last processes of lab %s to exit: %w", l.info.Name, err)
		}
	}
	if keep || alive == nil {
		return nil
	}
	err = remove(dir, alive)
	if killed { // possibly while it was removing the directory
		_, rest := removeRests(filepath.Dir(dir))
		err = errors.Join(err, rest)
	}
	return err
}

// reference returns a reference to the supervisor's process. It returns nil if the supervisor
// is gone or this process is inside the lab.
func (l *Lab) reference(ctx context.Context) *os.File {
	conn, err := l.dial(ctx)
	if err != nil {
		return nil
	}
	defer conn.Close()
	pid := peerPID(conn)
	if pid <= 1 {
		return nil
	}
	ref, _ := openProcess(pid)
	return ref
}

// End stops the lab in dir, in any state, and removes everything that remains of it. It does
// not affect other labs.
func End(ctx context.Context, dir string) error {
	l, err := open(ctx, dir)
	switch {
	case errors.Is(err, ErrGone):
		_, err := heal(ctx, filepath.Dir(dir), filepath.Base(dir))
		return err
	case err != nil: // its supervisor is stopped, and will be killed
		l = &Lab{socket: filepath.Join(dir, socketName), info: Info{Name: filepath.Base(dir), Dir: dir}}
	}
	return l.Down(ctx)
}

// Heal removes the remains of dead labs under root, and the link faults of running labs. It
// returns one line for each action. It kills the processes of a lab that has no supervisor,
// although the kernel should already have done so.
func Heal(ctx context.Context, root string) ([]string, error) {
	if _, err := os.Lstat(root); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var did []string
	var errs []error
	names, err := shelf.Names(root)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		lines, err := heal(ctx, root, name)
		did = append(did, lines...)
		if err != nil {
			errs = append(errs, fmt.Errorf("heal lab %s: %w", name, err))
		}
	}
	rests, err := removeRests(root)
	return append(did, rests...), errors.Join(append(errs, err)...)
}

func heal(ctx context.Context, root, name string) ([]string, error) {
	dir := filepath.Join(root, name)
	l, err := open(ctx, dir)
	switch {
	case err == nil:
		healed, err := l.HealLinks(ctx)
		var did []string
		for _, h := range healed {
			did = append(did, "lab "+name+": "+h)
		}
		return did, err
	case mute(err):
		return nil, err
	}
	grave, err := judge(root, name)
	if errors.Is(err, errHeld) {
		return killHolders(ctx, root, name)
	}
	if err != nil || grave == "" {
		return nil, err
	}
	if err := removeAll(grave); err != nil {
		return nil, err
	}
	return []string{"removed lab " + name + ": its supervisor is gone"}, nil
}

// judge calls bury if the lab is dead. It returns errHeld if the lab still has processes.
func judge(root, name string) (string, error) {
	lock, err := shelf.Lock(root)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	dir := filepath.Join(root, name)
	if _, err := os.Lstat(dir); err != nil {
		return "", nil // the lab has already removed itself
	}
	if !dead(dir) {
		return "", errHeld
	}
	return bury(root, name)
}

// killHolders handles a lab that still has processes but does not respond. Such a lab is
// normally starting or shutting down, which is brief. killHolders polls until the lab is up or
// dead, and kills its processes only after a timeout.
func killHolders(ctx context.Context, root, name string) ([]string, error) {
	dir := filepath.Join(root, name)
	patience, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var did []string
	for {
		grave, err := judge(root, name)
		if !errors.Is(err, errHeld) {
			if err == nil && grave != "" {
				err = removeAll(grave)
				did = append(did, "removed lab "+name+": its supervisor is gone")
			}
			return did, err
		}
		if _, err := open(ctx, dir); err == nil || mute(err) {
			return did, nil
		}
		if err := pause(patience); err == nil {
			continue
		}
		if err := ctx.Err(); err != nil {
			return did, err
		}
		killed, err := kill(filepath.Join(dir, aliveName))
		did = append(did, killed...)
		if err != nil || len(killed) == 0 {
			return did, errors.Join(errHeld, err)
		}
	}
}

// kill kills all other processes that have the file open.
func kill(file string) ([]string, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var did []string
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() || !holds(pid, file) {
			continue
		}
		ref, err := openProcess(pid)
		if err != nil {
			continue
		}
		// Check again, now that the reference protects against PID reuse.
		if holds(pid, file) {
			if err := signalProcess(ref, unix.SIGKILL); err == nil {
				did = append(did, "killed process "+strconv.Itoa(pid)+" of a lab without a supervisor")
			}
		}
		_ = ref.Close()
	}
	return did, nil
}

// holds reports whether a process has a file open.
func holds(pid int, file string) bool {
	dir := filepath.Join("/proc", strconv.Itoa(pid), "fd")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		target, err := os.Readlink(filepath.Join(dir, e.Name()))
		return err == nil && target == file
	})
}
