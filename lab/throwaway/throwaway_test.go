package throwaway_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcdrill/etcdrill/lab/throwaway"
	"github.com/etcdrill/etcdrill/lab/workload/loopback"
)

func TestRestoredMemberIsLikeItsSource(t *testing.T) {
	ctx := t.Context()
	source, err := loopback.Start(ctx, t.TempDir(), loopback.Host(), "source", 1)
	require.NoError(t, err)
	defer source.Close()
	c, err := clientv3.New(clientv3.Config{Endpoints: source.Endpoints(), Logger: zap.NewNop()})
	require.NoError(t, err)
	defer c.Close()
	lease, err := c.Grant(ctx, 600)
	require.NoError(t, err)
	for i := range 20 {
		_, err := c.Put(ctx, fmt.Sprint("/key/", i%7), fmt.Sprint(i), clientv3.WithLease(lease.ID))
		require.NoError(t, err)
	}
	_, err = c.Compact(ctx, 12, clientv3.WithCompactPhysical())
	require.NoError(t, err)
	want, err := c.HashKV(ctx, source.Endpoint(0), 0)
	require.NoError(t, err)
	stream, err := c.Snapshot(ctx)
	require.NoError(t, err)
	content, err := io.ReadAll(stream)
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "s.db")
	require.NoError(t, os.WriteFile(file, content, 0o600))

	work := t.TempDir()
	t.Setenv("TMPDIR", work)
	abandoned := filepath.Join(work, "etcdrill-throwaway-1")
	require.NoError(t, os.Mkdir(abandoned, 0o700))
	require.NoError(t, os.Chtimes(abandoned, time.Time{}, time.Now().Add(-time.Hour)))
	revision, hash, err := throwaway.Restore(ctx, file)
	require.NoError(t, err)
	require.Equal(t, want.Header.Revision, revision)
	require.Equal(t, want.Hash, hash)

	content[len(content)/2] ^= 1
	require.NoError(t, os.WriteFile(file, content, 0o600))
	_, _, err = throwaway.Restore(ctx, file)
	require.ErrorContains(t, err, "sha256")
	left, err := os.ReadDir(work)
	require.NoError(t, err)
	require.Empty(t, left)
}
