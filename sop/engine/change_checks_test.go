package engine

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestIsServing(t *testing.T) {
	ownCluster := Reports(func(l *view.Look) { l.ClusterID, l.MemberID, l.Leader = OtherClusterID, 99, 99 }, C)
	row := Rows(t, func(v view.View) bool { return serves(IDOf(C), C)(v) == nil })
	row("it follows the leader", Voters(3), true)
	row("it is down", Voters(3).Stop(C), false)
	row("it has no leader", Voters(3).Partition(C), false)
	row("it has answered only its first request",
		Voters(3).Edit(Reports(func(l *view.Look) { l.Problem = "EOF" }, C)), false)
	row("its etcd has founded a cluster of its own", Voters(3).Edit(ownCluster), false)
}

func TestIsLeftStopped(t *testing.T) {
	row := Rows(t, func(v view.View) bool { return isLeftStopped(v, C, changeOnC(restarts)) })
	row("its unit is stopped", Voters(3).Stop(C), true)
	row("its unit runs", Voters(3), false)
	row("its host does not answer", Voters(3).CutSSH(C), false)
	require.False(t, isLeftStopped(Voters(3).Stop(C).View(), C, changeOnC(editsConf)), "someone else has stopped it")
}

func TestIsCausedByChange(t *testing.T) {
	for _, c := range []struct {
		situation string
		view      view.View
		down      error
		want      bool
	}{
		{"the member serves", Voters(3).View(), nil, false},
		{"only the changed member is silent", Voters(3).Silent(C).View(), errStub, true},
		{"its host is down too", Voters(3).Silent(C).CutSSH(C).View(), errStub, false},
		{"another voter is down too", Voters(5).Silent(C).Stop(B).View(), errStub, false},
		{"the others have no quorum", Voters(3).Silent(C).Unconfirmed().View(), errStub, false},
		{"it exits while another voter is down", Voters(3).Stop(B, C).View(), &guard.CrashLoop{Host: C}, true},
		{"another member exits", Voters(3).Stop(B, C).View(), &guard.CrashLoop{Host: B}, false},
	} {
		t.Run(c.situation, func(t *testing.T) { require.Equal(t, c.want, isCausedByChange(c.view, C, changeOnC(), c.down)) })
	}
}

const editedSince = config.ConfPath + " has been edited since"

func TestRollBackIfDown(t *testing.T) {
	exits, down := &guard.CrashLoop{Host: C}, Voters(3).Stop(C).View()
	rollBack := func(ctx context.Context, r *stubRun, failed error) error {
		_, err := r.changes().rollBackIfDown(ctx, C, r.view, failed)
		return err
	}
	changed := func(v view.View) *stubRun { return newStubRun(t, v).recorded(C, changeOnC(editsConf, restarts)) }
	require.ErrorContains(t, rollBack(t.Context(), changed(down), exits), editedSince, "the rollback begins")
	require.NoError(t, rollBack(t.Context(), newStubRun(t, down).recorded(C, changeOnC(restarts)), exits), "nothing was replaced")
	require.ErrorContains(t, rollBack(t.Context(), newStubRun(t, down).withDamagedRecord(), exits), damagedRecord)

	interrupted := changed(down)
	require.ErrorIs(t, rollBack(canceled(), interrupted, exits), context.Canceled)
	require.Nil(t, interrupted.recordOf(C).Failure, "Ctrl-C begins no rollback")

	unreachable := changed(Voters(3).Silent(C).CutSSH(C).View())
	require.NoError(t, rollBack(t.Context(), unreachable, errStub))
	require.Zero(t, unreachable.hosts[C].questions, "nobody waits for a member whose host is down")

	require.NoError(t, rollBack(t.Context(), changed(down), errStub), "no other member answers either")
}

func TestStoppedMemberIsRolledBackAfterAFailedStep(t *testing.T) {
	afterFailure := func(r *stubRun) error {
		r.states.set(C, changeRecorded)
		_, err := r.changes().rollBackFailedMembers(t.Context(), r.view, errStub)
		return err
	}
	c := changeOnC(editsConf, restarts)
	require.ErrorContains(t, afterFailure(newStubRun(t, Voters(3).Stop(C).View()).recorded(C, c)), editedSince)
	require.Equal(t, errStub, afterFailure(newStubRun(t, Voters(3).View()).recorded(C, c)), "it still runs")
	unknown := afterFailure(newStubRun(t, Voters(3).Stop(C).View()).withDamagedRecord())
	require.ErrorIs(t, unknown, errStub)
	require.ErrorContains(t, unknown, damagedRecord)
}

