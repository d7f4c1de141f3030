package recovery

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/patroni"
)

// stoppedEtcd is newOutage with all members stopped, and a replica that is set up to follow a.
func stoppedEtcd() *outage {
	o := newOutage().b(aReplica, followsA)
	o.site = viewtest.New().Stop(hostA, hostB, hostC).Unconfirmed()
	return o
}

func (o *outage) where(change func(*viewtest.Site)) *outage {
	change(o.site)
	return o
}

func (o *outage) survivorShows(holder string) *outage {
	o.site.Edit(func(v *view.View) {
		view.ExtrasOf(v).SurvivingLeaderKeys = map[string]string{viewtest.ScopePrefix: holder}
	})
	return o
}

func caughtUp(i *Instance) {
	same := instance("b "+aReplica, 1, 9)
	i.WAL, i.checksums, i.tail = same.WAL, same.checksums, same.tail
}

func configured(text string) func(*Instance) {
	return func(i *Instance) { i.Data.Config = []byte(text) }
}

func TestWhichRepairNeedsNoPause(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	o := stoppedEtcd
	equal := func() *outage { return o().b(aReplica, followsA, caughtUp) }
	row("the same WAL", equal(), "leave start")
	row("and the primary's Patroni waits", equal().a(aDownPrimary, portIsClosed), "leave")
	row("and an alarm", equal().full(), "leave start")
	row("and a slot that only the primary has", equal().a("stopped primary slot"), "keep start")
	row("and a silent replica", equal().c("silent"), "keep start")
	row("and a primary without its Patroni", equal().a(anOrphan), "hold b")
	row("and an earlier stop", equal().c(aDownReplica, caughtUp, heldBy("startMember")), "hold b c")
	row("and nobody has led", equal().a(aDownReplica), "leave")

	row("the replica lags", o(), "keep start")
	row("the primary is demoted", o().a(aReplica, startedAt(1)), "keep")
	row("they have diverged", o().b("running replica diverged", followsA), "hold a b doubt")
	row("a demoted primary excuses an instance without data", o().a(aReplica, startedAt(1)).c("empty"), "keep")
	row("an alarm", o().full("leader", "a"), "hold b")
	row("a member hangs", o().where(func(s *viewtest.Site) { s.UnitIs("active", hostA).Hang(hostA) }), "hold b")
	row("a member waits for the others", o().where(func(s *viewtest.Site) { s.UnitIs("activating", hostA).Hang(hostA) }), "keep start")
	row("a member has a leader", newOutage().b(aReplica, followsA), "hold b")
	row("a certificate may have expired", o().by(Repair{LetsIn: true, MayEndLockout: true}), "hold b")
	row("a survivor has the key", o().survivorShows("a"), "keep start")
	row("a survivor lacks it", o().survivorShows(""), "hold b")
	row("a survivor has another holder", o().survivorShows("b"), "hold b")
	row("the replica follows nobody", o().b(aReplica), "hold b")
	row("a stopped one follows nobody", o().c(aDownReplica), "keep start")
	row("no instance is known to have led", o().a(aDownReplica), "hold b")
	row("the primary's Patroni is stopping", o().a(aDownPrimary, portIsClosed, func(i *Instance) { i.isStopping = true }), "hold b")
	row("primary_start_timeout is 0", o().a(aDownPrimary, configured(`{"primary_start_timeout":0}`)), "hold b")
	row("so is its former name", o().a(aDownPrimary, configured(`{"master_start_timeout":"0"}`)), "hold b")

	withoutA := func() *outage { return o().a("silent").c(aReplica, followsA) }
	row("the primary is silent, and one replica lags", withoutA(), "keep ask")
	row("a survivor names that primary", withoutA().survivorShows("a"), "keep ask")
	row("a survivor names the lagging replica", withoutA().survivorShows("c"), "hold c ask")
}

func TestASecondRunKeepsTheKey(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	o := func(keys ...string) *outage {
		return stoppedEtcd().serving(append([]string{"leader", "a"}, keys...)...).by(Repair{Target: "startMember"})
	}
	row("its holder does not lead", o(), "keep start")
	row("it does", o().a("running primary"), "nothing")
	row("it may", o().a(anOrphan, hangs), "nothing")
	row("the key has expired", o("leader", "").b(aReplica, caughtUp), "nothing")
	row("the command starts no member", o().by(Repair{Target: "defrag"}), "nothing")
	row("an alarm", o().b(aReplica, caughtUp).full("leader", "a"), "nothing")
	row("a pause", o("config", `{"pause":true}`), "nothing")
	row("a standby cluster", o("config", `{"standby_cluster":{"host":"x"}}`), "nothing")
	row("all Patronis are stopped", o().b(aDownReplica), "nothing")
	row("the v2 API", o().b(aReplica, followsA, onV2API), "nothing")
}

// A moment is what a KeyWatch sees some time after its first reading, at which the report was the same.
type moment struct {
	*outage
	holder string
	after  time.Duration
	report PatroniReport
	more   map[string]string
}

