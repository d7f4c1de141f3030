package judge

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/host"
)

func (l *lab) dial() workload.Dial {
	dial, err := l.ev.Rig.Dial(embedded.Client)
	require.NoError(l.t, err)
	return dial
}

// disaster makes the script begin with whatever has happened so far.
func disaster(l *lab) { l.ev.RecordDisaster(l.ctx, l.dial(), nil) }

func keysRecorded(l *lab) {
	l.ev.RecordKeys(l.ctx)
	l.ev.StopRecordingKeys()
}

func startedAfresh(l *lab) {
	clear(l.keys)
	l.revision = 1
}

func TestWhetherTheClusterWorksBeforeTheScript(t *testing.T) {
	row := rows(t, timed(func(l *lab) string { return fmt.Sprint(l.ev.RecordKeys(l.ctx)) }))
	row("it is new and empty", "0s: true")
	row("there is none yet", "0s: true", noCluster)
	row("there is no CA yet", "0s: true", withoutLayout)
	row("one member is stopped", "0s: true", stopped(A))
	row("two members are stopped", "0s: false", stopped(A, B), withoutQuorum(C))
	row("all run, and none answers", "10s: false", silent(A, B, C))
	row("the lab does not know root's password", "10s: true", rejects("Range", rpctypes.ErrGRPCUserEmpty, A, B, C))
	row("it has lost all data", "0s: false", keysRecorded, startedAfresh)
	row("it was restored from a backup", "0s: true", keysRecorded, startedAfresh, put("/app", "1"))
}

func TestWhatSurvivesADisaster(t *testing.T) {
	row := rows(t, func(l *lab) string {
		notes := l.findings(func() { disaster(l) })
		d := l.ev.Disaster
		return strings.TrimSpace(fmt.Sprintf("%s survives, %v destroyed, load kept: %t %s", d.Survivor, d.Destroyed, d.KeepsLoad, notes))
	})
	row("two hosts are off", "C survives, [] destroyed, load kept: true", loadRuns, poweredOff(A, B))
	row("two hosts are off, without a load", "*load kept: false", poweredOff(A, B))
	row("two members are wiped", "C survives, [A B] destroyed, load kept: false", loadRuns, wiped(A, B))
	row("the first member is behind", "B survives*", func(l *lab) { l.nodes[A].lag = 2 })
	row("all have started afresh", "survives, [A B C] destroyed*", startedAfresh)
	row("a database cannot be read", "B survives, [A] destroyed, * not tested: * on A*", stopped(A))
}

func TestWhenServiceReturns(t *testing.T) {
	row := rows(t, func(l *lab) string {
		scriptEnded := make(chan struct{})
		time.AfterFunc(time.Second, func() { close(scriptEnded) })
		ctx, stop := context.WithTimeout(l.ctx, 2*time.Second)
		defer stop()
		AwaitService(ctx, *l.ev.Disaster, l.ev.Rig, l.dial(), scriptEnded)
		return l.when(time.Now())
	})
	row("a member has keys", "0s", disaster, put("/app", "1"))
	row("the script has started an empty cluster", "0s", wiped(A, B, C), disaster, started(A))
	row("an empty cluster ran before, and counts once the script has ended", "1s", disaster)
	row("no member answers", "2s", wiped(A, B, C), disaster)
}

