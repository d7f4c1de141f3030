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
