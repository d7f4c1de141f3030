package snapshotfile_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
)

func TestVerifySnapshot(t *testing.T) {
	dir := t.TempDir()
	sound, err := fake.BackendBytes(filepath.Join(dir, "db"), 5, nil, 7)
	require.NoError(t, err)
	put := func(b []byte) string {
		path := filepath.Join(dir, "snapshot")
		require.NoError(t, os.WriteFile(path, b, 0o600))
		return path
	}
	saved, err := snapshotfile.VerifySnapshot(put(sound))
	require.NoError(t, err)
	require.Equal(t, 5, saved.Keys)
	require.Equal(t, int64(6), saved.Revision)
	require.Equal(t, int64(len(sound)), saved.Bytes)
	require.Equal(t, fmt.Sprintf("%x", sound[len(sound)-32:]), saved.SHA256)

	flipped := bytes.Clone(sound)
	flipped[len(flipped)/2] ^= 1
	trailer := bytes.Clone(sound)
	trailer[len(trailer)-1] ^= 1
	for name, bad := range map[string][]byte{
		"empty":             nil,
		"only a checksum":   sound[len(sound)-32:],
		"without checksum":  sound[:len(sound)-32],
		"cut off":           sound[:len(sound)/2],
		"cut off by a byte": sound[:len(sound)-1],
		"cut off by a page": append(bytes.Clone(sound[:len(sound)-32-4096]), sound[len(sound)-32:]...),
		"a byte flipped":    flipped,
		"another checksum":  trailer,
		"a byte more":       append(bytes.Clone(sound), 0),
	} {
		_, err := snapshotfile.VerifySnapshot(put(bad))
		require.ErrorIs(t, err, snapshotfile.ErrSnapshot, name)
	}
	// A matching checksum does not prove that the content is valid.
	for name, body := range map[string][]byte{"zeros": make([]byte, 8192), "text": bytes.Repeat([]byte("no backend at all. "), 2048)[:8192]} {
		_, err := snapshotfile.VerifySnapshot(put(fake.WithSum(body)))
		require.ErrorIs(t, err, snapshotfile.ErrSnapshot, name)
	}
	_, err = snapshotfile.VerifySnapshot(filepath.Join(dir, "nowhere"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

// Damage at the start of a large backend, here a duplicate revision key, is reported on every
// attempt.
func TestVerifySnapshotOfADamagedBackend(t *testing.T) {
	testenv.Slow(t)
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	require.NoError(t, err)
	rev := func(n int) []byte { return append(binary.BigEndian.AppendUint64(nil, uint64(n)), "_00000000"...) }
	require.NoError(t, db.Update(func(tx *bbolt.Tx) error {
		keys, err := tx.CreateBucket([]byte("key"))
		for i := range 50_000 {
			err = errors.Join(err, keys.Put(rev(i+1), bytes.Repeat([]byte("v"), 100)))
		}
		return err
	}))
	require.NoError(t, db.Close())
	body, err := os.ReadFile(path)
	require.NoError(t, err)
	twice := bytes.Replace(body, rev(5), rev(4), 1)
	require.NotEqual(t, body, twice)
	require.NoError(t, os.WriteFile(path, fake.WithSum(twice), 0o600))
	_, err = snapshotfile.VerifySnapshot(path)
	require.ErrorIs(t, err, snapshotfile.ErrSnapshot)
}