func logOfC(text string) Change {
	return FactsOf(C, func(f *host.Facts) { f.Journals = map[string]string{config.UnitName: text} })
}

const (
	loggedWarning = `{"level":"warn","msg":"failed to reach the peer URL","error":"Get https://10.0.0.1:2380/version: no route to host"}` + "\n"
	loggedFatal   = `{"level":"fatal","msg":"discovery failed","error":"error validating peerURLs"}` + "\n"
)

func TestWhyDown(t *testing.T) {
	whyDown := func(v view.View) string { return newStubRun(t, v).changes().whyDown(t.Context(), v, C, errStub) }
	require.Contains(t, whyDown(Voters(3).Silent(C).UnitIs("failed", C).Edit(logOfC(loggedFatal)).View()), "exits after the change")
	require.Contains(t, whyDown(Voters(3).Silent(C).UnitIs("failed", C).Edit(logOfC(loggedWarning+loggedFatal)).View()), "before it: ")

	portTaken := `{"level":"fatal","msg":"discovery failed","error":"listen tcp :2380: bind: address already in use"}`
	require.NotContains(t, whyDown(Voters(3).Silent(C).UnitIs("failed", C).Edit(logOfC(loggedWarning+portTaken)).View()), "before it: ", "the cause is known")
	require.Contains(t, whyDown(Voters(3).Partition(C).UnitIs("failed", C).Edit(logOfC(loggedFatal)).View()), "does not serve after the change")
}

func TestOnlyTheLogOfATroubledMemberIsQuoted(t *testing.T) {
	quotesLog := func(v view.View) bool {
		r := newStubRun(t, v)
		require.ErrorIs(t, r.withMemberLog(t.Context(), v, C, errStub), errStub)
		return r.hosts[C].questions > 0
	}
	row := Rows(t, quotesLog)
	row("it serves", Voters(3), false)
	row("it does not answer", Voters(3).Silent(C), true)
}

func TestIsResumed(t *testing.T) {
	liveFile := func(c *statedir.Change) { c.Files = []statedir.ReplacedFile{{Path: config.ServerCertPath, Live: true}} }
	old := func(c *statedir.Change) { c.Time = Now().Add(-resumeWindow - time.Second) }
	auth := func(on bool) Change { return Reports(func(l *view.Look) { l.Auth = &view.AuthState{On: on} }) }
	const all = statedir.WholeCluster
	for _, c := range []struct {
		situation, host string
		change          statedir.Change
		view            view.View
		want            bool
	}{
		{"a restart of the same command", C, changeOnC(restarts), Voters(3).View(), true},
		{"of another command", C, changeOnC(restarts, func(c *statedir.Change) { c.Procedure = "upgrade" }), Voters(3).View(), false},
		{"more than an hour ago", C, changeOnC(restarts, old), Voters(3).View(), false},
		{"in a cluster that was replaced", C, changeOnC(restarts, func(c *statedir.Change) { c.Cluster++ }), Voters(3).View(), false},
		{"no member answers", C, changeOnC(restarts), Voters(3).Stop().View(), true},
		{"its host is down", C, changeOnC(restarts), Voters(3).CutSSH(C).View(), false},
		{"its host has left the inventory", C, changeOnC(restarts), Voters(3).NotInspected(C).View(), false},
		{"its member was removed", C, changeOnC(restarts), Voters(3).Unlist(C).View(), false},
		{"a certificate, which needs no restart", C, changeOnC(liveFile), Voters(3).View(), true},
		{"a setting that has not taken effect", C, changeOnC(editsConf), Voters(3).View(), false},
		{"authentication is enabled", all, changeOnC(), Voters(3).Edit(auth(true)).View(), true},
		{"authentication may be enabled", all, changeOnC(), Voters(3).View(), true},
		{"authentication is off", all, changeOnC(), Voters(3).Edit(auth(false)).View(), false},
		{"authentication while no member answers", all, changeOnC(), Voters(3).Stop().View(), false},
	} {
		t.Run(c.situation, func(t *testing.T) { require.Equal(t, c.want, isResumed(c.change, stubProcedure{}, c.view, c.host)) })
	}
}

