package datadir

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"io"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/boltfile"
)

// ErrCompacted means that a snapshot no longer has the keys of a revision.
var ErrCompacted = errors.New("that revision is compacted")

// A Digest stands for some keys, with their values, revisions and leases.
type Digest [sha256.Size]byte

// KeysDigest returns the digest of the keys that a snapshot had at a revision. It leaves out the history, so it is
// the same for all members of a cluster, whatever their versions and however far each has got with a compaction.
func KeysDigest(snapshot io.ReaderAt, size, revision int64) (all Digest, err error) {
	byKey := map[Digest]Digest{}
	err = boltfile.Walk(snapshot, size-sha256.Size, func(bucket, key, value []byte) error {
		isCompaction := string(bucket) == "meta" && string(key) == "scheduledCompactRev" && len(value) >= 8
		if isCompaction && int64(binary.BigEndian.Uint64(value)) > revision {
			return ErrCompacted
		}
		if string(bucket) != "key" || len(key) < revisionBytes || int64(binary.BigEndian.Uint64(key)) > revision {
			return nil
		}
		var write mvccpb.KeyValue
		if proto.Unmarshal(value, &write) != nil {
			write.Key = key // a damaged write makes the digest differ
		}
		if isDeletion := len(key) > revisionBytes; isDeletion {
			delete(byKey, sha256.Sum256(write.Key))
		} else {
			byKey[sha256.Sum256(write.Key)] = sha256.Sum256(value)
		}
		return nil
	})
	for _, one := range byKey {
		subtle.XORBytes(all[:], all[:], one[:])
	}
	return all, err
}
