package statedir

import (
	"errors"
	"io/fs"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

func (d Dir) keptKeysPath() string { return d.File("kept-keys") + ".json" }

// ReadKeptKeys returns the leader keys that a run of a release without fences has abandoned.
func (d Dir) ReadKeptKeys() []view.KeptKey {
	if kept := readRecord[[]view.KeptKey](d.keptKeysPath()); kept != nil {
		return *kept
	}
	return nil
}

// WriteKeptKeys replaces that record. Without keys, it deletes it.
func (d Dir) WriteKeptKeys(kept []view.KeptKey) error {
	if len(kept) > 0 {
		return writeRecord(d, d.keptKeysPath(), "the leader keys that are kept", kept)
	}
	if err := atomicfile.Remove(d.keptKeysPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
