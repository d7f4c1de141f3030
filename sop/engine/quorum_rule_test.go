package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ownProcedure is a user's procedure, which has no safeguards.
type ownProcedure func(view.View) plan.Plan

func (ownProcedure) String() string                        { return "own" }
func (p ownProcedure) Plan(v view.View) (plan.Plan, error) { return step.UnlessDone(p(v), v), nil }

func inParallel(p *plan.Plan)     { p.Stages[0].Steps = step.InParallel(p.Stages[0].Steps) }
func withoutCluster(p *plan.Plan) { p.NoCluster = true }

func initialPlanOf(t testing.TB, v view.View, all acts, changes ...func(*plan.Plan)) plan.Plan {
	own := withActs(plan.Plan{}, all)
	for _, change := range changes {
		change(&own)
	}
	pl, err := rules.InitialPlan(ownProcedure(func(view.View) plan.Plan { return own }), v)
	require.NoError(t, err)
	return pl
}

// objection returns the first refusal of one safeguard, of the plan or of any step, or nil.
func objection(pl plan.Plan, v view.View, name string) error {
	needs := pl.Needs
	for _, s := range pl.Steps() {
		needs = slices.Concat(needs, s.Needs)
	}
	for _, need := range needs {
		if need.Name == name && need.Holds(v) != nil {
			return need.Holds(v)
		}
	}
	return nil
}

func TestNoActionEndsTheQuorum(t *testing.T) {
	const a, b, c, d = viewtest.A, viewtest.B, viewtest.C, viewtest.D
	voters := viewtest.Voters
	row := func(situation string, site *viewtest.Site, all acts, want string, changes ...func(*plan.Plan)) {
		t.Run(situation, func(t *testing.T) {
			v := site.View()
			viewtest.RequireError(t, want, objection(initialPlanOf(t, v, all, changes...), v, safeguard.Votes))
		})
	}
	const oneLeft, losesQuorum = "1 of 3 voters would be left", "would lose the quorum"
	all := acts{stopOn(a), stopOn(b), stopOn(c)}
	expelB := plan.Expel{Host: b, ID: viewtest.IDOf(b)}
	row("one of three is stopped", voters(3), acts{stopOn(b)}, "")
	row("a second is stopped", voters(3).Stop(c), acts{stopOn(b)}, oneLeft)
	row("a second is restarted", voters(3).Stop(c), acts{restartOn(b)}, losesQuorum)
	row("a second is defragmented", voters(3).Stop(c), acts{plan.DefragMember{Host: b}}, losesQuorum)
	row("a second is removed", voters(3).Stop(c), acts{expelB}, "after the removal 1 of 2")
	row("the one that is down is restarted", voters(3).Stop(c), acts{restartOn(c)}, "")
	row("another service is stopped", voters(3).Stop(c), acts{systemctl(host.Stop, b, "haproxy.service")}, "")
	row("two are stopped", voters(3), acts{stopOn(b), stopOn(c)}, oneLeft)
	row("two of five are stopped", voters(5), acts{stopOn(b), stopOn(c)}, "")
	row("one is restarted while the plan has stopped another", voters(3), acts{stopOn(b), restartOn(c)}, oneLeft)
	row("the first is started before the next stop", voters(3), acts{stopOn(b), startOn(b), stopOn(c)}, "")
	row("only another service is started before the next stop", voters(3),
		acts{stopOn(b), systemctl(host.Start, b, "haproxy.service"), stopOn(c)}, oneLeft)
	row("each is stopped and started while one is down", voters(3).Stop(c),
		acts{stopOn(a), startOn(a), stopOn(b), startOn(b), stopOn(c), startOn(c)}, losesQuorum)
	row("two are restarted in turn", voters(3), acts{restartOn(b), restartOn(c)}, "")
	row("two are restarted in parallel", voters(3), acts{restartOn(b), restartOn(c)}, oneLeft, inParallel)
	row("a removed member and one more are stopped", voters(4), acts{expelB, stopOn(b), stopOn(d)}, "")
	row("every voter is stopped", voters(3), all, "")
	row("the plan has no cluster", voters(3).Stop(c), acts{stopOn(b)}, "", withoutCluster)
	row("the plan forbids an outage", voters(3), all, oneLeft, withoutCluster, plan.ForbidOutage)
	row("one of two is restarted", voters(2), acts{restartOn(b)}, "")
	row("one of two is stopped and started", voters(2), acts{stopOn(b), startOn(b)}, "")
	row("one of two is stopped", voters(2), acts{stopOn(b)}, "1 of 2 voters would be left")
	row("one is restarted before another that runs in parallel with other steps", voters(3),
		acts{restartOn(b), restartOn(c)}, "", onlyInParallel(1))
	row("one is restarted after another that runs in parallel with other steps", voters(3),
		acts{restartOn(b), restartOn(c)}, "", onlyInParallel(0))
	row("two are stopped while the admin host cannot reach their client ports", voters(3).Hang(a, b, c),
		acts{stopOn(b), stopOn(c)}, oneLeft)
}

