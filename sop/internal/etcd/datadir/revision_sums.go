package datadir

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/boltfile"
)

// RevisionSums returns a checksum of the writes that a verified snapshot has at each of some revisions.
func RevisionSums(snapshot io.ReaderAt, size int64, revisions ...int64) (map[int64]uint32, error) {
	sums := map[int64]uint32{}
	err := boltfile.Walk(snapshot, size-sha256.Size, func(bucket, key, value []byte) error {
		if string(bucket) != "key" || len(key) < revisionBytes {
			return nil
		}
		if revision := int64(binary.BigEndian.Uint64(key)); slices.Contains(revisions, revision) {
			sums[revision] = crc32.Update(sums[revision], crc32.IEEETable, slices.Concat(key, value))
		}
		return nil
	})
	return sums, err
}

// comparedWrites limits the memory of SharesOldWrites.
const comparedWrites = 1000

// SharesOldWrites reports whether an earlier snapshot, whose revision is given, has the oldest writes of a later one.
// A write that has outlasted the later one's compactions has also outlasted those before.
func SharesOldWrites(later io.ReaderAt, laterSize int64, earlier io.ReaderAt, earlierSize, revision int64) (bool, error) {
	unmatched := map[string]uint32{}
	err := walkPuts(later, laterSize, func(key, value []byte) {
		if int64(binary.BigEndian.Uint64(key)) <= revision && len(unmatched) < comparedWrites {
			unmatched[string(key)] = crc32.ChecksumIEEE(value)
		}
	})
	if err != nil {
		return false, err
	}
	err = walkPuts(earlier, earlierSize, func(key, value []byte) {
		if sum, isOld := unmatched[string(key)]; isOld && sum == crc32.ChecksumIEEE(value) {
			delete(unmatched, string(key))
		}
	})
	return len(unmatched) == 0, err
}

// walkPuts leaves out deletions, which not every release compacts alike.
func walkPuts(snapshot io.ReaderAt, size int64, visit func(key, value []byte)) error {
	return boltfile.Walk(snapshot, size-sha256.Size, func(bucket, key, value []byte) error {
		if string(bucket) == "key" && len(key) == revisionBytes {
			visit(key, value)
		}
		return nil
	})
}
