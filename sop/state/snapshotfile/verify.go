package snapshotfile

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// VerifySnapshot checks a snapshot file as etcd writes it: its SHA-256 trailer, and that
// the backend in it can be read from end to end. The revision is that of the newest key
// in it, and Keys counts the live keys, without etcdrill's own. A damaged file gives
// ErrSnapshot. ReadSnapshot also takes other forms of a backup.
func VerifySnapshot(path string) (view.Saved, error) { return verifySnapshotFile(path, false) }

// verifySnapshotFile is VerifySnapshot. If the checksum was not computed by etcd it proves
// nothing, and each revision is checked against its place in the backend.
func verifySnapshotFile(path string, ownChecksum bool) (view.Saved, error) {
	f, err := os.Open(path)
	if err != nil {
		return view.Saved{}, err
	}
	defer f.Close()
	sum := datadir.NewTrailerCheck()
	if _, err := io.Copy(sum, f); err != nil {
		return view.Saved{}, err
	}
	saved, err := DescribeSnapshot(f, sum, ownChecksum)
	if err == nil {
		saved.Path = path
	}
	return saved, err
}

// DescribeSnapshot describes a snapshot file, all of which was written to sum.
func DescribeSnapshot(f io.ReaderAt, sum *datadir.TrailerCheck, strict bool) (view.Saved, error) {
	sums, err := sum.Result()
	if err != nil {
		return view.Saved{}, err
	}
	b, err := datadir.ReadBackend(f, sums.Bytes-sha256.Size, view.LockKey, strict) // probes have the lock's prefix
	if err != nil {
		return view.Saved{}, err
	}
	saved := view.Saved{Bytes: sums.Bytes, SHA256: sums.Backend, FileSHA: sums.File, Revision: b.Revision, Index: b.Index, Keys: b.Keys,
		Compacted: b.Compacted, Members: b.Members, PeerURLs: b.PeerURLs, Storage: b.Storage, Auth: b.Auth.On, Leaders: b.Leaders,
		HasAlarms: b.HasAlarms}
	return view.WithSnapshotAuth(view.WithPatroniKeys(saved, b.Patroni), b.Auth), nil
}

// WriteRecord stores what is known of a snapshot in a file.
func WriteRecord(path string, saved view.Saved) error {
	b, err := json.MarshalIndent(saved, "", "  ")
	if err == nil {
		err = atomicfile.Write(path, append(b, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("record the snapshot: %w", err)
	}
	return nil
}

// ReadRecord reads the JSON record next to a snapshot. On error it returns the zero Saved.
func ReadRecord(snapshot string) (saved view.Saved, err error) {
	b, err := os.ReadFile(snapshot + ".json")
	if err == nil {
		err = json.Unmarshal(b, &saved)
	}
	if err != nil {
		return view.Saved{}, err
	}
	return saved, nil
}

// ReadSnapshot verifies a backup and adds what is recorded beside it. Without a record it
// is not known where and when it was taken. The backup is a snapshot or a copy of
// member/snap/db, and may be compressed with gzip; see Saved.Compressed and
// Saved.NoChecksum. Those forms need room for a temporary copy in os.TempDir.
func ReadSnapshot(path string) (view.Saved, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return view.Saved{}, err
	}
	plain, form, remove, err := plainSnapshot(context.Background(), path)
	if err != nil {
		return view.Saved{}, err
	}
	defer remove()
	saved, err := verifySnapshotFile(plain, form.noChecksum)
	if err != nil {
		return view.Saved{}, err
	}
	saved.Path, saved.Compressed, saved.NoChecksum = path, form.compressed, form.noChecksum
	if err := CheckRestorable(saved); err != nil {
		return view.Saved{}, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	beside, err := ReadRecord(path)
	if errors.Is(err, fs.ErrNotExist) && saved.Compressed { // gzip renames the snapshot, but not its record
		if original, _ := ReadRecord(strings.TrimSuffix(path, ".gz")); original.SHA256 == saved.SHA256 {
			beside, err = original, nil
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return saved, nil
	case err != nil:
		return view.Saved{}, fmt.Errorf("%w: its record %s.json cannot be read: %w", ErrSnapshot, path, err)
	case beside.SHA256 != saved.SHA256:
		return view.Saved{}, fmt.Errorf("%w: its sha256 is %s, but %s.json records %s", ErrSnapshot, saved.SHA256, path, beside.SHA256)
	}
	saved.Taken, saved.From, saved.ClusterID, saved.Version, saved.Survivor = beside.Taken, beside.From, beside.ClusterID, beside.Version, beside.Survivor
	saved.Behind = beside.Behind
	saved.SourceHash, saved.Comparison = beside.SourceHash, beside.Comparison
	if beside.Survivor { // the snapshot file has only one member
		saved.PeerURLs = beside.PeerURLs
	}
	if len(beside.Members) > 0 {
		saved.Members = beside.Members
	}
	return saved, nil
}

// CheckRestorable says why restore rejects a snapshot although it is intact. It returns nil if there
// is no such reason.
func CheckRestorable(saved view.Saved) error {
	if saved.Revision == 0 {
		return errors.New("it contains no keys: none was ever written with the v3 API, and a snapshot has no keys of the v2 API")
	}
	return nil
}

// PartSuffix ends the name of a snapshot file until its download is complete.
const PartSuffix = ".part"

// ErrSnapshot means that a file is not a valid snapshot.
var ErrSnapshot = datadir.ErrSnapshot
