package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestDecideRetry(t *testing.T) {
	compact, add := plan.CompactTo{}, plan.AddLearner{Host: D}
	for _, c := range []struct {
		situation    string
		ctx          context.Context
		act          plan.Act
		try          int
		outcome      plan.Outcome
		again, fails bool
	}{
		{"a compaction has timed out", t.Context(), compact, 0, plan.Unknown, true, false},
		{"it has done so too often", t.Context(), compact, maxUndecidedRetries, plan.Unknown, false, false},
		{"it has timed out after Ctrl-C", canceled(), compact, 0, plan.Unknown, false, false},
		{"an addition has timed out", t.Context(), add, 0, plan.Unknown, false, false},
		{"etcd has postponed it too often", t.Context(), add, MaxPostponedRetries, plan.Postponed, false, true},
		{"etcd has rejected it", t.Context(), add, 0, plan.Rejected, false, true},
	} {
		t.Run(c.situation, func(t *testing.T) {
			again, err := newStubRun(t, Voters(1).View()).decideRetry(c.ctx, numberedStep{Step: stepOf(c.act)}, c.try, c.outcome, errStub)
			require.Equal(t, c.again, again)
			require.Equal(t, c.fails, err != nil)
		})
	}
}

// batchOf returns steps of C that make directories, and end with these conditions.
func batchOf(untils ...plan.Condition) (batch []numberedStep) {
	for i, until := range untils {
		s := stepOf(onC(host.MakeDir{Path: fmt.Sprint("/dir", i)}))
		s.Until, s.Batched = until, true
		batch = append(batch, numberedStep{Step: s})
	}
	return batch
}

func TestBatchWhoseAnswerIsLost(t *testing.T) {
	settle := func(untils ...plan.Condition) ([]numberedStep, error) {
		r := newStubRun(t, Voters(3).View()).withoutObservations()
		return r.settleBatch(t.Context(), batchOf(untils...), 0, errStub, view.Scope{}, Now())
	}
	rest, err := settle(isDone, isDone, notDone)
	require.NoError(t, err)
	require.Len(t, rest, 1, "only what has not arrived is sent again")

	_, err = settle(notDone, notDone)
	require.ErrorIs(t, err, ErrUndecided, "the first may still be in flight")

	r := newStubRun(t, Voters(3).View())
	r.hosts[C].doErr = host.ErrUnknown
	wasSent := func(view.View) error {
		if len(r.hosts[C].done) == 0 {
			return errStub
		}
		return nil
	}
	require.NoError(t, r.runBatch(t.Context(), batchOf(wasSent, wasSent), false), "all have taken effect")
}

func TestBatchWaitsForEachEffect(t *testing.T) {
	r := newStubRun(t, Voters(3).View())
	require.ErrorContains(t, r.awaitBatch(t.Context(), batchOf(isDone, notDone), view.Scope{}, Now()), "timed out")
}

func TestStepBeginsWithAPartialObservation(t *testing.T) {
	r := newStubRun(t, Voters(3).View())
	mkdir := stepOf(onC(host.MakeDir{Path: DataDir}))
	require.NotNil(t, r.scopesOf(mkdir).before.HostPart)
	require.False(t, r.scopesOf(mkdir.Reading(fact.OtherHosts(B))).partly, "it reads another host")
	require.Nil(t, r.scopesOf(mkdir.Reading(fact.Tools)).before.HostPart, "it reads the tools")
}

