package sop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (g *ground) cutLink(a, b string) {
	g.w.machines[a].deaf[b+":2380"], g.w.machines[b].deaf[a+":2380"] = true, true
}

func TestBrokenLinksCountInEveryProcedure(t *testing.T) {
	a, b, c := hosts[0], hosts[1], hosts[2]
	bubble(t, 3, func(g *ground) {
		g.up()
		g.lead(a)
		g.waste(1<<30, a)
		g.cutLink(b, c)
		g.waive = []string{"spare"}
		for _, p := range []Procedure{
			Restart{Since: time.Now()}, StopMember{Hosts: []string{a}}, RemoveMember{Host: a, Stamp: stampNow()}, Defragment{},
			oneStep(func(v View) Step { return stopUnit(v, a) }),
		} {
			require.Contains(g.t, g.refusal(g.operator(), p, "votes").Found, "no connection between "+b+" and "+c, p)
		}
		g.must(RemoveMember{Host: b, Stamp: stampNow()})
	})
}

func TestBrokenLinksCountForSeveralMembersAndTheLeader(t *testing.T) {
	bubble(t, 5, func(g *ground) {
		g.up()
		g.lead(hosts[0])
		for _, other := range hosts[1:4] {
			g.cutLink(hosts[4], other)
		}
		g.refusal(g.operator(), StopMember{Hosts: hosts[:2]}, "votes")
		g.refusal(g.operator(), RemoveMember{Host: hosts[0], Stamp: stampNow()}, "spare")
		_, err := g.operator().do(MoveLeadership{To: hosts[4]})
		require.ErrorContains(g.t, err, "connected to a quorum")
		g.must(StopMember{Hosts: hosts[:1]})
	})
}

func TestLinkThatBreaksDuringARestartEndsIt(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.lead(hosts[0])
		leader, op := g.w.machines[hosts[0]].proc, g.operator()
		op.on = func(r Record) {
			if r.StepID == StepRestart && r.State == Done && r.Host == hosts[2] {
				g.cutLink(hosts[1], hosts[2])
			}
		}
		_, err := op.do(Restart{Since: time.Now()})
		require.ErrorContains(g.t, err, "no connection between")
		require.Same(g.t, leader, g.w.machines[hosts[0]].proc)
	})
}
