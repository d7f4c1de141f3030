package sop

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/sop/internal/boltfile"
	"github.com/etcdrill/etcdrill/sop/internal/keyset"
)

// VerifySnapshot checks a snapshot file as etcd writes it: its SHA-256 trailer, and that
// the backend in it can be read from end to end. The revision is that of the newest key
// in it, and Keys counts the live keys, without etcdrill's own. A damaged file gives
// ErrSnapshot. ReadSnapshot also takes other forms of a backup.
func VerifySnapshot(path string) (Saved, error) { return verifySnapshot(path, false) }

// verifySnapshot is VerifySnapshot. If the checksum was not computed by etcd it proves
// nothing, and each revision is checked against its place in the backend.
func verifySnapshot(path string, ownChecksum bool) (Saved, error) {
	f, err := os.Open(path)
	if err != nil {
		return Saved{}, err
	}
	defer f.Close()
	sum := newTrailerCheck()
	if _, err := io.Copy(sum, f); err != nil {
		return Saved{}, err
	}
	saved, err := sum.result()
	if err == nil {
		saved.Path = path
		err = saved.readBackend(f, ownChecksum)
	}
	if err != nil {
		return Saved{}, err
	}
	return saved, nil
}

// readBackend checks the backend of a snapshot of s.Bytes bytes, and fills in what it has.
// It reads each page once. bbolt is not used, because it would map the whole file into memory.
func (s *Saved) readBackend(f io.ReaderAt, strict bool) error {
	live, hasKeys := keyset.New(), false
	defer live.Close()
	err := boltfile.Walk(f, s.Bytes-sha256.Size, func(bucket, key, value []byte) error {
		switch string(bucket) {
		case "":
			hasKeys = hasKeys || string(key) == "key"
		case "key":
			return s.readRevision(key, value, live, strict)
		case "members":
			s.readMember(value)
		case "auth":
			s.Auth = s.Auth || string(key) == "authEnabled" && slices.Equal(value, []byte{1})
		case "meta":
			switch {
			case string(key) == "storageVersion": // since 3.6
				s.Storage = string(value)
			case string(key) == "consistent_index" && len(value) == 8:
				s.Index = binary.BigEndian.Uint64(value)
			}
		}
		return nil
	})
	if err == nil && !hasKeys {
		err = errors.New("it has no key bucket, so it is not an etcd database")
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	slices.Sort(s.Members)
	slices.Sort(s.PeerURLs)
	s.Keys, err = live.Len()
	return err
}

// readRevision is called for all revisions, oldest first. It finds the newest one, the live
// keys and Patroni's leaders.
func (s *Saved) readRevision(k, value []byte, live *keyset.Set, strict bool) error {
	const revisionBytes = 17 // a revision that deletes its key has one more
	if len(k) < 8 {
		return fmt.Errorf("a key of %d bytes is not a valid revision", len(k))
	}
	revision, deleted := int64(binary.BigEndian.Uint64(k)), len(k) > revisionBytes
	s.Revision = max(s.Revision, revision)
	var kv mvccpb.KeyValue
	err := proto.Unmarshal(value, &kv)
	switch {
	case strict && (err != nil || len(kv.Key) == 0 || !deleted && kv.ModRevision != revision):
		return fmt.Errorf("revision %d is damaged", revision)
	case err != nil: // etcd vouches for it, so it is the revision of some key
		live.Put(k)
		return nil
	case deleted:
		live.Delete(kv.Key)
	case !bytes.HasPrefix(kv.Key, []byte(LockKey)): // probes have the same prefix
		live.Put(kv.Key)
	}
	s.keepLeader(&kv, deleted)
	return nil
}

// readMember adds an entry of the member list. The cluster's ID is not in a snapshot.
func (s *Saved) readMember(value []byte) {
	var m struct {
		ID       uint64   `json:"id"`
		PeerURLs []string `json:"peerURLs"`
	}
	if json.Unmarshal(value, &m) == nil { // an entry that cannot be parsed is ignored
		s.Members, s.PeerURLs = append(s.Members, m.ID), append(s.PeerURLs, m.PeerURLs...)
	}
}

// keepLeader keeps what a revision says if its key names a leader.
func (s *Saved) keepLeader(kv *mvccpb.KeyValue, deleted bool) {
	const longest = 256 // the names of Patroni's instances are short
	if !bytes.HasSuffix(kv.Key, []byte("/leader")) {
		return
	}
	if deleted || len(kv.Value) == 0 || len(kv.Value) > longest {
		delete(s.Leaders, string(kv.Key))
		return
	}
	if s.Leaders == nil {
		s.Leaders = map[string]string{}
	}
	s.Leaders[string(kv.Key)] = string(kv.Value)
}

// SnapshotAdmits returns an error if a user could not log in, or would lack the root role,
// in a cluster that is restored from a snapshot. It returns nil if authentication is off
// in the snapshot.
func SnapshotAdmits(path, user, password string) error {
	plain, _, remove, err := plainSnapshot(context.Background(), path)
	if err != nil {
		return err
	}
	defer remove()
	db, err := bbolt.Open(plain, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	defer db.Close()
	return db.View(func(tx *bbolt.Tx) error {
		auth, users := tx.Bucket([]byte("auth")), tx.Bucket([]byte("authUsers"))
		switch {
		case auth == nil || !slices.Equal(auth.Get([]byte("authEnabled")), []byte{1}):
			return nil
		case user == "":
			return errors.New("authentication is enabled in the snapshot, and no user is given")
		case users == nil || users.Get([]byte(user)) == nil:
			return fmt.Errorf("authentication is enabled in the snapshot, and it has no user %s", user)
		}
		var u authpb.User
		if err := proto.Unmarshal(users.Get([]byte(user)), &u); err != nil {
			return fmt.Errorf("user %s in the snapshot: %w", user, err)
		}
		if bcrypt.CompareHashAndPassword(u.Password, []byte(password)) != nil {
			return fmt.Errorf("authentication is enabled in the snapshot, and %s has a different password there", user)
		}
		if !slices.Contains(u.Roles, "root") {
			return fmt.Errorf("authentication is enabled in the snapshot, and %s does not have the root role there", user)
		}
		return nil
	})
}

// recordedBeside reads the JSON record next to a snapshot. On error it returns the zero Saved.
func recordedBeside(snapshot string) (saved Saved, err error) {
	b, err := os.ReadFile(snapshot + ".json")
	if err == nil {
		err = json.Unmarshal(b, &saved)
	}
	if err != nil {
		return Saved{}, err
	}
	return saved, nil
}

// ReadSnapshot verifies a backup and adds what is recorded beside it. Without a record it
// is not known where and when it was taken. The backup is a snapshot or a copy of
// member/snap/db, and may be compressed with gzip; see Saved.Compressed and
// Saved.NoChecksum. Those forms need room for a temporary copy in os.TempDir.
func ReadSnapshot(path string) (Saved, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return Saved{}, err
	}
	plain, form, remove, err := plainSnapshot(context.Background(), path)
	if err != nil {
		return Saved{}, err
	}
	defer remove()
	saved, err := verifySnapshot(plain, form.noChecksum)
	if err != nil {
		return Saved{}, err
	}
	saved.Path, saved.Compressed, saved.NoChecksum = path, form.compressed, form.noChecksum
	if saved.Revision == 0 {
		return Saved{}, fmt.Errorf("%w: it contains no keys", ErrSnapshot)
	}
	beside, err := recordedBeside(path)
	if errors.Is(err, fs.ErrNotExist) && saved.Compressed { // gzip renames the snapshot, but not its record
		if original, _ := recordedBeside(strings.TrimSuffix(path, ".gz")); original.SHA256 == saved.SHA256 {
			beside, err = original, nil
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return saved, nil
	case err != nil:
		return Saved{}, fmt.Errorf("%w: its record %s.json cannot be read: %w", ErrSnapshot, path, err)
	case beside.SHA256 != saved.SHA256:
		return Saved{}, fmt.Errorf("%w: its sha256 is %s, but %s.json records %s", ErrSnapshot, saved.SHA256, path, beside.SHA256)
	}
	saved.Taken, saved.From, saved.ClusterID, saved.Version, saved.Survivor = beside.Taken, beside.From, beside.ClusterID, beside.Version, beside.Survivor
	saved.Behind = beside.Behind
	if beside.Survivor { // the snapshot file has only one member
		saved.PeerURLs = beside.PeerURLs
	}
	if len(beside.Members) > 0 {
		saved.Members = beside.Members
	}
	return saved, nil
}
