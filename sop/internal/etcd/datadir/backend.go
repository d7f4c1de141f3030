package datadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"regexp"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/boltfile"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/keyset"
)

// A Backend describes the content of a member's database.
type Backend struct {
	Revision  int64               // of the newest key or restore; zero if it has none
	Compacted int64               // revision of the last compaction
	Index     uint64              // of the last applied raft entry
	Keys      int                 // live keys
	Members   []uint64            // sorted IDs
	PeerURLs  []string            // sorted
	Voters    []string            // the first peer URL of each
	URLsOf    map[uint64][]string // the peer URLs, by member ID
	Storage   string              // storage version; empty before 3.6
	HasAlarms bool
	Auth      Auth
	Leaders   map[string]string // values of leader keys, such as Patroni's
	Patroni   map[string]string // values of the keys that describe Patroni's scopes and instances

	sums   map[[2]uint64]uint32 // of each revision; only from FetchBackend
	writes []write              // to the keys that are counted; only from FetchBackend
	bumped int64                // the newest revision that a restore has stored
}

// ReadBackend checks the database in the first size bytes of f, and reads each page once. Keys
// with the prefix uncounted are not counted. If strict is set, each revision is checked against
// its place in the database. Damage gives ErrSnapshot.
func ReadBackend(f io.ReaderAt, size int64, uncounted string, strict bool) (Backend, error) {
	return Backend{}.read(f, size, uncounted, strict)
}

// Contradicts reports whether two fetched databases have different content for one revision.
func (b Backend) Contradicts(o Backend) bool {
	for revision, sum := range b.sums {
		if other, has := o.sums[revision]; has && other != sum {
			return true
		}
	}
	return false
}

func (b Backend) read(f io.ReaderAt, size int64, uncounted string, strict bool) (Backend, error) {
	live, hasKeys := keyset.New(), false
	defer live.Close()
	var members storedMembers
	err := boltfile.Walk(f, size, func(bucket, key, value []byte) error {
		switch string(bucket) {
		case "":
			hasKeys = hasKeys || string(key) == "key"
		case "key":
			return b.readRevision(key, value, live, []byte(uncounted), strict)
		case alarmBucket:
			b.HasAlarms = true
		case "members":
			members.readEntry(value)
		case authBucket, usersBucket, rolesBucket:
			b.Auth.readEntry(bucket, key, value)
		case "meta":
			switch {
			case string(key) == "storageVersion": // since 3.6
				b.Storage = string(value)
			case string(key) == "confState": // since 3.5
				members.readConfState(value)
			case string(key) == "scheduledCompactRev" && len(value) >= 8:
				b.Compacted = int64(binary.BigEndian.Uint64(value))
			case string(key) == "consistent_index" && len(value) == 8:
				b.Index = binary.BigEndian.Uint64(value)
			}
		}
		return nil
	})
	if err == nil && !hasKeys {
		err = ErrNoKeyBucket
	}
	if err == nil && strict && b.bumped > b.Compacted { // a restore marks its revision as compacted
		err = errRevision(b.bumped)
	}
	if err != nil {
		return Backend{}, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	b.setMembers(members)
	b.Keys, err = live.Len()
	return b, err
}

// revisionBytes is the length of a key in the key bucket. One that deletes has one more.
const revisionBytes = 17

func errRevision(revision int64) error { return fmt.Errorf("revision %d is damaged", revision) }

// isBump reports whether a record has the form that etcdutl snapshot restore --bump-revision
// stores. It belongs to no key, and the newest one survives every compaction.
func isBump(k, value []byte) bool {
	return len(value) == 0 && len(k) == revisionBytes && binary.BigEndian.Uint64(k[9:]) == 0
}

// readRevision is called for all revisions, oldest first. It finds the newest one, the live
// keys and Patroni's leaders.
func (b *Backend) readRevision(k, value []byte, live *keyset.Set, uncounted []byte, strict bool) error {
	if len(k) < 8 {
		return fmt.Errorf("a key of %d bytes is not a valid revision", len(k))
	}
	revision, deleted := int64(binary.BigEndian.Uint64(k)), len(k) > revisionBytes
	b.Revision = max(b.Revision, revision)
	if b.sums != nil && len(k) >= revisionBytes {
		b.sums[[2]uint64{uint64(revision), binary.BigEndian.Uint64(k[9:])}] = crc32.ChecksumIEEE(value)
	}
	if isBump(k, value) {
		b.bumped = revision
		return nil
	}
	var kv mvccpb.KeyValue
	err := proto.Unmarshal(value, &kv)
	switch {
	case strict && (err != nil || len(kv.Key) == 0 || !deleted && kv.ModRevision != revision):
		return errRevision(revision)
	case err != nil: // etcd vouches for it, so it is the revision of some key
		live.Put(k)
		return nil
	case deleted:
		live.Delete(kv.Key)
	case !bytes.HasPrefix(kv.Key, uncounted):
		live.Put(kv.Key)
	}
	if b.sums != nil && !bytes.HasPrefix(kv.Key, uncounted) {
		b.writes = append(b.writes, writeOf(revision, &kv, deleted))
	}
	b.keepLeader(&kv, deleted)
	b.keepPatroniKey(&kv, deleted)
	return nil
}

// keepLeader keeps what a revision says if its key names a leader.
func (b *Backend) keepLeader(kv *mvccpb.KeyValue, deleted bool) {
	const longest = 256 // the names of Patroni's instances are short
	if !bytes.HasSuffix(kv.Key, []byte("/leader")) {
		return
	}
	if deleted || len(kv.Value) == 0 || len(kv.Value) > longest {
		delete(b.Leaders, string(kv.Key))
		return
	}
	if b.Leaders == nil {
		b.Leaders = map[string]string{}
	}
	b.Leaders[string(kv.Key)] = string(kv.Value)
}

var patroniKey = regexp.MustCompile(`/(config|initialize|failsafe|history|members/[^/]+)$`)

// keepPatroniKey keeps what a revision says if its key may be one that a recovery of Patroni needs.
func (b *Backend) keepPatroniKey(kv *mvccpb.KeyValue, deleted bool) {
	const longest = 1 << 20
	switch {
	case !patroniKey.Match(kv.Key):
	case deleted || len(kv.Value) > longest || !utf8.Valid(kv.Value):
		delete(b.Patroni, string(kv.Key))
	case b.Patroni == nil:
		b.Patroni = map[string]string{string(kv.Key): string(kv.Value)}
	default:
		b.Patroni[string(kv.Key)] = string(kv.Value)
	}
}

// ErrNoKeyBucket is also the error for the file that etcd leaves if its first start fails.
var ErrNoKeyBucket = errors.New("it has no key bucket, so it is not an etcd database")
