package observe_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A lockHistory answers reads of the lock. It has a letter for each revision from 2 on: L writes the lock,
// U deletes it, and c is a client's write.
type lockHistory struct {
	clientv3.KV
	revisions string
	compacted int64
}

func (h lockHistory) Get(_ context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	at := clientv3.OpGet(key, options...).Rev()
	if at < h.compacted {
		return nil, rpctypes.ErrCompacted
	}
	r := &clientv3.GetResponse{}
	for i, change := range h.revisions[:at-1] {
		switch change {
		case 'L':
			r.Kvs = []*mvccpb.KeyValue{{Key: []byte(view.LockKey), ModRevision: int64(i + 2)}}
		case 'U':
			r.Kvs = nil
		}
	}
	return r, nil
}

func TestOwnRevisions(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		history lockHistory
		want    []int64
	}{
		{lockHistory{revisions: "ccc"}, nil},
		{lockHistory{revisions: "ccL"}, []int64{4}},
		{lockHistory{revisions: "LLcUcL"}, []int64{7, 5, 3, 2}},
		{lockHistory{revisions: "LLcUcL", compacted: 4}, []int64{7, 5}},
	} {
		newest := int64(len(tc.history.revisions)) + 1
		require.Equal(t, tc.want, observe.OwnRevisions(t.Context(), tc.history, newest), tc.history.revisions)
	}
}
