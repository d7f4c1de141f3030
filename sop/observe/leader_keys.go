package observe

import (
	"cmp"
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// readSurvivingLeaderKeys asks the newest member of a cluster without a quorum for the leader keys that it has.
func (s *Observer) readSurvivingLeaderKeys(ctx context.Context, v *view.View) {
	survivors := slices.DeleteFunc(slices.Clone(v.Looks), func(l view.Look) bool { return !v.IsOwnAnswer(l) || l.Learner })
	if v.Linear || len(survivors) == 0 {
		return
	}
	newest := slices.MaxFunc(survivors, func(a, b view.Look) int { return cmp.Compare(a.Revision, b.Revision) })
	connect := func(ctx context.Context) (Etcd, error) { return s.MemberConn(ctx, newest.Endpoint) }
	prefixes := slices.Compact(slices.Sorted(slices.Values(instancePrefixes(*v))))
	holders, _ := readLeaderKeys(ctx, s.Deadlines[plan.Looking], connect, prefixes, clientv3.WithSerializable()) // a login needs a quorum
	v.SurvivingLeaderKeys = holders
}
