package perform

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Download receives a snapshot in the background and verifies it. The file gets its
// name only from keep, so a file of that name is always complete, verified and on disk.
type Download struct {
	path     string
	Part     *os.File // locked while it is in use; nil once it is kept or discarded
	expected int64    // bytes; 0 if unknown
	received atomic.Int64
	Cancel   context.CancelFunc

	Done  chan struct{} // closed when saved and err are set
	saved view.Saved
	Err   error
}

// StartDownload starts to save what send writes. The caller must call discard.
func StartDownload(ctx context.Context, path string, expected int64, send func(context.Context, io.Writer) error) (*Download, error) {
	part, err := os.OpenFile(path+snapshotfile.PartSuffix, os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	_ = unix.Flock(int(part.Fd()), unix.LOCK_EX|unix.LOCK_NB) // see RemoveAbandonedDownloads
	d := &Download{path: path, Part: part, expected: expected, Done: make(chan struct{})}
	ctx, d.Cancel = context.WithCancel(ctx)
	go func() {
		defer close(d.Done)
		d.saved, d.Err = d.receive(ctx, send)
	}()
	return d, nil
}

// receive checks the checksum while the bytes arrive. The page tree can only be followed in
// the complete file, so that is read once, while the last bytes are synced.
func (d *Download) receive(ctx context.Context, send func(context.Context, io.Writer) error) (view.Saved, error) {
	file, sum := &backgroundSync{File: d.Part}, datadir.NewTrailerCheck()
	err := send(ctx, io.MultiWriter(&snapshotfile.SyncingWriter{File: file}, sum, byteCounter{&d.received}))
	if err == nil {
		err = file.Sync()
	}
	var saved view.Saved
	if err == nil {
		saved, err = snapshotfile.DescribeSnapshot(d.Part, sum, false)
	}
	if err = errors.Join(err, file.wait()); err != nil {
		return view.Saved{}, err
	}
	st, err := d.Part.Stat()
	if err == nil && st.Size() != saved.Bytes {
		err = fmt.Errorf("%d bytes arrived, but %d are on disk", saved.Bytes, st.Size())
	}
	return saved, err
}

// progressInterval is how often the progress of a download is recorded.
const progressInterval = time.Second

// Wait returns the verified snapshot, and reports the progress until then.
func (d *Download) Wait(ctx context.Context) (view.Saved, error) {
	report, _ := ctx.Value(ByteProgressKey{}).(func(done, total int64))
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for {
		select {
		case <-d.Done:
			return d.saved, d.Err
		case <-ctx.Done():
			return view.Saved{}, ctx.Err()
		case <-tick.C:
			if report != nil {
				report(d.received.Load(), d.expected)
			}
		}
	}
}

// commit gives the verified file its name.
func (d *Download) commit() (view.Saved, error) {
	if err := atomicfile.Commit(d.Part.Name(), d.path); err != nil {
		return view.Saved{}, err
	}
	_ = d.Part.Close() // it has been synced
	d.Part = nil
	saved := d.saved
	saved.Path = d.path
	if abs, err := filepath.Abs(d.path); err == nil {
		saved.Path = abs
	}
	return saved, nil
}

// Discard stops the download and removes its file, unless that was kept.
func (d *Download) Discard() {
	d.Cancel()
	<-d.Done
	if d.Part != nil {
		_ = os.Remove(d.Part.Name()) // else a later run does
		_ = d.Part.Close()
		d.Part = nil
	}
}

// RemoveAbandonedDownloads removes the partial snapshots that killed runs left in a directory.
func RemoveAbandonedDownloads(dir string) {
	for _, name := range statedir.GlobIn(dir, "*.db"+snapshotfile.PartSuffix) {
		if f, err := os.Open(name); err == nil {
			if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
				_ = os.Remove(name) // it only takes space
			}
			_ = f.Close()
		}
	}
}

// ByteProgressKey is the key of the context's value that reports the progress of a download.
type ByteProgressKey struct{}

type byteCounter struct{ n *atomic.Int64 }

func (c byteCounter) Write(b []byte) (int, error) {
	c.n.Add(int64(len(b)))
	return len(b), nil
}

// A backgroundSync is a file that can be written while its last Sync is in progress.
type backgroundSync struct {
	*os.File
	pending chan error // nil if no sync is in progress
}

// Sync returns the error of the previous sync, or starts the next one.
func (f *backgroundSync) Sync() error {
	if err := f.wait(); err != nil {
		return err
	}
	pending := make(chan error, 1)
	f.pending = pending
	go func() { pending <- f.File.Sync() }()
	return nil
}

func (f *backgroundSync) wait() (err error) {
	if f.pending != nil {
		err, f.pending = <-f.pending, nil
	}
	return err
}
