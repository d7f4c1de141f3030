package observe

import (
	"context"
	"path"
	"slices"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// patroniKeyNames are the keys that Patroni has below a cluster's prefix, other than those in a directory.
var patroniKeyNames = []string{"config", "failover", "failsafe", "history", "initialize", "leader", "status", "sync"}

// ScopeOfPatroniKey returns the scope that a key belongs to, or "" if Patroni has no key of that
// name. The scope follows Patroni's namespace, which can be anything. With Citus, the number of a
// group follows the scope.
func ScopeOfPatroniKey(key string) string {
	of := path.Dir(key)
	switch {
	case path.Base(of) == "members", path.Base(of) == "optime" && path.Base(key) == "leader":
		of = path.Dir(of)
	case !slices.Contains(patroniKeyNames, path.Base(key)):
		return ""
	}
	if _, err := strconv.Atoi(path.Base(of)); err == nil {
		of = path.Dir(of)
	}
	return path.Base(of)
}

// CheckOnlyPatroni notes in the View of a cluster without a quorum whether all its keys are those of
// the PostgreSQL clusters that were found. It asks a member, or else reads the newest snapshot.
func (s *Site) CheckOnlyPatroni(ctx context.Context, v view.View) view.View {
	if v.Linear || len(v.Wanted.Postgres) == 0 {
		return v
	}
	scopes := map[string]bool{}
	for _, pg := range v.Wanted.Postgres {
		if scope, _ := view.PatroniInstanceOn(v, pg.Host); scope != "" {
			scopes[scope] = true
		}
	}
	expected := func(key string) bool {
		return scopes[ScopeOfPatroniKey(key)] || strings.HasPrefix(key, LockKey) || strings.HasPrefix(key, view.PauseKeys)
	}
	if only, known := s.memberHasOnly(ctx, v, expected); known {
		if only {
			view.SetOnlyPatroniEvidence(&v.Admin, "a remaining member")
		}
		return v
	}
	const largest = 1 << 30 // status has to stay quick
	if saved := v.Admin.Snapshot; saved != nil && saved.ClusterID == view.OwnClusterID(v) && saved.Bytes <= largest {
		if only, err := datadir.HasOnlyKeys(saved.Path, expected); only && err == nil {
			view.SetOnlyPatroniEvidence(&v.Admin, "the last snapshot")
		}
	}
	return v
}

// memberHasOnly reports whether a member of this cluster has only expected keys. It needs no quorum.
func (s *Site) memberHasOnly(ctx context.Context, v view.View, expected func(key string) bool) (only, known bool) {
	i := slices.IndexFunc(v.Looks, func(l view.Look) bool { return l.Answers() && !l.Learner && l.ClusterID == view.OwnClusterID(v) })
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
