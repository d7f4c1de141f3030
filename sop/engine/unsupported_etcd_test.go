package engine_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestAnUnsupportedEtcdIsRepairedAndNotChanged(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, name := range fake.Hosts[:3] {
			g.Lie(name, func(r *pb.StatusResponse) { r.Version, r.RaftAppliedIndex = "3.3.25", 0 })
		}
		for _, p := range []plan.Procedure{
			membership.AddMember{Host: fake.Hosts[3]},
			membership.RemoveMember{Host: fake.Hosts[2]},
			membership.ReplaceMember{Old: fake.Hosts[2], New: fake.Hosts[3]},
		} {
			g.Refusal(g.Operator(), p, "supported-version")
		}
		status, _ := g.Status(g.Operator())
		for _, m := range status.Members {
			require.Zero(t, m.Lag, "3.3 reports no applied index")
		}
		g.Must(g.Snapshot())
		g.StopEtcd(fake.Hosts[:2]...)
		g.Must(maintenance.StartMember{Hosts: fake.Hosts[:2]})
	})
}
