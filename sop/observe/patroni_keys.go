package observe

import (
	"context"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CheckOnlyPatroni notes in the View of a cluster without a quorum whether all its keys are those of
// the PostgreSQL clusters that were found. It asks a member, or else reads the newest snapshot.
func (s *Observer) CheckOnlyPatroni(ctx context.Context, v view.View) view.View {
	if v.Linear || len(v.Wanted.Postgres) == 0 {
		return v
	}
	scopes := map[string]bool{}
	for _, pg := range v.Wanted.Postgres {
		if scope, _ := v.PatroniInstanceOn(pg.Host); scope != "" {
			scopes[scope] = true
		}
	}
	expected := func(key string) bool {
		isOwn := strings.HasPrefix(key, view.LockKey) || strings.HasPrefix(key, view.PauseKeys) ||
			strings.HasPrefix(key, view.RunbookKeys)
		return isOwn || scopes[view.ScopeOfPatroniKey(key)]
	}
	if only, known := s.memberHasOnly(ctx, v, expected); known {
		if only {
			v.Admin.OnlyPatroniEvidence = "a remaining member"
		}
		return v
	}
	const largest = 1 << 30 // status has to stay quick
	if saved := v.Admin.Snapshot; saved != nil && saved.ClusterID == v.OwnClusterID() && saved.Bytes <= largest {
		if only, err := datadir.HasOnlyKeys(saved.Path, expected); only && err == nil {
			v.Admin.OnlyPatroniEvidence = "the last snapshot"
		}
	}
	return v
}

// memberHasOnly reports whether a member of this cluster has only expected keys. It needs no quorum.
func (s *Observer) memberHasOnly(ctx context.Context, v view.View, expected func(key string) bool) (only, known bool) {
	i := slices.IndexFunc(v.Looks, func(l view.Look) bool { return v.IsOwnAnswer(l) && !l.Learner })
	if i < 0 {
		return false, false
	}
	ctx, cancel := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer cancel()
	c, err := s.MemberConn(ctx, v.Looks[i].Endpoint)
	if err != nil {
		return false, false
	}
	page, err := c.KV().Get(ctx, "", clientv3.WithFromKey(), clientv3.WithKeysOnly(), clientv3.WithSerializable(), clientv3.WithLimit(50_000))
	if err != nil {
		return false, false
	}
	for _, kv := range page.Kvs {
		if !expected(string(kv.Key)) {
			return false, true
		}
	}
	return !page.More, true
}
