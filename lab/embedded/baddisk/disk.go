package baddisk

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// A Fault describes how a disk misbehaves. The zero value is a healthy disk.
type Fault struct {
	Full      bool          `json:",omitempty"` // operations that need space fail with ENOSPC
	SyncDelay time.Duration `json:",omitempty"` // added to every sync
}

// Counts records how often a disk's faults have taken effect since it was mounted.
type Counts struct {
	Refused int64 // writes and allocations refused, and statfs calls that reported no space
	Slowed  int64 // syncs delayed
	Lost    int64 // unsynced writes discarded
}

// ErrNotPossible indicates that FUSE is not available on this machine or to this user.
var ErrNotPossible = errors.New("disk faults need root and /dev/fuse")

// Possible returns nil if a disk can be mounted. Otherwise it returns an error that wraps
// ErrNotPossible and gives the reason.
func Possible() error {
	if os.Geteuid() != 0 {
		return fmt.Errorf("%w: this user is not root", ErrNotPossible)
	}
	f, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotPossible, err)
	}
	return f.Close()
}

// A Disk is a FUSE mount over a directory, into which faults can be injected.
type Disk struct {
	below  *os.File // the underlying directory
	server *fuse.Server

	refused, slowed, lost atomic.Int64

	mu    sync.Mutex
	fault Fault
	dirty map[inode]*undo
}

type inode struct{ dev, ino uint64 }

// Mount mounts a Disk over dir. The contents of dir stay visible.
func Mount(dir string) (*Disk, error) {
	if err := Possible(); err != nil {
		return nil, err
	}
	below, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil, fmt.Errorf("mount a disk: %w", err)
	}
	d := &Disk{below: below, dirty: map[inode]*undo{}}
	var st syscall.Stat_t
	if err := syscall.Fstat(int(below.Fd()), &st); err != nil {
		return nil, errors.Join(fmt.Errorf("mount a disk on %s: %w", dir, err), below.Close())
	}
	data := &fs.LoopbackRoot{
		// The descriptor gives access to the directory under the mount.
		Path: fmt.Sprintf("/proc/self/fd/%d", below.Fd()), Dev: uint64(st.Dev),
	}
	root := &node{RootData: data, disk: d}
	data.RootNode = root
	none := time.Duration(0) // no caching: Forget may undo changes
	d.server, err = fs.Mount(dir, root, &fs.Options{
		EntryTimeout: &none, AttrTimeout: &none, NullPermissions: true,
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true, AllowOther: true, FsName: "baddisk", Name: "baddisk", MaxBackground: 64,
			Options: []string{"default_permissions"}, // the kernel checks owners and modes
		},
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("mount a disk on %s: %w", dir, err), below.Close())
	}
	return d, nil
}

// Unmount unmounts the disk. The directory keeps the contents that the disk had.
func (d *Disk) Unmount() error {
	err := d.server.Unmount()
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, u := range d.dirty {
		_ = u.file.Close()
		delete(d.dirty, i)
	}
	return errors.Join(err, d.below.Close())
}

// Set replaces the disk's active fault with f.
func (d *Disk) Set(f Fault) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = f
}

// Counts returns how often faults have taken effect so far.
func (d *Disk) Counts() Counts {
	return Counts{Refused: d.refused.Load(), Slowed: d.slowed.Load(), Lost: d.lost.Load()}
}

func (d *Disk) now() Fault {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fault
}

// full reports whether the disk is full. If it is, full counts a refusal.
func (d *Disk) full() bool {
	if !d.now().Full {
		return false
	}
	d.refused.Add(1)
	return true
}

// An undo holds the data that was overwritten or truncated in a file since its last sync,
// newest last.
type undo struct {
	file  *os.File
	steps []step
}

type step struct {
	at   int64
	was  []byte
	size int64 // file size before the change
}

// remember saves the data that a write of n bytes at offset at will overwrite. For a
// truncation, n covers the rest of the file.
func (d *Disk) remember(f *os.File, at, n int64) error {
	var st syscall.Stat_t
	if err := syscall.Fstat(int(f.Fd()), &st); err != nil {
		return err
	}
	was := make([]byte, max(min(n, st.Size-at), 0))
	id := inode{uint64(st.Dev), st.Ino}
	d.mu.Lock()
	defer d.mu.Unlock()
	u := d.dirty[id]
	if u == nil {
		// Open a separate handle, because the writer's may be closed or write-only. Do not
		// open by name, which may now refer to another file.
		own, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		u = &undo{file: own}
		d.dirty[id] = u
	}
	if len(was) > 0 {
		if _, err := u.file.ReadAt(was, at); err != nil {
			return err
		}
	}
	u.steps = append(u.steps, step{at: at, was: was, size: st.Size})
	return nil
}

// synced discards the undo data of a file.
func (d *Disk) synced(f *os.File) {
	var st syscall.Stat_t
	if err := syscall.Fstat(int(f.Fd()), &st); err != nil {
		return
	}
	id := inode{uint64(st.Dev), st.Ino}
	d.mu.Lock()
	defer d.mu.Unlock()
	if u := d.dirty[id]; u != nil {
		_ = u.file.Close()
		delete(d.dirty, id)
	}
}

// Forget undoes all unsynced writes and returns their number. Processes that used the disk
// must have exited.
func (d *Disk) Forget() (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	lost := 0
	var errs []error
	for id, u := range d.dirty {
		for _, s := range slices.Backward(u.steps) {
			if _, err := u.file.WriteAt(s.was, s.at); err != nil {
				errs = append(errs, err)
			}
			if err := u.file.Truncate(s.size); err != nil {
				errs = append(errs, err)
			}
			lost++
		}
		_ = u.file.Close()
		delete(d.dirty, id)
	}
	d.lost.Add(int64(lost))
	return lost, errors.Join(errs...)
}