func TestAwaitsStart(t *testing.T) {
	row := Rows(t, func(v view.View) bool { return awaitsStart(v, C, changeOnC(restarts)) })
	row("the old process runs", Voters(3), true)
	row("it was stopped", Voters(3).Stop(C), true)
	row("a new process runs", Voters(3).Edit(newProcess(C)), false)
	row("the new process has failed", Voters(3).UnitIs("failed", C), false)
	require.False(t, awaitsStart(Voters(3).View(), C, changeOnC()), "a change without a restart")
}

func TestInterruptedEnableAuthIsChecked(t *testing.T) {
	r := newStubRun(t, Voters(3).View()).recorded(statedir.WholeCluster, changeOnC(func(c *statedir.Change) { c.Member = 0 }))
	_, err := r.changes().resume(t.Context(), r.view)
	require.NoError(t, err)
	require.Zero(t, r.recordOf(statedir.WholeCluster), "no later run may disable authentication")
}

func patroniProbe(clientHost, memberHost string, outcome probe.Outcome) view.ClientProbe {
	return view.ClientProbe{Host: clientHost, Kind: clients.Patroni, MemberHost: memberHost,
		Endpoint: "https://" + memberHost + ":2379", Outcome: outcome}
}

func TestAcceptsLockout(t *testing.T) {
	for waiver, want := range map[string]bool{
		"clients-accepted":             true,
		"clients-accepted:" + Stranger: true, // the client's host
		"clients-accepted:" + C:        true, // the member's host
		"clients-accepted:" + B:        false,
		"clients-trust:" + Stranger:    true,
		"clients-trust:" + C:           false, // that safeguard is about the clients on a host
		"spare":                        false,
	} {
		t.Run(waiver, func(t *testing.T) {
			r := clientChecker{waiter: waiter{recorder: recorder{Runner: &Runner{Waive: []string{waiver}}}}}
			require.Equal(t, want, r.acceptsLockout(patroniProbe(Stranger, C, probe.Rejected)))
		})
	}
}

func TestIsCutOffFromOthers(t *testing.T) {
	failed := patroniProbe(Stranger, C, probe.Unreachable)
	isCutOff := func(other view.ClientProbe) bool {
		return isCutOffFromOthers(failed, []view.ClientProbe{failed, other})
	}
	require.True(t, isCutOff(patroniProbe(Stranger, B, probe.Unreachable)), "it reaches no member")
	require.False(t, isCutOff(patroniProbe(Stranger, B, probe.Accepted)), "it reaches another member")
	require.False(t, isCutOff(patroniProbe(A, B, probe.Unreachable)), "another client's failure is no excuse")
}

func TestOnlyAnAdvertisedEndpointFollowsANewPort(t *testing.T) {
	const newURL = "https://" + C + ":12379"
	v := Voters(3).Set("advertise-client-urls", newURL, C).
		Edit(Installation(C, func(in *member.Installation) { in.Wanted.ClientURL = newURL })).View()
	p := patroniProbe(Stranger, C, probe.Accepted)
	p.Discovers = true
	require.Equal(t, newURL, afterChange(v, p).Endpoint)
	p.Endpoint = "https://127.0.0.1:2379"
	require.Equal(t, p.Endpoint, afterChange(v, p).Endpoint)
}

func TestAdviceAfterALockoutFollowsItsCause(t *testing.T) {
	const general, commonName = "first configure the clients", "without a common name"
	for _, c := range []struct {
		situation string
		stage     probe.Stage
		link      probe.Link
		hint      string
	}{
		{"the gateway rejects the certificate", probe.StageClientCert, probe.LinkWorks, commonName},
		{"the handshake rejects it", probe.StageClientCert, probe.LinkFails, general},
		{"the login fails", probe.StageLogin, probe.LinkWorks, general},
	} {
		t.Run(c.situation, func(t *testing.T) {
			p := patroniProbe(Stranger, C, probe.Rejected)
			p.Stage, p.Link, p.Reason = c.stage, c.link, "CommonName of client" // the words do not count
			r := newStubRun(t, Voters(3).View())
			now := r.clients().compare(C, []string{requestKey(p)}, []view.ClientProbe{p})
			require.True(t, now.rejected)
			r.recorded(C, statedir.Change{Failure: now.failure()}) // an interrupted rollback gives the same advice
			err := refusalAfterRollback(r.view, C, *r.recordOf(C).Failure, "")
			require.Contains(t, plan.RefusalsIn(err)[0].Hint.String(), c.hint)
		})
	}
}
