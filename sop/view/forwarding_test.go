package view_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func endpointsAre(list string) func(*Node) {
	return hasText(config.EnvPath, "export ETCDCTL_ENDPOINTS="+list+"\n")
}

func TestWhereAClusterMayHaveGone(t *testing.T) {
	row := counts(t, view.Forwards)
	left := func() *Site { return New().Blank().With(endpointsAre(ClientURL(D)), C) }
	keptConf := hasText(config.KeptPath(config.ConfPath), "")
	retired := func() *Site { return left().With(keptConf) }
	presents := func(cert string) func(*Node) { return endpointsAre(ClientURL(D) + "\nexport ETCDCTL_CERT=" + cert) }
	row("a removed member's host names another", retired(), 1)
	row("it has set-aside data", left().With(func(n *Node) { n.Dir.Aside = []host.Aside{{}} }), 1)
	row("only root can tell", left().NeedRoot(), 1)
	row("it uses the member's certificate", left().With(presents(config.ServerCertPath), C), 1)
	row("it is only a client", left().With(presents("/etc/pki/client.crt"), C), 0)
	row("it still has its unit", retired().With(hasText(config.UnitPath, "")), 0)
	row("which is masked",
		retired().With(hasText(config.UnitPath, "")).With(func(n *Node) { n.Unit.Load = "masked" }), 1)
	row("its unit runs", retired().UnitIs("active", C), 0)
	row("its unit starts at boot", retired().With(func(n *Node) { n.Unit.Enabled = "enabled" }, C), 0)
	row("a quorum still has its data", retired().With(hasDataOf(1), A, B), 0)
	row("a quorum answers without SSH",
		New().Leaderless().CutSSH(A, B).Blank(C).With(keptConf).With(endpointsAre(ClientURL(D))), 0)
	row("a single member still serves",
		New().Blank(B, C).Unlist(B, C).With(keptConf).With(endpointsAre(ClientURL(D))), 0)
	row("it names itself and a host with another port",
		retired().With(endpointsAre(ClientURL(C)+","+D+":4001"), C), 1)
	row("it names a second etcd on itself", retired().With(endpointsAre(port4001+","+ClientURL(D)), C), 0)
	row("it names loopback", retired().With(endpointsAre(behindProxy), C), 0)
	row("it names a lost host of the inventory", retired().CutSSH(B).With(endpointsAre(ClientURL(B)), C), 0)
	row("or a second address of one", retired().With(func(n *Node) { n.Facts.Addrs = []string{B, D} }, B), 0)

	recorded := func() *Site { return New().Lose().Edit(removedAgo(time.Minute, C), addedAgo(time.Hour, D)) }
	row("our journal names the new host", recorded(), 1)
	row("the cluster was destroyed since", recorded().Unrecorded(), 0)
	row("that host was removed too", recorded().Edit(removedAgo(time.Minute, D)), 0)
	row("it is in the inventory", recorded().Add(D).Lose(), 0)
}

func TestWhetherAClusterHasMoved(t *testing.T) {
	const stays = view.MoveState(-1)
	row := Rows(t, func(v view.View) view.MoveState {
		if m, hasMoved := view.MoveOf(v); hasMoved {
			return m.State
		}
		return stays
	})
	to := func(all ...view.Successor) func(*view.CopySurvey) {
		return func(s *view.CopySurvey) { s.Successors = all }
	}
	silent := view.Look{Problem: Refused}
	answers, rejects := view.Successor{}, view.Successor{Answer: view.Look{Problem: "no user", Denied: "no user"}}
	stopped, lost := view.Successor{Answer: silent, HasEtcd: true}, view.Successor{Answer: silent, Problem: TimedOut}
	listsC := func(leader uint64) view.Successor {
		return view.Successor{Answer: view.Look{Leader: leader, Members: []view.Member{{PeerURLs: []string{PeerURL(C)}}}}}
	}
	row("no host names another", New().Blank(), stays)
	row("nothing was surveyed", New().Blank().Edit(noSurvey), stays)
	row("it serves here", New().Survey(to(answers)), stays)
	row("a member answers there", New().Stop().Survey(to(answers, stopped)), view.MoveAnswers)
	row("it asks for a password", New().Blank().Survey(to(rejects)), view.MoveAnswers)
	row("it is stopped", New().Blank().Survey(to(stopped)), view.MoveSilent)
	row("so, while our hosts have data", New().Stop().Survey(to(stopped)), stays)
	row("that host is lost", New().Blank().Survey(to(lost)), view.MoveUnknown)
	row("it needs our member for a quorum", New().Stop().Survey(to(listsC(0))), stays)
	row("that member is gone", New().Blank().Survey(to(listsC(0))), view.MoveAnswers)
	row("it has a leader without it", New().Stop().Survey(to(listsC(4))), view.MoveAnswers)
	for _, s := range []view.Successor{answers, stopped, lost} {
		require.True(t, view.MayHaveMember(s))
	}
	require.False(t, view.MayHaveMember(view.Successor{Answer: silent}))
}

func TestPlannedStop(t *testing.T) {
	record := hasText(view.StopRecordBeside(config.UnitPath), string(view.StopRecord(ClusterID)))
	row := Rows(t, view.HostsWithStopRecord)
	row("one host has the record", New().Stop().With(record, C), []string{C})
	row("it is an earlier cluster's", New().Stop().With(record, C).Recorded(OtherClusterID), nil)
	row("the cluster's ID is unknown", New().Stop().With(record, C).Unrecorded().NeedRoot(), []string{C})
}