func (m moment) verdict() string {
	keys := view.MergeFacts(map[string]string{"initialize": systemID, "leader": m.holder}, m.more)
	w := m.scope().WatchKey(m.site.View())
	w.Judge(keys, m.report, viewtest.Now())
	verdict, _ := w.Judge(keys, m.report, viewtest.Now().Add(m.after))
	return []string{"renew", "release", "pause", "paused"}[verdict]
}

func reports(m patroni.Member, holdsKey bool) PatroniReport {
	return PatroniReport{Status: dcs.Report{Member: m}, HoldsKey: holdsKey}
}

func TestHowLongAKeyIsKept(t *testing.T) {
	row := viewtest.RowsOf(t, moment.verdict)
	const limit, late, overdue = 40 * time.Second, 41 * time.Second, CrashRecoveryTime + time.Second
	o := stoppedEtcd()
	starting := patroni.Member{State: "starting", Role: "replica"}
	primary := patroni.Member{State: "running", Role: "primary"}
	row("its Patroni is silent", moment{outage: o, holder: "a", after: limit}, "renew")
	row("for too long", moment{outage: o, holder: "a", after: late}, "pause")
	row("but its settings are slow", moment{outage: stoppedEtcd().a(aDownPrimary, configured(`{"loop_wait":20}`)), holder: "a", after: late}, "renew")
	row("it answers, and has not reached etcd", moment{outage: o, holder: "a", after: late, report: reports(starting, false)}, "pause")
	row("it recovers from the crash", moment{outage: o, holder: "a", after: late, report: reports(starting, true)}, "renew")
	row("for a very long time", moment{outage: o, holder: "a", after: overdue, report: reports(starting, true)}, "release")
	row("it is not promoted yet", moment{outage: o, holder: "a", report: reports(patroni.Member{State: "running", Written: 9}, true)}, "renew")
	row("it is the primary", moment{outage: o, holder: "a", report: reports(primary, true)}, "release")
	row("the key is gone", moment{outage: o, report: reports(primary, false)}, "pause")
	row("it names another", moment{outage: o, holder: "b"}, "pause")
	row("a failover is pending", moment{outage: o, holder: "a", more: map[string]string{"failover": `{"member":"b"}`}}, "pause")
	row("one has ended", moment{outage: o, holder: "a", more: map[string]string{"failover": "{}"}}, "renew")
	row("somebody has paused it", moment{outage: o, more: map[string]string{"config": `{"pause":true}`}}, "paused")
	row("it uses another etcd", moment{outage: o, more: map[string]string{"initialize": ""}}, "release")

	o = stoppedEtcd().a("silent").c(aReplica, followsA)
	at := func(position int64, isUnlocked bool) PatroniReport {
		return reports(patroni.Member{State: "running", Role: "replica", Written: position, Unlocked: isUnlocked}, false)
	}
	row("the replica has replayed its WAL", moment{outage: o, holder: "a", report: at(5, false)}, "release")
	row("it has not reached etcd", moment{outage: o, holder: "a", report: at(5, true)}, "renew")
	row("it still replays", moment{outage: o, holder: "a", report: at(4, false)}, "renew")
	row("it has stopped short", moment{outage: o, holder: "a", after: late, report: at(4, false)}, "pause")
	row("it starts", moment{outage: o, holder: "a", after: late, report: reports(starting, false)}, "renew")
	row("it never ends that", moment{outage: o, holder: "a", after: overdue, report: reports(starting, false)}, "pause")
	row("the silent primary's name is new", moment{outage: o, holder: "x"}, "renew")
	row("the lagging replica has the key", moment{outage: o, holder: "c"}, "pause")
	row("nobody has it", moment{outage: o}, "pause")
}

func TestOnlyThePageLeaderShowsThatPatroniHasTheKey(t *testing.T) {
	o := stoppedEtcd()
	v := o.site.View()
	w, h := o.scope().WatchKey(v), view.HostOrZero(v, hostA)
	for status, want := range map[int]bool{http.StatusOK: true, http.StatusServiceUnavailable: false} {
		h.Facts.HTTP = map[string]host.Reply{view.InstanceURL(v, h, w.Primary.Config, "leader"): {Status: status}}
		require.Equal(t, want, w.ReportOf(v, h).HoldsKey)
	}
}

func TestWhatBecameOfAnAbandonedKey(t *testing.T) {
	o := stoppedEtcd() // the primary is at 9, and the replica at 5
	kept := o.scope().WatchKey(o.site.View()).Record("startMember")
	row := viewtest.RowsOf(t, func(o *outage) string {
		fate := o.scope().fateOf(kept, nil)
		return fmt.Sprintf("lost=%t open=%t", fate.Loss != "", fate.IsOpen)
	})
	const settled, open, lost, gone = "lost=false open=false", "lost=false open=true", "lost=true open=true", "lost=true open=false"
	now := func(keys ...string) *outage { return stoppedEtcd().serving(keys...) }
	row("nobody leads", now("leader", ""), open)
	row("the key still names the last primary", now("leader", "a"), open)
	row("that one leads", now("leader", "a").a("running primary"), settled)
	row("the replica has just taken the key", now("leader", "b"), lost)
	row("its timeline lacks WAL", now("leader", "b", "history", "[[1,5]]"), lost)
	row("and the last primary follows it", now("leader", "b", "history", "[[1,5]]").a("running replica streaming"), gone)
	row("it had caught up", now("leader", "b", "history", "[[1,9]]"), settled)
	row("an instance that was silent has just taken the key", now("leader", "x"), open)
	row("the scope has another database", now("leader", "b", "initialize", "7000000000000000002"), settled)
}

