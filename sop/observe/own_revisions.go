package observe

import (
	"context"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The search for etcdrill's own revisions costs one request for each revision. It ends at these
// limits, where the few revisions of a lock no longer matter beside the writes of clients.
const (
	maxRevisionsSearched     = 1000
	maxClientRevisionsInARow = 100
)

// FindOwnRevisions records which of the newest revisions changed only etcdrill's lock or its probes,
// so that a restore does not count them as lost. What cannot be read in time counts as a client's write.
func (s *Observer) FindOwnRevisions(ctx context.Context, v view.View) view.View {
	newest := view.NewestReport(v)
	if !s.run.Restores || newest.Revision == 0 {
		return v
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	if c, err := s.MemberConn(ctx, newest.Endpoint); err == nil {
		v.OwnRevisions = OwnRevisions(ctx, c.KV(), newest.Revision)
	}
	return v
}

// OwnRevisions goes back from a revision, and compares the lock's keys with those one revision earlier.
func OwnRevisions(ctx context.Context, kv clientv3.KV, newest int64) (own []int64) {
	after, err := lockKeysAt(ctx, kv, newest)
	lastOwn := newest
	for revision := newest; err == nil && revision > max(1, newest-maxRevisionsSearched); revision-- {
		if lastOwn-revision > maxClientRevisionsInARow {
			break
		}
		var before string
		if before, err = lockKeysAt(ctx, kv, revision-1); err == nil && before != after {
			own, lastOwn = append(own, revision), revision
		}
		after = before
	}
	return own
}

// lockKeysAt lists the lock and the probes at a revision, each with its last change.
func lockKeysAt(ctx context.Context, kv clientv3.KV, revision int64) (string, error) {
	r, err := kv.Get(ctx, view.LockKey,
		clientv3.WithPrefix(), clientv3.WithRev(revision), clientv3.WithKeysOnly(), clientv3.WithSerializable())
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for _, key := range r.Kvs {
		fmt.Fprintf(&b, "%q %d\n", key.Key, key.ModRevision)
	}
	return b.String(), nil
}
