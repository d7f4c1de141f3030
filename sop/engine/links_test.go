package engine_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

func cutLink(g *fake.Rig, a, b string) {
	g.World.Machines[a].Unresponsive[b+":2380"], g.World.Machines[b].Unresponsive[a+":2380"] = true, true
}

func TestBrokenLinksCountInEveryProcedure(t *testing.T) {
	a, b, c := fake.Hosts[0], fake.Hosts[1], fake.Hosts[2]
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(a)
		g.Waste(1<<30, a)
		cutLink(g, b, c)
		g.Waive = []string{"spare"}
		for _, p := range []plan.Procedure{
			maintenance.Restart{Since: time.Now()}, maintenance.StopMember{Hosts: []string{a}}, membership.RemoveMember{Host: a, Stamp: fake.StampNow()}, maintenance.Defragment{},
			fake.OneStep(func(v view.View) plan.Step { return step.StopUnit(v, a) }),
		} {
			require.Contains(g.T, g.Refusal(g.Operator(), p, "votes").Found, "no connection between "+b+" and "+c, p)
		}
		g.Must(membership.RemoveMember{Host: b, Stamp: fake.StampNow()})
	})
}

func TestBrokenLinksCountForSeveralMembersAndTheLeader(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 5, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		for _, other := range fake.Hosts[1:4] {
			cutLink(g, fake.Hosts[4], other)
		}
		g.Refusal(g.Operator(), maintenance.StopMember{Hosts: fake.Hosts[:2]}, "votes")
		g.Refusal(g.Operator(), membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}, "spare")
		_, err := g.Operator().Do(maintenance.MoveLeadership{To: fake.Hosts[4]})
		require.ErrorContains(g.T, err, "connected to a quorum")
		g.Must(maintenance.StopMember{Hosts: fake.Hosts[:1]})
	})
}

func TestLinkThatBreaksDuringARestartEndsIt(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		leader, op := g.World.Machines[fake.Hosts[0]].Proc, g.Operator()
		op.On = func(r journal.Record) {
			if r.StepID == plan.StepRestart && r.State == journal.Done && r.Host == fake.Hosts[2] {
				cutLink(g, fake.Hosts[1], fake.Hosts[2])
			}
		}
		_, err := op.Do(maintenance.Restart{Since: time.Now()})
		require.ErrorContains(g.T, err, "no connection between")
		require.Same(g.T, leader, g.World.Machines[fake.Hosts[0]].Proc)
	})
}