func onlyInParallel(index int) func(*plan.Plan) {
	return func(p *plan.Plan) { p.Stages[0].Steps[index].InParallel = true }
}

func firstStepIsDone(p *plan.Plan) { p.Stages[0].Steps[0].Until = func(view.View) error { return nil } }

func TestWarningOfASmallCluster(t *testing.T) {
	const b, c = viewtest.B, viewtest.C
	voters := viewtest.Voters
	row := func(situation string, site *viewtest.Site, all acts, warns bool, changes ...func(*plan.Plan)) {
		warnings := strings.Join(initialPlanOf(t, site.View(), all, changes...).WarningTexts(), "\n")
		require.Equal(t, warns, strings.Contains(warnings, "voters, the cluster accepts no writes"), situation)
	}
	row("one of two is restarted", voters(2), acts{restartOn(b)}, true)
	row("one of three is restarted", voters(3), acts{restartOn(b)}, false)
	row("a learner is restarted", voters(3).Learner(c), acts{restartOn(c)}, false)
	row("an etcd that is no member is restarted", voters(3).Unlist(c), acts{restartOn(c)}, false)
	row("a third voter is promoted first", voters(3).Learner(c), acts{plan.Promote{Host: c}, restartOn(b)}, false)
	row("one of two is only stopped", voters(2), acts{stopOn(b)}, false)
	row("the plan has no cluster", voters(2), acts{restartOn(b)}, false, withoutCluster)
	row("the restart is done", voters(2), acts{restartOn(b), startOn(b)}, false, firstStepIsDone)
}

func TestWhichStopIsRefusedBeforeTheFirstStep(t *testing.T) {
	const b, c = viewtest.B, viewtest.C
	v := viewtest.Voters(3).Stop(c).View()
	row := func(situation string, all acts, isRefused bool, changes ...func(*plan.Plan)) {
		needs := initialPlanOf(t, v, all, changes...).Needs
		require.Equal(t, isRefused, objection(plan.Plan{Needs: needs}, v, safeguard.Votes) != nil, situation)
	}
	row("the stopped member is started too late", acts{stopOn(b), startOn(c)}, true)
	row("the stopped member is started first", acts{startOn(c), stopOn(b)}, false)
	row("an earlier run has made the restart", acts{restartOn(b), startOn(c)}, false, firstStepIsDone)
}

func TestSecondStopOfOwnProcedureIsRefusedBeforeTheFirst(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Refusal(g.Operator(), ownProcedure(func(v view.View) plan.Plan {
			steps := []plan.Step{step.StopUnit(v, fake.Hosts[1]), step.StopUnit(v, fake.Hosts[2])}
			return plan.Plan{Stages: []plan.Stage{{Title: "stop two", Steps: steps}}}
		}), safeguard.Votes)
	})
}

func TestLeadershipMovesBeforeItsPeerURL(t *testing.T) {
	pendingFor := func(voters int, name string) (kinds []plan.ActKind) {
		v := viewtest.Voters(voters).View()
		update := plan.UpdatePeerURL{ID: viewtest.IDOf(name), Host: name, URL: "https://" + name + ":2180"}
		for _, s := range initialPlanOf(t, v, acts{update}).PendingSteps(v) {
			kinds = append(kinds, plan.KindOf(s.Act))
		}
		return kinds
	}
	require.Equal(t, []plan.ActKind{plan.ActTransferLeader, plan.ActUpdatePeerURL}, pendingFor(3, viewtest.A))
	require.Equal(t, []plan.ActKind{plan.ActUpdatePeerURL}, pendingFor(3, viewtest.B))
	require.Equal(t, []plan.ActKind{plan.ActUpdatePeerURL}, pendingFor(1, viewtest.A))
}
