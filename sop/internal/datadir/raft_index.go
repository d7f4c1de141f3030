package datadir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"
)

// etcd's simple token contains the raft index of the login. A member does not answer a request until
// it has applied that index, and etcdutl starts the log again at the number of members. So a client
// with a token of the old cluster hangs, and never gets the error that makes it log in again. A log
// that starts above every index of the old cluster rejects such a token at once.

// restoredTerm is the term in the data that etcdutl makes.
const restoredTerm = 1

// RaiseRaftIndex moves the start of the log to index, in a data directory that etcdutl has just
// restored. The result is that of a member which has received a raft snapshot.
func RaiseRaftIndex(dataDir string, index uint64) error {
	snapDir := filepath.Join(dataDir, "member", "snap")
	confState, err := raiseSnapshotFile(snapDir, index)
	if err != nil {
		return fmt.Errorf("rewrite the raft snapshot: %w", err)
	}
	segment := filepath.Join(dataDir, "member", "wal", "0000000000000000-0000000000000000.wal")
	if err := restartLog(segment, index, confState); err != nil {
		return fmt.Errorf("rewrite the WAL: %w", err)
	}
	db, err := bbolt.Open(filepath.Join(snapDir, "db"), 0o600, &bbolt.Options{Timeout: time.Second, NoFreelistSync: true})
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("meta")).Put([]byte("consistent_index"), bigEndian(int64(index)))
	})
	return errors.Join(err, db.Close())
}

// raiseSnapshotFile replaces the raft snapshot with one at index, and returns its raftpb.ConfState.
func raiseSnapshotFile(dir string, index uint64) (confState []byte, err error) {
	names, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	if len(names) != 2 || filepath.Ext(names[0].Name()) != ".snap" {
		return nil, fmt.Errorf("%s does not have one snapshot and one database", dir)
	}
	old := filepath.Join(dir, names[0].Name())
	file, err := os.ReadFile(old)
	if err != nil {
		return nil, err
	}
	snapshot := bytesField(file, 2)                    // snappb.Snapshot.Data
	confState = bytesField(bytesField(snapshot, 2), 1) // raftpb.Snapshot.Metadata.ConfState
	if confState == nil {
		return nil, fmt.Errorf("%s names no voters", old)
	}
	metadata := appendBytes(nil, 1, confState)
	metadata = appendNumber(metadata, 2, index)
	metadata = appendNumber(metadata, 3, restoredTerm)
	snapshot = appendBytes(appendBytes(nil, 1, bytesField(snapshot, 1)), 2, metadata)
	file = appendBytes(fields(uint64(crc32.Checksum(snapshot, castagnoli()))), 2, snapshot)

	raised := filepath.Join(dir, fmt.Sprintf("%016x-%016x.snap", restoredTerm, index))
	return confState, errors.Join(os.WriteFile(raised, file, 0o600), os.Remove(old))
}

// restartLog replaces a segment with one of the same member that has only a snapshot at index.
func restartLog(segment string, index uint64, confState []byte) error {
	old, err := os.ReadFile(segment)
	if err != nil {
		return err
	}
	id, err := Identify(old)
	if err != nil {
		return err
	}
	const noVote = 0
	log, crc := Frame(crcRecord, nil, 0), uint32(0)
	for _, r := range []record{
		{kind: metadataRecord, data: fields(id.Member, id.Cluster)},
		{kind: snapshotRecord, data: fields(0, 0)},
		{kind: snapshotRecord, data: appendBytes(fields(index, restoredTerm), 3, confState)},
		{kind: stateRecord, data: fields(restoredTerm, noVote, index)},
	} {
		crc = crc32.Update(crc, castagnoli(), r.data)
		log = append(log, Frame(r.kind, r.data, crc)...)
	}
	return os.WriteFile(segment, log, 0o600)
}

// bytesField returns a length-delimited field of a protobuf message, or nil.
func bytesField(message []byte, number protowire.Number) []byte {
	for len(message) > 0 {
		found, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			return nil
		}
		if found == number && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(found):])
			return value
		}
		message = message[length:]
	}
	return nil
}

func appendBytes(message []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, number, protowire.BytesType), value)
}

func appendNumber(message []byte, number protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(message, number, protowire.VarintType), value)
}