func TestWhenAStepObservesAgain(t *testing.T) {
	observes := func(v view.View, s plan.Step, isRetry bool) bool {
		r := newStubRun(t, v).withoutObservations()
		r.actedAt = Now().Add(-time.Second)
		return r.observeBefore(t.Context(), s, r.scopesOf(s), isRetry) != nil
	}
	restart, promoted := stepOf(etcdOnC(host.Restart)), stepOf(plan.Promote{Host: C})
	promoted.Until = isDone
	require.False(t, observes(Voters(3).View(), restart, false), "the view is newer than the last change")
	require.True(t, observes(Voters(3).NotInspected(C).View(), restart, false), "the view lacks the step's host")
	require.True(t, observes(Voters(3).View(), restart, true), "a retry")
	require.True(t, observes(Voters(3).Edit(func(v *view.View) { v.Taken = Now().Add(-time.Minute) }).View(), restart, false), "the run has acted since")
	pending := stepOf(plan.Promote{Host: C})
	pending.Until = notDone
	require.True(t, observes(Voters(3).View(), pending, false), "the step needs every host")
	require.False(t, observes(Voters(3).View(), promoted, false), "a promotion that is seen to be done")
	require.True(t, observes(Voters(3).View(), promoted, true), "a retry of it")
	probing := stepOf(onC(host.MakeDir{Path: DataDir}))
	probing.Needs = []plan.Safeguard{{Name: safeguard.ClientReaches}}
	probing.Until = notDone
	require.True(t, observes(Voters(3).View(), probing, false), "a safeguard needs a probe")
	probing.Until = isDone
	require.False(t, observes(Voters(3).View(), probing, false), "that step is seen to be done")
	require.True(t, observes(Voters(3).View(), probing.Reading(fact.Handshakes), false), "its condition needs the probe too")
}

func TestSteadySince(t *testing.T) {
	row := Rows(t, func(v view.View) bool { return steadySince(v, Voters(3).Behind(B, 1).View()) })
	row("nothing is in motion", Voters(3), true)
	row("a voter applies nothing", Voters(3).Behind(B, 1), false)
	row("there was an election", Voters(3).Edit(Reports(func(l *view.Look) { l.Term++ })), false)
	row("a unit is starting", Voters(3).UnitIs("activating", C), false)
	row("a unit is stopping", Voters(3).UnitIs("deactivating", C), false)
}

// awaitingProcedure waits for members before it is planned.
type awaitingProcedure struct{ stubProcedure }

func (awaitingProcedure) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{Awaits: func(view.View) error { panic("there is no observation to wait on") }}
}

func TestNoWaitAfterAFailedObservation(t *testing.T) {
	r := newStubRun(t, Voters(3).View()).withoutObservations()
	r.procedure = awaitingProcedure{}
	require.ErrorIs(t, r.observe(t.Context(), true), view.ErrInventory)
}

func TestAffectedVoter(t *testing.T) {
	restart := etcdOnC(host.Restart)
	require.Equal(t, C, rules.AffectedVoter(Voters(3).View(), restart))
	require.Equal(t, C, rules.AffectedVoter(Voters(3).View(), plan.DefragMember{Host: C}))
	require.Empty(t, rules.AffectedVoter(Voters(3).View(), haproxyOnC(host.Restart)), "another service")
	require.Empty(t, rules.AffectedVoter(Voters(3).View(), etcdOnC(host.Start)), "a start")
	require.Empty(t, rules.AffectedVoter(Voters(3).Stop(C).View(), restart), "it is down already")
	require.Empty(t, rules.AffectedVoter(Voters(3).Unconfirmed().View(), restart), "there is no quorum to keep")
}

func TestQuorumStaysConnected(t *testing.T) {
	restart := rules.PlanEffects{}.QuorumStaysConnected(etcdOnC(host.Restart)).Holds
	require.NoError(t, restart(Voters(3).NoLink(B, C).View()))
	require.NoError(t, restart(Voters(3).NoLink(A, B).Stop(C).View()), "the restart takes no voter away")
	err := restart(Voters(3).NoLink(A, B).NoLink(B, C).View())
	require.ErrorContains(t, err, "no connection between "+A+" and "+B)
	require.NotContains(t, plan.DescribeFound(err), C, "the links of the member that stops do not matter")
}

func TestProbeOfLinks(t *testing.T) {
	blocked := FactsOf(B, func(f *host.Facts) { f.Dials[C+":2380"] = "timed out" })
	r := newStubRun(t, Voters(5).Edit(blocked).Learner(E).View())
	delete(r.hosts, D) // no connection can be opened
	var asked sync.Map
	r.observer.Dial = func(_ context.Context, endpoint string) (observe.Etcd, error) {
		asked.Store(view.HostOfURL(endpoint), true)
		return nil, errStub
	}
	require.Equal(t, []view.PeerLink{{B, C}}, brokenLinks(canceled(), r.observer, r.view, false))
	require.Equal(t, 1, r.hosts[B].questions, "Ctrl-C prevents the second probe")
	_, wasAsked := asked.Load(E)
	require.False(t, wasAsked, "a learner's links do not count")
}

