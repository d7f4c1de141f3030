package engine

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
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A download receives a snapshot in the background and verifies it. The file gets its
// name only from keep, so a file of that name is always complete, verified and on disk.
type download struct {
	path     string
	part     *os.File // locked while it is in use; nil once it is kept or discarded
	expected int64    // bytes; 0 if unknown
	received atomic.Int64
	cancel   context.CancelFunc

	done  chan struct{} // closed when saved and err are set
	saved view.Saved
	err   error
}

// StartDownload starts to save what send writes. The caller must call discard.
func StartDownload(ctx context.Context, path string, expected int64, send func(context.Context, io.Writer) error) (*download, error) {
	part, err := os.OpenFile(path+snapshotfile.PartSuffix, os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	_ = unix.Flock(int(part.Fd()), unix.LOCK_EX|unix.LOCK_NB) // see RemoveAbandonedDownloads
	d := &download{path: path, part: part, expected: expected, done: make(chan struct{})}
	ctx, d.cancel = context.WithCancel(ctx)
	go func() {
		defer close(d.done)
		d.saved, d.err = d.receive(ctx, send)
	}()
	return d, nil
}

// receive checks the checksum while the bytes arrive. The page tree can only be followed in
// the complete file, so that is read once, while the last bytes are synced.
func (d *download) receive(ctx context.Context, send func(context.Context, io.Writer) error) (view.Saved, error) {
	file, sum := &backgroundSync{File: d.part}, datadir.NewTrailerCheck()
	err := send(ctx, io.MultiWriter(&snapshotfile.SyncingWriter{File: file}, sum, byteCounter{&d.received}))
	if err == nil {
		err = file.Sync()
	}
	var saved view.Saved
	if err == nil {
		saved, err = snapshotfile.DescribeSnapshot(d.part, sum, false)
	}
	if err = errors.Join(err, file.wait()); err != nil {
		return view.Saved{}, err
	}
	st, err := d.part.Stat()
	if err == nil && st.Size() != saved.Bytes {
		err = fmt.Errorf("%d bytes arrived, but %d are on disk", saved.Bytes, st.Size())
	}
	return saved, err
}

// progressInterval is how often the progress of a download is recorded.
const progressInterval = time.Second

// Wait returns the verified snapshot, and reports the progress until then.
func (d *download) Wait(ctx context.Context) (view.Saved, error) {
	report, _ := ctx.Value(byteProgressKey{}).(func(done, total int64))
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for {
		select {
		case <-d.done:
			return d.saved, d.err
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
func (d *download) commit() (view.Saved, error) {
	if err := atomicfile.Commit(d.part.Name(), d.path); err != nil {
		return view.Saved{}, err
	}
	_ = d.part.Close() // it has been synced
	d.part = nil
	saved := d.saved
	saved.Path = d.path
	if abs, err := filepath.Abs(d.path); err == nil {
		saved.Path = abs
	}
	return saved, nil
}

// Discard stops the download and removes its file, unless that was kept.
func (d *download) Discard() {
	d.cancel()
	<-d.done
	if d.part != nil {
		_ = os.Remove(d.part.Name()) // else a later run does
		_ = d.part.Close()
		d.part = nil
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

type byteProgressKey struct{}

// withByteProgress makes a download record its progress as part of a step.
func (r recorder) withByteProgress(ctx context.Context, rec journal.Record) context.Context {
	return context.WithValue(ctx, byteProgressKey{}, func(done, total int64) {
		text := textfmt.Bytes(done)
		if total > 0 {
			text += " of " + textfmt.Bytes(max(total, done)) // the database may have grown since it was observed
		}
		_ = r.record(journal.RecordWithState(rec, journal.Waiting, text+" received", 0)) // if the journal fails, so does the step's next record
	})
}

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
