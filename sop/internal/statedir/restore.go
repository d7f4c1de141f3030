package statedir

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/etcdrill/etcdrill/sop/internal/view"
)

func (d Dir) restoreRecordPath() string { return d.File("restore") }

// ReadRestoreRecord reads the record of a restore. It returns nil if there is none.
func (d Dir) ReadRestoreRecord() *view.Restoring {
	var r view.Restoring
	text, err := os.ReadFile(d.restoreRecordPath())
	if err != nil || json.Unmarshal(text, &r) != nil {
		return nil
	}
	return &r
}

// WriteRestoreRecord replaces the record of a restore in the state directory.
func (d Dir) WriteRestoreRecord(r view.Restoring) error {
	if err := writeRecord(d, d.restoreRecordPath(), r); err != nil {
		return fmt.Errorf("record the restore: %w", err)
	}
	return nil
}

// RemoveRestoreRecord deletes the record of a restore.
func (d Dir) RemoveRestoreRecord() error { return os.Remove(d.restoreRecordPath()) }

func (d Dir) seedPath() string { return d.File("seed") + ".json" }

// ReadSeed returns the keys that the last recovery started its cluster with, or nil if there are none.
func (d Dir) ReadSeed() *view.Seed {
	var seed view.Seed
	text, err := os.ReadFile(d.seedPath())
	if err != nil || json.Unmarshal(text, &seed) != nil {
		return nil
	}
	return &seed
}

// WriteSeed replaces the recorded seed.
func (d Dir) WriteSeed(seed view.Seed) error {
	if err := writeRecord(d, d.seedPath(), seed); err != nil {
		return fmt.Errorf("record the keys of the new cluster: %w", err)
	}
	return nil
}