func TestRemovalNeedsAProbeWrite(t *testing.T) {
	needsProbe := func(v view.View) bool {
		_, costs := removesVoter(v, plan.Expel{ID: IDOf(C), Host: C})
		return costs
	}
	row := Rows(t, needsProbe)
	row("a running voter", Voters(3), true)
	row("a dead voter", Voters(3).Stop(C), false)
	row("a learner", Voters(3).Learner(C), false)
	row("a member that is gone", Voters(3).Unlist(C), false)
	row("during an alarm", Voters(3).NoSpace(), false)
	require.Empty(t, rules.DeparturesOf(planOf(stepOf(plan.Expel{ID: IDOf(C)})), Voters(3).Learner(C).View()), "a learner has no clients")
	_, removes := rules.VoterRemovedBy(Voters(3).Unlist(C).View(), plan.Expel{ID: IDOf(C)})
	require.False(t, removes)
}

func TestWhichWritesAreRetried(t *testing.T) {
	require.True(t, isTransient(rpctypes.ErrNoLeader))
	require.True(t, isTransient(status.Error(codes.DeadlineExceeded, "slow")))
	require.True(t, isTransient(context.DeadlineExceeded))
	require.False(t, isTransient(rpctypes.ErrNoSpace))

	r := newStubRun(t, Voters(3).View())
	require.ErrorIs(t, r.probeVoters(t.Context(), r.view, nil, nil), plan.ErrRefused)
	require.NotErrorIs(t, r.probeVoters(canceled(), r.view, nil, nil), plan.ErrRefused, "Ctrl-C is no refusal")
}

func TestFinalHashesIgnoreEarlierDifferences(t *testing.T) {
	twoDiffer := Voters(5).Hashed(1, A).Hashed(2, B).View()
	require.NoError(t, noNewDifference(twoDiffer).Holds(twoDiffer), "neither was outnumbered")
	require.NoError(t, noNewDifference(Voters(3).Corrupt(C).View()).Holds(Voters(3).Corrupt(C).View()))
	require.Error(t, noNewDifference(Voters(3).Hashed(1).View()).Holds(Voters(3).Corrupt(C).View()))
}

func TestUnreachableHostGetsNoGraceBeforeAChange(t *testing.T) {
	r := newStubRun(t, Voters(3).CutSSH(C).View())
	require.ErrorContains(t, r.await(t.Context(), journal.Record{Host: C}, notDone, 0, r.scopeOfHost(C)), "timed out")
}

func TestPollSparesOnlyAHostThatAnswers(t *testing.T) {
	scope := fact.Scope(fact.Host(C), fact.MostlyMembers)
	row := Rows(t, func(v view.View) string { return newStubRun(t, v).pollScope(scope, v).Host })
	row("it has just answered", Voters(3), "")
	row("it has just failed", Voters(3).CutSSH(C), C)
}

func TestSoakTimeCountsFromTheLastChange(t *testing.T) {
	r := newStubRun(t, Voters(1).View())
	require.NoError(t, r.idleFor(time.Minute)(r.view), "a rerun that has changed nothing")
	r.actedAt = Now()
	require.Error(t, r.idleFor(time.Minute)(r.view))
}

func TestNoChangeStartsAtTheLimit(t *testing.T) {
	r := newStubRun(t, Voters(1).View())
	r.NotAfter = Now().Add(time.Second)
	require.NoError(t, r.checkNotAfter())
	r.NotAfter = Now()
	require.ErrorIs(t, r.checkNotAfter(), plan.ErrRefused)
}

func TestSafeguardsThatFailInTurnEndInARefusal(t *testing.T) {
	checks := 0
	flapping := plan.Safeguard{Name: safeguard.OneCluster, WaitsUpTo: plan.Electing, Holds: func(view.View) error {
		checks++
		if checks%2 == 1 { // the check fails, and the wait succeeds
			return errStub
		}
		return nil
	}}
	r := newStubRun(t, Voters(1).View())
	require.ErrorIs(t, r.require(t.Context(), []plan.Safeguard{flapping}, ""), plan.ErrRefused)
}

