package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/patroni"
)

func TestWhichDoubtTheLeaderKeyCannotSettle(t *testing.T) {
	row := viewtest.RowsOf(t, func(i Instance) bool { return Doubt{Instance: i}.needsRule() })
	givenUp := func(i *Instance) { i.standing.isGivenUp = true }
	snapshot := changed(instance("b stopped replica", 1, 5), func(i *Instance) { i.standing.isSnapshot = true })
	row("the position in etcd", snapshot, true)
	row("that position is given up", changed(snapshot, givenUp), false)
	row("an instance with data is given up", changed(instance("b stopped replica", 1, 5), givenUp), true)
}

func TestWhichMemberMayExpireLeases(t *testing.T) {
	row := viewtest.RowsOf(t, func(s *viewtest.Site) bool { return mayExpireLeases(s.Stop(hostB, hostC).Unconfirmed().View()) })
	row("it hangs", viewtest.New().Hang(hostA), true)
	row("it answers, and has no leader", viewtest.New().Leaderless(), false)
	row("its login times out for that reason", viewtest.New().Fail(etcdclient.ErrLoginWithoutLeader.Error(), hostA), false)
}

func TestWhichHolderARepairExpects(t *testing.T) {
	expects := func(o *outage, holder string) bool { return o.scope().WatchKey(o.site.View()).expects(holder) }
	withoutA := stoppedEtcd().a("silent").c(aReplica, followsA)
	require.False(t, expects(stoppedEtcd(), "x"), "an unknown one, although the last primary was read")
	require.True(t, expects(withoutA, "b"), "the chosen replica")
	require.False(t, expects(withoutA, ""), "nobody")
}

func TestAmongEqualInstancesOnlyTheLastPrimaryIsStarted(t *testing.T) {
	row := viewtest.RowsOf(t, func(words string) bool {
		r := Return{Precaution: LeaveToPatroni}
		r.Primary = instance(words, 1, 9)
		return r.StartsPatroni()
	})
	row("it has led", "a stopped primary", true)
	row("it has not", "a stopped replica", false)
}

func TestWhenAReplicaHasOvertakenThePrimary(t *testing.T) {
	check := func(o *outage, holder string) error {
		return o.scope().WatchKey(o.site.View()).CheckNotOvertaken(dcs.Keys{"leader": holder})
	}
	require.Error(t, check(stoppedEtcd(), "b"))
	require.NoError(t, check(stoppedEtcd(), "a"))
	require.NoError(t, check(stoppedEtcd().b(aDownReplica), "b"), "no Patroni runs that could promote it")
}

func TestWhatCountsAsProgress(t *testing.T) {
	row := viewtest.RowsOf(t, moment.verdict)
	const late, overdue = 41 * time.Second, CrashRecoveryTime + time.Second
	withoutA := stoppedEtcd().a("silent").c(aReplica, followsA) // b is chosen, at 5
	replaying := patroni.Member{State: "running", Role: "replica", Written: 4}
	starting := patroni.Member{State: "starting", Role: "replica", Written: 5}
	unlocked := patroni.Member{State: "starting", Role: "replica", Unlocked: true}
	row("the last primary never takes its key", moment{outage: stoppedEtcd(), holder: "a", after: overdue, report: reports(starting, false)}, "pause")
	row("the replica has the key", moment{outage: withoutA, holder: "b", after: late, report: reports(replaying, true)}, "renew")
	row("it only claims that", moment{outage: withoutA, holder: "a", after: late, report: reports(replaying, true)}, "pause")
	row("for a very long time", moment{outage: withoutA, holder: "a", after: overdue, report: reports(starting, true)}, "pause")
	row("it has all WAL, and still starts", moment{outage: withoutA, holder: "a", report: reports(starting, false)}, "renew")
	row("it starts without etcd", moment{outage: withoutA, holder: "a", after: late, report: reports(unlocked, false)}, "pause")

	keys := dcs.Keys{"initialize": systemID, "leader": "a"}
	w := withoutA.scope().WatchKey(withoutA.site.View())
	w.Judge(keys, reports(patroni.Member{State: "running", Role: "replica", Written: 3}, false), viewtest.Now())
	verdict, _ := w.Judge(keys, reports(replaying, false), viewtest.Now().Add(late))
	require.Equal(t, RenewKey, verdict, "its position moves")
}