func TestBackupRestored(t *testing.T) {
	const loadKey, marker = LoadPrefix + "x", rules.MarkerPrefix + "1"
	totalLoss := both(keysRecorded, scriptBegins, wiped(A, B, C), disaster, started(A, B, C))
	declared := func(l *lab) { l.ev.Changes.Intended.Keys = []string{"/app"} }
	row := rows(t, checked(result.BackupCheck), put("/app", "1"), put(loadKey, "1"), put(rules.HarnessPrefix+"lock", "1"))
	row("the backup has everything", "pass: the backup lacked 0 writes", totalLoss)
	row("the backup lacks a write of the load", "pass: the backup lacked 1 write",
		totalLoss, deleted(loadKey), deleted(marker), deleted(rules.HarnessPrefix+"lock"))
	row("the load's own checks judge its writes", passes, loadRuns, keysRecorded, disaster, deleted(loadKey), deleted(marker))
	row("the script deletes a restored key", `violation: the cluster lacks 1 key *"/app"*`, totalLoss, deleted("/app"), deleted(loadKey))
	row("it declares that", "pass: *", declared, totalLoss, deleted("/app"))
	row("it is a key of Patroni", "pass: *", rewrittenByClients("/app"), totalLoss, deleted("/app"))
	row("the cluster is broken, as expected", "not tested: *", totalLoss, failedAsExpected(RecoversCheck))

	judged := func(l *lab) { checked(result.BackupCheck)(l) }
	row = rows(t, listedChanges, put("/app", "1"), leased("/lock", "1"), put("/pg/x", "1"), rewrittenByClients("/pg/"))
	row("a restored key is changed", "* | warning keys-kept", totalLoss, put("/app", "2"), judged)
	row("the clients rewrite their keys", nothing, totalLoss, put("/lock", "2"), put("/pg/x", "2"), judged)
	row("a key that has survived is changed", "* | warning keys-kept", loadRuns, scriptBegins, disaster, put("/app", "2"))
}

func TestFirstWriteAfterADisaster(t *testing.T) {
	lostAt := func(second int) edit {
		return func(l *lab) {
			lost := &check.LostError{Writes: []workload.Op{{Return: time.Duration(second) * time.Second}}}
			checker := check.NoAckedWriteLost()
			checker.Check = func(context.Context, check.Evidence) error { return lost }
			l.ev.RunCheckers(l.ctx, check.Evidence{History: l.ev.History}, checker)
		}
	}
	row := rows(t, func(l *lab) string {
		l.ev.NoteFirstWrite(l.second(5))
		return fmt.Sprintf("after %v, loss: %s", l.ev.Disaster.UntilFirstWrite, l.when(l.ev.Moments[check.NoAckedWriteLost().Name]))
	}, disaster)
	row("writes fail for a while", "after 4s, loss: never", clientsWrite(1), clientsSee(workload.Put, "refused", 6), clientsWrite(9))
	row("the recovery loses an earlier write", "after 4s, loss: 9s", clientsWrite(1, 9), lostAt(1))
	row("a later write is lost", "after 4s, loss: 12s", clientsWrite(9, 12), lostAt(12))
	row("no load ran", "after 0s, loss: never", lostAt(1))
}

func TestWhereAScriptHasLeftTheCluster(t *testing.T) {
	gone := stopped(A, B, C)
	voters := func(l *lab) string { return fmt.Sprint(l.ev.FollowedVoters(l.ctx)) }
	row := rows(t, voters, scriptBegins, monitored)
	row("it is where it was", "[A B C]")
	row("it is stopped", "[A B C]", gone)
	row("its successor is starting", "[D]", gone, unitIs(D, host.Unit{Active: "activating"}))
	row("its successor has failed", "[D]", gone, crashed(D))
	row("its successor is enabled", "[D]", gone, stopped(D))
	row("one of its members still runs", "[A B C]", stopped(A, B), crashed(D))
	row("it serves, and its hosts do not answer", "[A B C]", withoutSSH(A, B, C), crashed(D))
	row("the lab no longer observes it", "[A B C]", gone, crashed(D), after(time.Second), func(l *lab) { l.ev.Quorum.StopMonitor() })
	row("a procedure has taken over", "[A B C]", gone, crashed(D), func(l *lab) { l.ev.Rig.TrustInventory() })
}

func TestHowLongStartingMembersAreAwaited(t *testing.T) {
	row := rows(t, func(l *lab) string {
		l.ev.AwaitStartingMembers(l.ctx)
		l.ev.FollowLogin(l.ctx)
		return l.when(time.Now())
	}, scriptBegins, monitored)
	row("the cluster serves", "0s", silent(C))
	row("all are stopped", "0s", stopped(A, B, C))
	row("one is in a crash loop", "0s", stopped(A, B), crashLoop(C))
	row("one is starting, and never serves", "20s", stopped(A, B), silent(C))
}
