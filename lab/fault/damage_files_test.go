package fault

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
)

func TestEndOfLastEntry(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "wal")
	log, err := wal.Create(nil, dir, []byte("metadata"))
	require.NoError(t, err)
	defer log.Close()
	read := func() []byte {
		content, err := os.ReadFile(filepath.Join(dir, "0000000000000000-0000000000000000.wal"))
		require.NoError(t, err)
		return content
	}
	require.Zero(t, endOfLastEntry(read()))
	for i, data := range []string{"the first", "with other padding"} {
		index := uint64(i + 1)
		require.NoError(t, log.Save(&raftpb.HardState{Commit: &index}, []*raftpb.Entry{{Index: &index, Data: []byte(data)}}))
		content := read()
		end := endOfLastEntry(content)
		require.Equal(t, data, string(content[end-len(data):end]))
	}
}
