//go:build linux && !race

package engine_test

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// largeSnapshot writes a snapshot with keys of 8 KiB each, and returns its size.
func largeSnapshot(t *testing.T, path string, keys int) int64 {
	db, err := bbolt.Open(path+".db", 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true, InitialMmapSize: 1 << 28})
	require.NoError(t, err)
	defer db.Close()
	require.NoError(t, db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte("key"))
		require.NoError(t, err)
		for i := range keys {
			value, err := proto.Marshal(&mvccpb.KeyValue{Key: fmt.Append(nil, i), ModRevision: int64(i + 2), Value: make([]byte, 8<<10)})
			require.NoError(t, err)
			require.NoError(t, bucket.Put(append(binary.BigEndian.AppendUint64(nil, uint64(i+2)), "_00000000"...), value))
		}
		return nil
	}))
	f, err := os.Create(path)
	require.NoError(t, err)
	defer f.Close()
	var size int64
	sum := sha256.New()
	require.NoError(t, db.View(func(tx *bbolt.Tx) error {
		size, err = tx.WriteTo(io.MultiWriter(f, sum))
		return err
	}))
	_, err = f.Write(sum.Sum(nil))
	require.NoError(t, err)
	return size + sha256.Size
}

// procNumber reads a number of this process from /proc.
func procNumber(t *testing.T, file, label string) (n int64) {
	text, err := os.ReadFile("/proc/self/" + file)
	if err != nil {
		t.Skip("NOT TESTED:", err)
	}
	_, rest, _ := strings.Cut(string(text), label)
	_, err = fmt.Sscan(rest, &n)
	require.NoError(t, err)
	return n
}

// It is not parallel, because it measures the whole process.
func TestSnapshotsTakeConstantMemoryAndFewPasses(t *testing.T) {
	testenv.Slow(t)
	const keys = 8000
	dir := t.TempDir()
	source := filepath.Join(dir, "source")
	size := largeSnapshot(t, source, keys)
	defer debug.SetGCPercent(debug.SetGCPercent(10))
	for _, c := range []struct {
		name   string
		passes float64
		read   func() (view.Saved, error)
	}{
		{"restore reads the checksum and the tree", 2, func() (view.Saved, error) { return snapshotfile.ReadSnapshot(source) }},
		{"a download reads its source and the tree", 2, func() (view.Saved, error) {
			d, err := perform.StartDownload(t.Context(), filepath.Join(dir, "saved"), size, func(_ context.Context, w io.Writer) error {
				f, err := os.Open(source)
				if err == nil {
					defer f.Close()
					_, err = io.Copy(w, f)
				}
				return err
			})
			if err != nil {
				return view.Saved{}, err
			}
			defer d.Discard()
			return d.Wait(t.Context())
		}},
	} {
		debug.FreeOSMemory()
		if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil { // resets VmHWM
			t.Skip("NOT TESTED:", err)
		}
		peak, read := procNumber(t, "status", "VmHWM:"), procNumber(t, "io", "rchar:")
		saved, err := c.read()
		require.NoError(t, err, c.name)
		require.Equal(t, keys, saved.Keys, c.name)
		require.Equal(t, size, saved.Bytes, c.name)
		require.Less(t, (procNumber(t, "status", "VmHWM:")-peak)<<10, size/2, "%s: growth of the peak memory", c.name)
		require.InDelta(t, c.passes, float64(procNumber(t, "io", "rchar:")-read)/float64(size), 0.1, "%s: passes over the file", c.name)
	}
}