func TestTheRowsAtRisk(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) string {
		_, instances, _ := strings.Cut(o.scope().WatchKey(o.site.View()).DescribeRowsAtRisk(), "promotes ")
		return instances
	})
	equal := func() *outage { return stoppedEtcd().b(aReplica, followsA, caughtUp) }
	row("a replica lags", stoppedEtcd(), "b on "+hostB+", which lacks 4 B of WAL.")
	row("it lacks a slot", equal().a("stopped primary slot"), "b on "+hostB+".")
	row("a replica is silent", equal().c("silent"), "c on "+hostC+", which cannot be read.")
	row("the last primary is", equal().a("silent").c(aReplica, followsA), "c on "+hostC+", which lacks 5 B of WAL.")
}

func TestWhenAScopeHasAPrimaryAgain(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) bool { return o.scope().CheckHasPrimary() == nil })
	withKey := func() *outage { return newOutage().serving("leader", "a") }
	row("it runs, and has the key", withKey().a("running primary"), true)
	row("it lacks the key", newOutage().serving().a("running primary"), false)
	row("it is not promoted yet", withKey().a(aReplica).b("running replica streaming"), false)
	row("it is silent", withKey().a("silent"), false)
	row("it is silent, and feeds a replica", withKey().a("silent").b("running replica streaming"), true)
}

func TestWaitsFollowTheSettings(t *testing.T) {
	row := viewtest.RowsOf(t, func(config string) [3]float64 {
		timing := timingOf(dcs.ParseConfig([]byte(config)))
		return [3]float64{timing.ReadTime().Seconds(), timing.reconnectTime().Seconds(), timing.ReturnTime().Seconds()}
	})
	row("the defaults", `{}`, [3]float64{30, 40, 90})
	row("slow", `{"ttl":120,"loop_wait":20,"retry_timeout":"30"}`, [3]float64{80, 80, 270})
	row("fast", `{"ttl":20,"loop_wait":2,"retry_timeout":5}`, [3]float64{12, 19, 90})
	row("invalid", `{"ttl":-1,"loop_wait":"x"}`, [3]float64{30, 40, 90})
}

func TestEqualReplicasAreRankedByPriority(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) string { return Decide(o.scope(), view.Pause{}, nil).Primary.Name })
	o := func() *outage { return newOutage().a(aDownReplica) }
	inFile := func(i *Instance) { i.Config.FailoverPriority = "2" }
	row("no tag", o().b(aDownReplica, caughtUp), "a")
	row("in the file", o().b(aDownReplica, caughtUp, inFile), "b")
	row("as Patroni has loaded it", o().a(aReplica).b(aReplica, caughtUp, func(i *Instance) { i.Status.Tags.Priority = []byte("2") }), "b")
	row("it lags", o().b(aDownReplica, inFile), "a")
	row("the other was the primary", newOutage().b(aDownReplica, caughtUp, inFile), "a")
}

func TestAHostIsOneHostByNameAndByAddress(t *testing.T) {
	row := viewtest.RowsOf(t, func(resolved map[string][]string) string {
		v := viewtest.New().View()
		view.ExtrasOf(&v).ResolvedAddresses = resolved
		return readSite(v).hostAt("db")
	})
	type names = map[string][]string
	row("the name has the host's address", names{"db": {hostB}}, hostB)
	row("both resolve to one address", names{"db": {"10.9.9.9"}, hostB: {"10.9.9.9"}}, hostB)
	row("that address is loopback", names{"db": {"127.0.1.1"}, hostB: {"127.0.1.1"}}, "db")
	row("it does not resolve", nil, "db")
}

func TestWhenTheStoredPositionIsCorrected(t *testing.T) {
	o := stoppedEtcd() // the primary is at 9, and the replica at 5
	row := viewtest.RowsOf(t, func(changed map[string]string) string {
		keys := map[string]string{"leader": "a", "config": `{"maximum_lag_on_failover":2}`, "status": `{"optime":7,"slots":{"s":1}}`}
		return o.scope().WatchKey(o.site.View()).CurrentStatus(view.MergeFacts(keys, changed))
	})
	type keys = map[string]string
	row("the replica would pass", nil, `{"optime":9,"slots":{"s":1}}`)
	row("it is within the limit", keys{"config": `{"maximum_lag_on_failover":4}`}, "")
	row("etcd shows its lag already", keys{"status": `{"optime":8}`}, "")
	row("etcd has no position", keys{"status": ""}, "")
	row("another instance has the key", keys{"leader": "b"}, "")
}