func TestWaiverNeedsItsJournalEntry(t *testing.T) {
	r := newStubRun(t, Voters(1).View()).withFullJournal()
	r.Waive = []string{safeguard.Spare}
	waived := plan.Waivable(plan.Safeguard{Name: safeguard.Spare, Holds: notDone})
	require.ErrorIs(t, r.require(t.Context(), []plan.Safeguard{waived}, ""), errStub)
}

func TestOneLaneDoesNotHoldUpTheOthers(t *testing.T) {
	s := stepOf(onC(host.MakeDir{}))
	s.Needs = []plan.Safeguard{{Name: safeguard.PostgresLeader, Holds: notDone}}
	r := newStubRun(t, Voters(3).View())
	r.setPlan(planOf(s))
	require.ErrorIs(t, r.guardFirstChange(t.Context()), plan.ErrRefused)

	s.Independent = true
	r.setPlan(planOf(s))
	require.NoError(t, r.guardFirstChange(t.Context()))

	_, isVerdict := errors.AsType[PostgresError](r.runIndependently(canceled(), batchOf(notDone)))
	require.False(t, isVerdict, "Ctrl-C says nothing about PostgreSQL")
}

func TestPlanThatChangesUnderTheLock(t *testing.T) {
	r := newStubRun(t, Voters(1).View())
	r.plan.Consent = &plan.Consent{Code: "c1"}
	require.NoError(t, r.checkConfirmed(plan.Plan{Consent: &plan.Consent{Code: "c1"}}))
	require.ErrorIs(t, r.checkConfirmed(plan.Plan{Consent: &plan.Consent{Code: "c2"}}), ErrPlanChanged, "another cluster's data would be lost")
	require.ErrorIs(t, r.checkConfirmed(plan.Plan{}), ErrPlanChanged, "nothing was to be lost before")

	plan.AskBefore(&r.plan, []string{"move the data"})
	require.NoError(t, r.checkAnswered(nil), "there is no terminal")
	r.Ask = func([]string) error { return nil }
	require.NoError(t, r.checkAnswered([]string{"move the data"}))
	require.ErrorIs(t, r.checkAnswered([]string{"change the port"}), ErrPlanChanged)
}

func TestRunDoesNotBeginWithoutItsJournal(t *testing.T) {
	r := newStubRun(t, Voters(1).View()).withFullJournal()
	r.setPlan(planOf(stepOf(plan.CompactTo{})))
	require.ErrorIs(t, r.announce(), errStub)
}

func TestAbandonedRestoreIsForgotten(t *testing.T) {
	begun := view.Restoring{Token: "restored", Former: []uint64{ClusterID}}
	isForgotten := func(p plan.Procedure, site *Site) bool {
		r := newStubRun(t, site.Edit(OnAdminHost(func(a *view.AdminView) { a.Restoring = &begun })).View())
		r.procedure = p
		require.NoError(t, r.observer.StateDir().WriteRestoreRecord(begun))
		r.forgetAbandonedRestore()
		return len(statedir.GlobIn(r.observer.State, "restor*")) == 0
	}
	require.True(t, isForgotten(stubProcedure{}, Voters(3)), "the old cluster serves again")
	require.False(t, isForgotten(backup.Restore{}, Voters(3)), "a restore continues it")
	require.False(t, isForgotten(stubProcedure{}, Voters(3).Unconfirmed()), "the old cluster has no quorum")
	require.False(t, isForgotten(stubProcedure{}, Voters(3).Set("initial-cluster-token", begun.Token, C)), "a host has the new cluster")
}

func TestLinksAreProbedAgainAfterAWaitForAChangeOfMembers(t *testing.T) {
	questions := func(a plan.Act) int {
		r := newStubRun(t, Voters(3).Edit(func(v *view.View) { v.Taken = Now().Add(-time.Second) }).View())
		s := stepOf(a)
		s.Needs = []plan.Safeguard{{Name: safeguard.LearnerAlive, WaitsUpTo: plan.Electing, Holds: notDone}}
		r.setPlan(planOf(s))
		require.ErrorIs(t, r.guardFirstChange(t.Context()), plan.ErrRefused)
		return r.hosts[A].questions
	}
	require.Greater(t, questions(plan.Promote{Host: C}), questions(plan.DefragMember{Host: C}))
}
