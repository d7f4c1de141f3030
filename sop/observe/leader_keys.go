package observe

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// readSurvivingLeaderKeys asks the newest member of a cluster without a quorum for the leader keys that it has.
func (s *Observer) readSurvivingLeaderKeys(ctx context.Context, v *view.View) {
	newest, found := newestVoter(*v)
	if v.Linear || !found {
		return
	}
	connect := func(ctx context.Context) (Etcd, error) { return s.MemberConn(ctx, newest.Endpoint) }
	prefixes := slices.Compact(slices.Sorted(slices.Values(instancePrefixes(*v))))
	holders, _ := readLeaderKeys(ctx, s.Deadlines[plan.Looking], connect, prefixes, clientv3.WithSerializable()) // a login needs a quorum
	v.SurvivingLeaderKeys = holders
}
