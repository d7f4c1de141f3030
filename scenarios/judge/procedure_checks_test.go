package judge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

const violation, unknown = "violation: *", "unknown: *"

func goal(check func(context.Context, *Evidence, CompletedCommand) error) func(*lab) string {
	return func(l *lab) string { return l.verdict(check(l.ctx, l.ev, l.command)) }
}

// invariant checks it for a procedure whose subject is D.
func invariant(check func(context.Context, *Evidence, moment.Moment, string) error) func(*lab) string {
	return func(l *lab) string { return l.verdict(check(l.ctx, l.ev, moment.Moment{}, D)) }
}

func inspected(i Inspection) func(*lab) string {
	return func(l *lab) string { return l.verdict(l.ev.Inspect(l.ctx, i)) }
}

func unreachableByFault(name string) edit {
	return func(l *lab) { l.command.Unreachable = []string{name} }
}

func clientsKnowOneMember(l *lab) { l.ev.Rig.Layout.Clients[0].Single = true }

func etcdctlOn(name string, members ...string) edit {
	return file(name, config.EnvPath, "export ETCDCTL_ENDPOINTS="+strings.Join(rig.Endpoints(members...), ",")+"\n")
}

func TestEndpointsListMembers(t *testing.T) {
	row := rows(t, goal(EndpointsListMembers))
	row("Patroni lists all members", passes, patroniOn(A, A, B, C))
	row("it lacks one", "violation: * lacks the member on C", patroniOn(A, A, B))
	row("it lacks one that a fault has cut off", passes, patroniOn(A, A, B), unreachableByFault(C))
	row("it lists another host too", violation, patroniOn(A, A, B, C, D))
	row("it is meant to know one member", passes, clientsKnowOneMember, patroniOn(A, A))
	row("it is meant to know one member, and knows none", violation, clientsKnowOneMember, file(A, patroniFile, ""))
	row("a member has no etcdctl.sh", "violation: * on B: file does not exist", withoutLayout, etcdctlOn(A, A, B, C))
	row("etcdctl.sh is empty", "violation: * on A: read client environment*", withoutLayout, file(A, config.EnvPath, ""))
}

func TestFormerRetired(t *testing.T) {
	row := rows(t, goal(FormerRetired), removed(C))
	row("it is stopped, disabled and empty", passes, wiped(C), disabled(C))
	row("it has its data", violation, stopped(C), disabled(C))
	row("it is enabled", violation, wiped(C))
	row("it runs", violation, wiped(C), started(C), disabled(C))
	row("etcd runs on a host that was never a member", passes, wiped(C), disabled(C), started(D))
}

func TestGoalsOfARotation(t *testing.T) {
	var goals []Goal
	begins := func(args ...string) edit {
		return func(l *lab) {
			var err error
			goals, err = RotationGoals(l.ctx, l.ev, append([]string{"rotateCerts"}, args...))
			require.NoError(l.t, err)
		}
	}
	renewed := func(path string) edit { return both(file(A, path, "new"), file(B, path, "new"), file(C, path, "new")) }
	certificates := renewed(config.ServerCertPath)
	row := rows(t, func(l *lab) string { return l.verdict(l.ev.CheckGoals(l.ctx, l.command, goals)) }, withoutLayout)
	row("all certificates are new", passes, begins(), certificates)
	row("the new CA has signed them", passes, begins("-ca=sign"), certificates)
	row("none is new", "violation: * previous certificates", begins())
	row("the new CA is trusted", passes, begins("-ca=trust"), renewed(config.CAPath), started(A, B, C))
	row("a member has not read the new CA", "violation: * C still has its previous process",
		begins("-ca=trust"), renewed(config.CAPath), started(A, B))
	row("a host was off at the start", unknown, poweredOff(C), begins(), poweredOn(C), certificates)
	row("a fault had cut it off", passes, poweredOff(C), begins(), poweredOn(C), unreachableByFault(C),
		certificates, withoutFile(C, config.ServerCertPath))
}

