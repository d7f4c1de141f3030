package sop

import "hash/crc32"

// A run is a sequence of raft entries with the same term.
type run struct {
	from, term uint64
	history    uint64 // in which they were written
}

// The types of a walpb.Record.
const (
	metadataRecord = iota + 1
	entryRecord
	stateRecord
	crcRecord
	snapshotRecord
)

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }
