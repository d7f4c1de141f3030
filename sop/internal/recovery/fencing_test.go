package recovery

import (
	"fmt"
	"testing"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// stoppedEtcd is newOutage with all members stopped, and a replica that is set up to follow a.
func stoppedEtcd() *outage {
	o := newOutage().b(aReplica, followsA)
	o.site = viewtest.New().Stop(hostA, hostB, hostC).Unconfirmed()
	return o
}

func (o *outage) survivorShows(holder string) *outage {
	o.site.Edit(func(v *view.View) {
		v.SurvivingLeaderKeys = map[string]string{viewtest.ScopePrefix: holder}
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

func failed(on string, ids ...plan.StepID) func(*view.View) {
	attempts := map[view.Attempt]bool{}
	for _, id := range ids {
		attempts[view.Attempt{StepID: string(id), Host: on, Prefix: viewtest.ScopePrefix}] = true
	}
	return func(v *view.View) { v.FailedAttempts = attempts }
}

func waiving(waiver string) func(*view.View) {
	return func(v *view.View) { v.WaivedSafeguards = []string{waiver} }
}

func (o *outage) with(edits ...func(*view.View)) *outage {
	for _, edit := range edits {
		o.site.Edit(edit)
	}
	return o
}

func userTagged(i *Instance) {
	i.Config.NoFailover = true
	i.Status.Tags.NoFailover = []byte("true")
}

func excluded(i *Instance) { i.Fence = view.Fence{By: "startMember", Stopped: true, Excluded: true} }

func TestWhoIsFenced(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	o := stoppedEtcd
	equal := func() *outage { return o().b(aReplica, followsA, caughtUp) }
	row("the same WAL", equal(), "fence start")
	row("and the primary's Patroni waits", equal().a(aDownPrimary, portIsClosed), "fence")
	row("and an alarm", equal().full(), "fence start")
	row("and a slot that only the primary has", equal().a("stopped primary slot"), "fence tag:b start")
	row("and a silent replica", equal().c("silent"), "fence+pause unfenced:c doubt")
	row("and a primary without its Patroni, which goes on writing", equal().a(anOrphan), "fence tag:b start")
	row("and an earlier stop", equal().c(aDownReplica, caughtUp, heldBy("startMember")), "fence start")
	row("and nobody has led", equal().a(aDownReplica), "fence")

	row("the replica lags", o(), "fence tag:b start")
	row("the primary is demoted", o().a(aReplica, startedAt(1)), "fence tag:b")
	row("a stopped replica would start at a boot", o().c(aDownReplica, followsA), "fence tag:b tag:c start")
	row("an instance has no data", o().a(aReplica, startedAt(1)).c("empty"), "fence tag:b tag:c")
	row("the user has tagged the replica", o().b(aReplica, followsA, userTagged), "fence start")
	row("and Patroni has not loaded that", o().b(aReplica, followsA, func(i *Instance) { i.Config.NoFailover = true }), "fence tag:b start")
	row("an earlier run has tagged it", o().b(aReplica, followsA, userTagged, func(i *Instance) { i.Fence.By = "startMember" }), "fence tag:b start")
	row("an excluded instance is no doubt", o().c("stopped replica diverged", excluded), "fence tag:b start")
}

func TestWhenTheTagIsNotEnough(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	o := stoppedEtcd
	withSlots := func(i *Instance) { i.Data.Config = []byte(`{"slots":{"s":{"type":"physical"}}}`) }
	row("they have diverged", o().b("running replica diverged", followsA), "fence+pause stop:a stop:b doubt")
	row("a waiver gives that one up", o().b("running replica diverged", followsA).with(waiving("postgres-leader:"+hostB)), "fence+pause stop:b")
	row("the leader key names the replica", o().survivorShows("b"), "fence+pause stop:b")
	row("it may, because that follows nobody", o().b(aReplica), "fence stop:b start")
	row("a survivor shows that it does not", o().b(aReplica).survivorShows("a"), "fence tag:b start")
	row("there are permanent slots", o().a(aDownPrimary, withSlots), "fence stop:b start")
	row("its Patroni does not show its tags", o().a(aDownPrimary, portIsClosed).b(aDownReplica, followsA, hangs), "fence stop:b")
	row("its Patroni waits for etcd", o().b(aDownReplica, followsA, portIsClosed), "fence tag:b start")
	row("its Patroni has no file", o().b(aReplica, followsA, func(i *Instance) { i.Config.Path = "/missing" }), "fence stop:b start")
	row("its file is not fully known", o().b(aReplica, followsA, func(i *Instance) { i.Config.Unreadable = errNotFound }), "fence stop:b start")
	row("its Patroni runs outside its unit", o().b(aReplica, followsA, func(i *Instance) { i.PatroniRuns = false }), "fence stop:b start")
	row("its Patroni runs below a script", o().with(viewtest.FactsOf(hostB, func(f *host.Facts) {
		f.Processes = map[string][]host.Process{"patroni": {{PID: 8, Unit: "patroni.service"}}}
	})).b(aReplica, followsA, func(i *Instance) { i.Config.Kind = clients.Patroni }), "fence stop:b start")
	row("the user takes care of it", o().with(waiving("patroni-paused:"+hostB)), "fence+pause unfenced:b refuse")
	row("or of all", o().with(waiving("patroni-paused")), "fence+pause unfenced:b refuse")
	row("the tag has failed", o().with(failed(hostB, plan.StepTagPatroni)), "fence stop:b start")
	row("so has the stop", o().with(failed(hostB, plan.StepTagPatroni, plan.StepStopPatroni)), "fence+pause unfenced:b refuse")
	row("it takes a base backup", o().c("empty", busyWith(activity.BaseBackup)).with(failed(hostC, plan.StepTagPatroni)),
		"fence+pause tag:b unfenced:c doubt")
}

func TestWhenFencesNeedAPause(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	o := stoppedEtcd
	row("a survivor has the key", o().survivorShows("a"), "fence tag:b start")
	row("a survivor lacks it", o().survivorShows(""), "fence+pause tag:b")
	row("it expires under an alarm", o().full("leader", "a"), "fence+pause tag:b")
	row("it expires in a lockout by certificates", o().by(Repair{LetsIn: true, MayEndLockout: true}), "fence+pause tag:b")
	row("a replica is silent", o().c("silent"), "fence+pause tag:b unfenced:c doubt")
	row("the key names that one", o().c("silent").survivorShows("c"), "fence+pause tag:b unfenced:c spared:a doubt")

	withoutA := func() *outage { return o().a("silent").c(aReplica, followsA) }
	synchronous := configured(`{"synchronous_mode":true}`)
	row("the primary is silent, and may still take the lead", withoutA(), "fence tag:b tag:c unfenced:a")
	row("its key is gone", withoutA().survivorShows(""), "fence+pause tag:b tag:c unfenced:a doubt")
	row("it is given up", withoutA().with(waiving("postgres-leader:"+hostA)), "fence+pause tag:c unfenced:a")
	row("it may have a synchronous standby", withoutA().b(aReplica, followsA, synchronous), "fence+pause tag:b tag:c unfenced:a doubt")
	row("a replica is silent too", o().a("silent").c("silent"), "fence+pause unfenced:a unfenced:c spared:b doubt")
}

func TestARunThatFindsAnIdleLeaderKey(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	o := func(keys ...string) *outage {
		return stoppedEtcd().serving(append([]string{"leader", "a"}, keys...)...).by(Repair{Target: "startMember"})
	}
	row("its holder does not lead", o(), "pause")
	row("and no replica lags", o().b(aReplica, caughtUp), "fence start")
	row("its host has died while etcd served", o().a("silent"), "nothing")
	row("it does", o().a("running primary"), "nothing")
	row("it may", o().a(anOrphan, hangs), "nothing")
	row("the key has expired", o("leader", "").b(aReplica, caughtUp), "nothing")
	row("the command starts no member", o().by(Repair{Target: "defrag"}), "nothing")
	row("an alarm", o().b(aReplica, caughtUp).full("leader", "a"), "nothing")
	row("a pause", o("config", `{"pause":true}`), "nothing")
	row("a standby cluster", o("config", `{"standby_cluster":{"host":"x"}}`), "nothing")
	row("all Patronis are stopped", o().b(aDownReplica), "nothing")
	row("the v2 API", o().b(aReplica, followsA, onV2API), "fence tag:b start")
}

func TestWhatBecameOfAnAbandonedKey(t *testing.T) {
	o := stoppedEtcd() // the primary is at 9, and the replica at 5
	kept := view.KeptKey{Name: "a", Host: hostA, WAL: o.instances[0].WAL, Lagging: []string{"b"}}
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

func TestWhenAScopeHasAPrimaryAgain(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) bool { return o.scope().checkHasPrimary() == nil })
	withKey := func() *outage { return newOutage().serving("leader", "a") }
	row("it runs, and has the key", withKey().a("running primary"), true)
	row("it lacks the key", newOutage().serving().a("running primary"), false)
	row("it is not promoted yet", withKey().a(aReplica).b("running replica streaming"), false)
	row("it is silent", withKey().a("silent"), false)
	row("it is silent, and feeds a replica", withKey().a("silent").b("running replica streaming"), true)
}

func TestWaitsFollowTheSettings(t *testing.T) {
	row := viewtest.RowsOf(t, func(config string) [2]float64 {
		timing := timingOf(dcs.ParseConfig([]byte(config)))
		return [2]float64{timing.ReadTime().Seconds(), timing.ReturnTime().Seconds()}
	})
	row("the defaults", `{}`, [2]float64{30, 90})
	row("slow", `{"ttl":120,"loop_wait":20,"retry_timeout":"30"}`, [2]float64{80, 270})
	row("fast", `{"ttl":20,"loop_wait":2,"retry_timeout":5}`, [2]float64{12, 90})
	row("invalid", `{"ttl":-1,"loop_wait":"x"}`, [2]float64{30, 90})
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
		v.ResolvedAddresses = resolved
		return readSite(v).hostAt("db")
	})
	type names = map[string][]string
	row("the name has the host's address", names{"db": {hostB}}, hostB)
	row("both resolve to one address", names{"db": {"10.9.9.9"}, hostB: {"10.9.9.9"}}, hostB)
	row("that address is loopback", names{"db": {"127.0.1.1"}, hostB: {"127.0.1.1"}}, "db")
	row("it does not resolve", nil, "db")
}