func TestNotInEndpoints(t *testing.T) {
	row := rows(t, invariant(NotInEndpoints))
	row("no client lists it", passes, patroniOn(A, A, B, C))
	row("Patroni on its own host lists it", violation, patroniOn(D, A, D))
	row("a former member's file lists it", passes, removed(C), patroniOn(C, D))
	row("its own etcdctl.sh lists it", passes, withoutLayout, etcdctlOn(D, D))
	row("another host's etcdctl.sh lists it", violation, withoutLayout, etcdctlOn(A, D))
	row("a host does not answer", unknown, withoutSSH(A))
	row("that host hides no other", violation, withoutSSH(A), patroniOn(B, D))
}

func TestInvariantsOfANewMember(t *testing.T) {
	row := rows(t, invariant(IsVoter))
	row("it votes", passes, joined(D))
	row("it does not vote yet", violation, joined(D), isLearner(D))
	row("it is not listed", violation)

	row = rows(t, invariant(OneLearner), added(D))
	row("it is the only learner", passes, isLearner(D))
	row("it was added as a voter", violation)
	row("there is another learner", violation, isLearner(D), isLearner(C))
	row("a voter has never started", violation, isLearner(D), removed(C), added(C))

	row = rows(t, invariant(SubjectIsNotLeader))
	row("it is silent, and another leads", passes)
	row("it is silent, and no other leads", unknown, leaderless(A, B, C))
}

func TestInvariantsOfAMigration(t *testing.T) {
	nobodyAnswers := rejects("Status", rpctypes.ErrGRPCTimeout, A, B, C)
	row := rows(t, invariant(EndpointsListVoters))
	row("a client knows two voters", passes, patroniOn(A, A, B))
	row("one of them is down", violation, patroniOn(A, A, B), stopped(B))
	row("it knows a learner", violation, joined(D), isLearner(D), patroniOn(A, A, B, D))
	row("it is meant to know one voter", passes, clientsKnowOneMember, patroniOn(A, A))
	row("that one is down", violation, clientsKnowOneMember, patroniOn(A, B), stopped(B))
	row("no voter answers", unknown, nobodyAnswers)
	row("a host does not answer", unknown, withoutSSH(A))

	row = rows(t, invariant(EnoughVoters))
	row("three voters answer", passes)
	row("two voters answer", violation, stopped(C))
	row("nine voters answer", violation, func(l *lab) { l.list = slices.Repeat(l.list, 3) })
	row("no voter reports its status", unknown, nobodyAnswers)
}

func TestExpectedMembers(t *testing.T) {
	noQuorum := both(stopped(A, B, C), failed(RecoversCheck))
	otherPeerURL := peerURLs(C, "http://"+C+":2480")
	row := rows(t, inspected(MemberCount(AllMembers, 3)))
	row("three voters", passes)
	row("a learner counts as a member", "violation: expected 3, found 4*", joined(D), isLearner(D))
	row("cluster-recovers has reported the lost quorum", unknown, noQuorum)
	row("the quorum is lost, as expected", "violation: no member returns*", stopped(A, B, C), failedAsExpected(RecoversCheck))
	row("the quorum is lost after another violation", "violation: no member returns*", stopped(A, B, C), scriptFails)

	row = rows(t, inspected(MembersOn(OnlyVoters, []string{C, B, A})))
	row("a learner is no voter", passes, joined(D), isLearner(D))
	row("a voter is missing", "violation: expected A, B, C; found A, B", removed(C))
	row("a voter has another peer port", passes, otherPeerURL)
	row("a procedure has changed both its URLs", violation, otherPeerURL, advertises(C))
	row("a script has changed both its URLs", passes, scriptBegins, otherPeerURL, advertises(C))
	row("a script has given it a name outside the lab", passes, scriptBegins, peerURLs(C, "http://etcd.example:2380"))
	row("a voter has no URL", violation, scriptBegins, peerURLs(C), advertises(C))
	row("the voters cannot be listed", unknown, noQuorum)
}

func TestWhichPeerURLsAreIntended(t *testing.T) {
	const usual = "[* http://C:2380]"
	moved := peerURLs(C, "http://"+C+":2480")
	halfway := func(l *lab) { l.ev.ChangeUnfinished = true }
	row := rows(t, func(l *lab) string {
		e, err := l.ev.collect(l.ctx, l.ev.History)
		require.NoError(l.t, err)
		return fmt.Sprint(e.Intended)
	}, clientsWrite())
	row("a procedure has changed one", usual, moved)
	row("a script has changed one", "[* http://C:2480]", scriptBegins, moved)
	row("the new one is outside the lab", usual, scriptBegins, peerURLs(C, "http://etcd.example:2380"))
	row("the run has failed", usual, scriptFails)
	row("a change has stopped halfway, unnoticed", usual, halfway)
	row("a change has failed halfway", "[]", halfway, scriptFails)
	row("a change was meant to stop halfway", "[]", halfway, func(l *lab) { l.ev.AcceptVoters(l.ctx) })
}

