package statedir

import (
	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

func (d Dir) restoreRecordPath() string { return d.File("restore") }

// ReadRestoreRecord reads the record of a restore. It returns nil if there is none.
func (d Dir) ReadRestoreRecord() *view.Restoring {
	return readRecord[view.Restoring](d.restoreRecordPath())
}

// WriteRestoreRecord replaces the record of a restore in the state directory.
func (d Dir) WriteRestoreRecord(r view.Restoring) error {
	return writeRecord(d, d.restoreRecordPath(), "the restore", r)
}

// RemoveRestoreRecord deletes the record of a restore.
func (d Dir) RemoveRestoreRecord() error { return atomicfile.Remove(d.restoreRecordPath()) }

func (d Dir) seedPath() string { return d.File("seed") + ".json" }

// ReadSeed returns the keys that the last recovery started its cluster with, or nil if there are none.
func (d Dir) ReadSeed() *view.Seed { return readRecord[view.Seed](d.seedPath()) }

// WriteSeed replaces the recorded seed.
func (d Dir) WriteSeed(seed view.Seed) error {
	return writeRecord(d, d.seedPath(), "the keys of the new cluster", seed)
}
