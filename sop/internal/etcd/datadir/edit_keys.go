package datadir

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// A KeyEdit sets or deletes one key of a snapshot.
type KeyEdit struct {
	Key    string `json:"key"`
	Value  string `json:"value,omitempty"`
	TTL    int64  `json:"ttl,omitempty"` // of a new lease, in seconds; zero for none
	Delete bool   `json:"delete,omitempty"`
}

// EditKeys changes a verified snapshot in place, and gives it a new checksum. All edits form one
// new revision, which depends only on the snapshot and the edits.
func EditKeys(snapshot string, edits []KeyEdit) error {
	return updateSnapshot(snapshot, func(tx *bbolt.Tx) error { return applyEdits(tx, edits) })
}

const alarmBucket = "alarm"

// ClearAlarms removes the alarms from a snapshot file. They name members of the old cluster, and would keep a
// restored one from accepting writes. etcd raises an alarm again if its cause remains.
func ClearAlarms(snapshot string) error {
	return updateSnapshot(snapshot, func(tx *bbolt.Tx) error {
		if err := tx.DeleteBucket([]byte(alarmBucket)); err != nil {
			return err
		}
		_, err := tx.CreateBucket([]byte(alarmBucket))
		return err
	})
}

// An EmptyCluster describes the database of a cluster without keys. etcdutl keeps both fields as
// it finds them, and without them etcd cannot tell the version of its storage.
type EmptyCluster struct {
	Storage string   `json:"storage_version,omitempty"` // empty before etcd 3.6
	Voters  []uint64 `json:"voters"`
}

// WriteEmptySnapshot replaces a file with the snapshot of an empty cluster.
func WriteEmptySnapshot(snapshot string, c EmptyCluster) error {
	if err := os.WriteFile(snapshot, nil, 0o600); err != nil {
		return err
	}
	buckets := strings.Fields("key meta lease alarm cluster members members_removed auth authUsers authRoles")
	return updateSnapshot(snapshot, func(tx *bbolt.Tx) error {
		for _, name := range buckets {
			if _, err := tx.CreateBucket([]byte(name)); err != nil {
				return err
			}
		}
		meta := tx.Bucket([]byte("meta"))
		confState, err := json.Marshal(map[string][]uint64{"voters": c.Voters})
		err = errors.Join(err, meta.Put([]byte("confState"), confState))
		if c.Storage != "" {
			err = errors.Join(err, meta.Put([]byte("storageVersion"), []byte(c.Storage)))
		}
		return err
	})
}

// updateSnapshot changes the database in a file, and appends its new checksum.
func updateSnapshot(snapshot string, update func(*bbolt.Tx) error) error {
	f, err := os.OpenFile(snapshot, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	db, err := bbolt.Open(snapshot, 0o600, &bbolt.Options{Timeout: time.Second, NoFreelistSync: true, NoSync: true})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	var size int64
	err = db.Update(update)
	if err == nil {
		err = db.View(func(tx *bbolt.Tx) error { size = tx.Size(); return nil })
	}
	if err = errors.Join(err, db.Close()); err != nil {
		return err
	}
	if err := f.Truncate(size); err != nil { // drops the old checksum, and pages that bbolt has reserved
		return err
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return err
	}
	if _, err := f.Write(sum.Sum(nil)); err != nil {
		return err
	}
	return f.Close()
}

func applyEdits(tx *bbolt.Tx, edits []KeyEdit) error {
	var keys []string
	for _, e := range edits {
		keys = append(keys, e.Key)
	}
	r, err := beginRevision(tx, keys)
	if err != nil {
		return err
	}
	for _, e := range edits {
		switch {
		case e.Delete:
			r.delete(e.Key)
		case e.TTL > 0:
			r.put(e.Key, []byte(e.Value), r.grant(e.Key, e.TTL))
		default:
			r.put(e.Key, []byte(e.Value), 0)
		}
	}
	return r.err
}

// A newRevision appends changes to a backend, as one transaction of etcd would.
type newRevision struct {
	tx        *bbolt.Tx
	main, sub int64
	live      map[string]*mvccpb.KeyValue // the keys that may be changed; nil if one does not exist
	err       error
}

func beginRevision(tx *bbolt.Tx, keys []string) (*newRevision, error) {
	r := &newRevision{tx: tx, main: 1, live: map[string]*mvccpb.KeyValue{}} // an empty cluster is at revision 1
	for _, key := range keys {
		r.live[key] = nil
	}
	if meta := tx.Bucket([]byte("meta")); meta != nil {
		if compacted := meta.Get([]byte("scheduledCompactRev")); len(compacted) >= 8 {
			r.main = int64(binary.BigEndian.Uint64(compacted))
		}
	}
	err := tx.Bucket([]byte("key")).ForEach(func(k, value []byte) error {
		r.main = max(r.main, int64(binary.BigEndian.Uint64(k)))
		kv := new(mvccpb.KeyValue)
		_ = proto.Unmarshal(value, kv) // a record without a key is not one of ours
		if _, wanted := r.live[string(kv.Key)]; wanted {
			if r.live[string(kv.Key)] = kv; len(k) > revisionBytes {
				r.live[string(kv.Key)] = nil
			}
		}
		return nil
	})
	r.main++
	return r, err
}

func (r *newRevision) put(key string, value []byte, lease int64) {
	kv := &mvccpb.KeyValue{Key: []byte(key), Value: value, Lease: lease, CreateRevision: r.main, ModRevision: r.main, Version: 1}
	if old := r.live[key]; old != nil {
		kv.CreateRevision, kv.Version = old.CreateRevision, old.Version+1
	}
	r.append(kv, "")
}

func (r *newRevision) delete(key string) {
	if r.live[key] != nil {
		r.append(&mvccpb.KeyValue{Key: []byte(key)}, "t") // a tombstone
	}
}

func (r *newRevision) append(kv *mvccpb.KeyValue, mark string) {
	k := slices.Concat(bigEndian(r.main), []byte("_"), bigEndian(r.sub), []byte(mark))
	value, err := proto.Marshal(kv)
	r.sub, r.err = r.sub+1, errors.Join(r.err, err, r.tx.Bucket([]byte("key")).Put(k, value))
}

// grant stores a lease whose ID is derived from a key and the revision. Its TTL starts when the
// cluster has a leader.
func (r *newRevision) grant(key string, ttl int64) (id int64) {
	sum := sha256.Sum256(append(bigEndian(r.main), key...))
	id = int64(binary.BigEndian.Uint64(sum[:])>>1 | 1)
	var lease []byte // leasepb.Lease, without a dependency on etcd's server
	for i, n := range []int64{id, ttl} {
		lease = protowire.AppendVarint(protowire.AppendTag(lease, protowire.Number(i+1), protowire.VarintType), uint64(n))
	}
	leases, err := r.tx.CreateBucketIfNotExists([]byte("lease"))
	if err == nil {
		err = leases.Put(bigEndian(id), lease)
	}
	r.err = errors.Join(r.err, err)
	return id
}

func bigEndian(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