func TestDataOfFormerMembers(t *testing.T) {
	row := rows(t, inspected(NewInspection("", dataKept)), removed(C))
	row("it is in place", passes)
	row("it is set aside", passes, wiped(C), file(C, dataDir+"/"+host.AsidePrefix+"1/member", ""))
	row("it is gone", violation, wiped(C))

	setAside := func(l *lab) {
		const dir = dataDir + "/" + host.AsidePrefix + "1/member"
		for _, name := range l.ev.Members {
			l.apply(file(name, dir+"/snap/db", ""), file(name, dir+"/wal/0.wal", l.ev.marker))
		}
	}
	written := func(l *lab) { l.ev.WriteMarker(l.ctx) }
	row = rows(t, func(l *lab) string {
		return l.findings(func() { l.ev.Record(l.ctx, "", l.ev.CheckDataSetAside(l.ctx, l.ev.Members)) })
	})
	row("the last write was set aside", passes, written, setAside)
	row("older data was set aside", violation, setAside, written)
	row("the cluster accepted no write", "pass | not tested: *", setAside)
	row("there was no cluster", passes, noCluster)
}

func TestOldMemberThatReturns(t *testing.T) {
	row := rows(t, inspected(StaysApart(D, true)))
	row("it runs", passes, started(D))
	row("it has exited", passes, crashLoop(D))
	row("its unit has failed", passes, unitIs(D, host.Unit{Active: "failed"}))
	row("it was never started", "infra: * never restarted*")
	row("it has rejoined", violation, joined(D))

	token := func(name, token string) edit {
		return file(name, config.ConfPath, "initial-cluster-token: "+token+"\n")
	}
	row = rows(t, inspected(FreshToken(D)), token(D, "old"))
	row("the new cluster has another token", passes, token(A, "new"))
	row("the new cluster has the same token", "violation: * reuses *", token(A, "old"))
}

func TestWhichInspectionIsRetried(t *testing.T) {
	row := func(name, want string, err error, edits ...edit) {
		slow := NewInspection("", func(context.Context, *Evidence) error {
			return errors.Join(err, rig.Pause(context.Background(), time.Second))
		})
		rows(t, timed(inspected(slow)))(name, want, edits...)
	}
	row("a timeout", "1s: infra: *", context.DeadlineExceeded)
	row("a timeout on a busy machine", "3s: unknown: *", context.DeadlineExceeded, starved)
	row("a finding on a busy machine", "1s: violation: *", errors.New("a finding"), starved)
	row("an interruption on a busy machine", "1s: unknown: *", context.DeadlineExceeded, starved, interrupted)
}

func TestWhatATwinInherits(t *testing.T) {
	brokenInProduction := func(l *lab) { l.ev.Damage.broken = []string{C} }
	row := rows(t, func(l *lab) string {
		l.ev.NoteFailedChecks(l.ctx, l.ev.Damage.broken == nil)
		defer l.ev.ExcuseBroken(l.ctx)()
		return fmt.Sprintf("judged: %v, excused: %v, writes: %t", l.ev.Members, l.ev.Damage.failedChecks, !l.ev.Damage.rejectsWrites)
	})
	row("production is healthy", "judged: [A B C], excused: [], writes: true")
	row("a unit is disabled", "* excused: [starts-at-boot]*", disabled(B))
	row("an alarm is raised", "* writes: false", func(l *lab) { l.nodes[A].alarms = []string{"alarm:NOSPACE"} })
	row("there is no quorum", "* writes: false", func(l *lab) { l.ev.Damage.noQuorum = true })
	row("a member is broken", "judged: [A B], excused: [data-kept]*", brokenInProduction, stopped(C))
	row("it was repaired, and another is down", "judged: [A B C]*", brokenInProduction, stopped(B))
}
