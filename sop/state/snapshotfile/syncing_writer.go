package snapshotfile

import (
	"io"
)

// A SyncingWriter syncs a file after each portion. The admin host may also be a member's host,
// whose WAL would wait half a second behind the sync of a whole gibibyte.
type SyncingWriter struct {
	File interface {
		io.Writer
		Sync() error
	}
	unsynced int64
}

// Write writes b to the file, and calls fsync after every SyncChunkSize bytes.
func (t *SyncingWriter) Write(b []byte) (int, error) {
	before := t.unsynced / SyncChunkSize
	n, err := t.File.Write(b)
	if t.unsynced += int64(n); err == nil && t.unsynced/SyncChunkSize > before {
		err = t.File.Sync()
	}
	return n, err
}

const SyncChunkSize = 16 << 20 // bytes
