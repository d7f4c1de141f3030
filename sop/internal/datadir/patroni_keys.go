package datadir

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// A PatroniState is the state of a PostgreSQL cluster at the time of a restore. It replaces the
// state that Patroni's keys in the snapshot describe.
type PatroniState struct {
	Prefix string `json:"prefix"` // of its keys, with a final slash
	// Leader is the instance that gets the leader key. If it is empty, the key is deleted, and
	// Patroni holds a leader race.
	Leader   string `json:"leader,omitempty"`
	SystemID string `json:"system_id,omitempty"` // PostgreSQL's system identifier; empty if unknown
	Paused   *bool  `json:"paused,omitempty"`    // nil if unknown
}

// Equal reports whether two states result in the same keys.
func (s PatroniState) Equal(o PatroniState) bool {
	samePause := s.Paused == o.Paused || s.Paused != nil && o.Paused != nil && *s.Paused == *o.Paused
	return s.Prefix == o.Prefix && s.Leader == o.Leader && s.SystemID == o.SystemID && samePause
}

// LeaderKey returns the key that names the leader.
func (s PatroniState) LeaderKey() string { return s.Prefix + "leader" }

// DeletedKeys returns the keys that are deleted if the snapshot has them.
//
// In a leader race, a replica asks only the instances that "sync" names, so an old one hides
// the primary. An old "failover" starts a switchover. An old "failsafe" excludes newer instances
// from a race; a leader updates that key by itself, and needs it to stay in failsafe mode.
func (s PatroniState) DeletedKeys() []string {
	keys := []string{s.Prefix + "sync", s.Prefix + "failover"}
	if s.Leader == "" {
		return append([]string{s.LeaderKey(), s.Prefix + "failsafe"}, keys...)
	}
	return keys
}

// SystemIDKey returns the key with the system identifier. Patroni exits if it is not that of its data.
func (s PatroniState) SystemIDKey() string { return s.Prefix + "initialize" }

// ConfigKey returns the key with the dynamic configuration, of which only "pause" is changed.
func (s PatroniState) ConfigKey() string { return s.Prefix + "config" }

// defaultTTL is Patroni's default for the TTL of the leader key, in seconds.
const defaultTTL = 30

// WritePatroniStates changes a verified snapshot in place, and gives it a new checksum. All
// changes form one new revision, which depends only on the snapshot and the states.
func WritePatroniStates(snapshot string, states []PatroniState) error {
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
	err = db.Update(func(tx *bbolt.Tx) error { return writeStates(tx, states) })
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

func writeStates(tx *bbolt.Tx, states []PatroniState) error {
	var keys []string
	for _, s := range states {
		keys = append(append(keys, s.DeletedKeys()...), s.LeaderKey(), s.SystemIDKey(), s.ConfigKey())
	}
	r, err := beginRevision(tx, keys)
	if err != nil {
		return err
	}
	for _, s := range states {
		for _, key := range s.DeletedKeys() {
			r.delete(key)
		}
		if id := r.live[s.SystemIDKey()]; id != nil && s.SystemID != "" && string(id.Value) != s.SystemID {
			r.put(s.SystemIDKey(), []byte(s.SystemID), 0)
		}
		var config map[string]json.RawMessage
		_ = json.Unmarshal(r.live[s.ConfigKey()].GetValue(), &config) // the leader replaces an invalid one
		if changed := withPause(config, s.Paused); changed != nil {
			r.put(s.ConfigKey(), changed, 0)
		}
		if s.Leader != "" && string(r.live[s.LeaderKey()].GetValue()) != s.Leader {
			var ttl int64
			_ = json.Unmarshal(config["ttl"], &ttl) // it is optional
			// The old lease belongs to the old leader, which would keep the key alive.
			r.put(s.LeaderKey(), []byte(s.Leader), r.grant(s.LeaderKey(), max(ttl, defaultTTL)))
		}
	}
	return r.err
}

// withPause returns a dynamic configuration with another value of "pause", or nil if it needs no change.
func withPause(config map[string]json.RawMessage, paused *bool) []byte {
	if len(config) == 0 || paused == nil || *paused == (string(config["pause"]) == "true") {
		return nil
	}
	config = maps.Clone(config)
	if delete(config, "pause"); *paused {
		config["pause"] = json.RawMessage("true")
	}
	changed, _ := json.Marshal(config) // its values were parsed from JSON
	return changed
}

// A newRevision appends changes to a backend, as one transaction of etcd would.
type newRevision struct {
	tx        *bbolt.Tx
	main, sub int64
	live      map[string]*mvccpb.KeyValue // the keys that may be changed; nil if one does not exist
	err       error
}

func beginRevision(tx *bbolt.Tx, keys []string) (*newRevision, error) {
	r := &newRevision{tx: tx, live: map[string]*mvccpb.KeyValue{}}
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
