package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An outage is a scope before a repair. Unless it is changed, etcd has no quorum and a member that may still lead,
// the primary a is stopped together with its Patroni, and the replica b runs and lacks rows.
type outage struct {
	site      *viewtest.Site
	instances []Instance
	keys      map[string]string
	repair    Repair
}

func newOutage() *outage {
	o := &outage{
		site:      viewtest.New().Unconfirmed(),
		instances: make([]Instance, 2),
		repair:    Repair{Target: "startMember", LetsIn: true},
	}
	return o.a("stopped primary").b("running replica")
}

func (o *outage) a(words string, changes ...func(*Instance)) *outage {
	o.instances[0] = placed(hostA, instance("a "+words, 1, 9), changes)
	return o
}

func (o *outage) b(words string, changes ...func(*Instance)) *outage {
	o.instances[1] = placed(hostB, instance("b "+words, 1, 5), changes)
	return o
}

func (o *outage) c(words string, changes ...func(*Instance)) *outage {
	o.instances = append(o.instances, placed(hostC, instance("c "+words, 1, 4), changes))
	return o
}

func placed(on string, i Instance, changes []func(*Instance)) Instance {
	i.Config.Name = i.Name
	i.Config.Prefix = viewtest.ScopePrefix
	i.Config.Path = "/etc/patroni.yml"
	i.Config.Scope = viewtest.Scope
	i.Config.Store = "etcd3"
	i.Config.REST.Listen = on + ":8008"
	i.PatroniRuns = i.Answers()
	if !i.isUp() {
		i.sources.Processes.Server = activity.NoServer
	}
	if i.Runs() {
		i.Status.Written = 1
	}
	if i.Unread != nil {
		i = Instance{Name: i.Name, Unread: errSilent}
	}
	i.Host = on
	for _, change := range changes {
		change(&i)
	}
	return i
}

// serving gives etcd a quorum, and some more keys as pairs of name and value.
func (o *outage) serving(pairs ...string) *outage {
	o.site = viewtest.New()
	o.keys = map[string]string{"config": "{}", "initialize": "1", "status": `{"optime":6}`}
	for n := 0; n < len(pairs); n += 2 {
		o.keys[pairs[n]] = pairs[n+1]
	}
	return o
}

func (o *outage) full(pairs ...string) *outage {
	o.serving(pairs...).site.NoSpace()
	return o
}

func (o *outage) pausedBy(target string) *outage {
	o.serving("config", `{"pause":"on"}`)
	paused := []view.PausedScope{{Pause: view.Pause{Prefix: viewtest.ScopePrefix, By: target}, Keys: o.keys}}
	o.site.Edit(func(v *view.View) { *v = view.WithPausedScopes(*v, paused) })
	return o
}

func (o *outage) by(repair Repair) *outage {
	o.repair = repair
	return o
}

func (o *outage) scope() Scope {
	return Scope{Prefix: viewtest.ScopePrefix, Instances: o.instances, keys: o.keys}
}

func (o *outage) precaution() string {
	return describeReturn(o.view(), o.scope().returnAfter(o.view(), o.repair))
}

// view gives each instance a file that can be edited.
func (o *outage) view() view.View {
	for _, i := range o.instances {
		o.site.Edit(viewtest.FileOn(i.Host, "/etc/patroni.yml", viewtest.TextFile("scope: shop\n")))
	}
	return o.site.View()
}

// describeReturn says in a few words what happens, such as "fence tag:b start" or "fence+pause stop:a stop:b doubt".
func describeReturn(v view.View, r Return) string {
	words := []string{[]string{"nothing", "fence", "fence+pause", "pause", "resume", "lift"}[r.Precaution]}
	add := func(word string, instances []Instance) {
		for _, i := range instances {
			words = append(words, word+":"+i.Name)
		}
	}
	add("tag", r.Tag)
	add("stop", r.Stop)
	add("unfenced", r.Unfenced)
	add("spared", r.Spared)
	if r.StartsPatroni(v) {
		words = append(words, "start")
	}
	if len(r.RunningUnfenced()) > 0 {
		words = append(words, "refuse")
	}
	if r.Resumes() && !r.IsChosen(r.Primary) {
		words = append(words, "doubt")
	}
	return strings.Join(words, " ")
}

func hangs(i *Instance)      { i.PatroniRuns = true }
func followsA(i *Instance)   { i.Data.Upstream = hostA }
func lostEtcd(i *Instance)   { i.Status.LastSeen = viewtest.Now().Add(-time.Hour) }
func savedPause(i *Instance) { i.Data.Config = []byte(`{"pause":true}`) }

func portIsClosed(i *Instance) {
	i.PatroniRuns = true
	i.isNotListening = true
}

func onV2API(i *Instance) {
	i.Config.Store = "etcd"
	i.Data.Config = []byte("{}")
}

func heldBy(target string) func(*Instance) {
	return func(i *Instance) { i.Fence = view.Fence{By: target, Stopped: true} }
}

const (
	aReplica     = "running replica"
	aDownReplica = "stopped replica"
	aDownPrimary = "stopped primary"
	anOrphan     = "primary by hand"
)

func TestPrecautionOfARepair(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	o := newOutage
	row("the replica lags", o(), "fence stop:b start")
	row("the run ends no outage", o().by(Repair{Target: "defrag"}), "nothing")
	row("the primary serves", o().a("running primary"), "nothing")
	row("it only reports its last role", o().a("answering primary", func(i *Instance) { i.Status.Role = "primary" }), "fence stop:b")
	row("all Patronis are stopped", o().b(aDownReplica), "nothing")
	row("only the primary's Patroni runs", o().a(aDownPrimary, portIsClosed).b(aDownReplica), "fence stop:b")
	row("only one without data runs", o().b("empty", portIsClosed), "nothing")
	alone := o()
	alone.instances = alone.instances[1:]
	row("there is no other instance", alone.serving(), "nothing")
	row("the replica's database is not known", o().serving().b(aReplica, func(i *Instance) { i.WAL.SystemID = "" }), "pause doubt")
	row("a reboot would start another replica", o().c(aDownReplica), "fence stop:b stop:c start")
	row("that one is disabled", o().c("disabled replica"), "fence stop:b start")
	row("that one has no unit", o().c(aDownReplica, withoutUnit), "fence stop:b start")
	row("a running one has no unit", o().b(aReplica, withoutUnit), "fence+pause unfenced:b refuse")
	row("they have diverged", o().b("running replica diverged"), "fence+pause stop:a stop:b doubt")
	row("they have diverged, and the primary runs", o().a(anOrphan).b("running replica diverged"), "fence+pause stop:a stop:b doubt")
	row("it is paused", o().b(aReplica, savedPause, seesPause), "nothing")
	row("only an old copy has a pause", o().a(aDownPrimary, savedPause), "fence stop:b start")
	row("the key has a pause", o().full("config", `{"pause":true}`), "nothing")
	row("a standby cluster", o().full("config", `{"standby_cluster":{"host":"x"}}`), "nothing")
	row("the keys are of another database", o().serving("initialize", "2"), "nothing")
	row("the keys name no database", o().serving("initialize", ""), "pause")
	row("an alarm", o().full("members/b", "{}"), "fence+pause tag:b")
	row("a lockout", o().serving(), "pause")
	row("the replica uses etcd", o().serving("members/b", "{}"), "nothing")
	row("it sees that there is no leader", o().serving("members/b", "{}").b(aReplica, seesNoLeader), "nothing")
	row("it sees the leader key", o().serving("members/b", "{}", "leader", "a").by(Repair{LetsIn: true}), "nothing")
	row("it misses the leader key", o().serving("members/b", "{}", "leader", "a").b(aReplica, seesNoLeader), "pause")
	row("it has only its key", o().serving("members/b", "{}").b(aReplica, lostEtcd), "pause")
	row("it gets a login", o().serving("members/b", "{}").by(Repair{LetsIn: true, GrantsAccess: true}), "pause")
	row("a silent leader uses etcd", o().serving("members/a", "{}", "leader", "a").a(anOrphan, hangs), "nothing")
	row("a dead leader has left its keys", o().serving("members/a", "{}", "leader", "a"), "pause")
	row("the v2 API", o().b(aReplica, onV2API), "fence stop:b start")
	aliased := func() *outage { return o().a(aDownPrimary, listsOtherEtcd).b(aReplica, listsOtherEtcd) }
	row("no file names a member", aliased(), "fence stop:b start")
	row("the keys are here all the same", aliased().full(), "fence+pause tag:b")
	row("no REST API can be used", o().b(aDownReplica, hangs), "fence stop:b start")
	row("the replica waits for etcd", o().b(aDownReplica, portIsClosed), "fence stop:b start")
}

func TestNoPatroniIsStoppedWhileAPrimaryMayServe(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	o := newOutage
	closed := func() *outage { return o().a(anOrphan, portIsClosed) }
	row("its Patroni is dead", o().a(anOrphan), "fence stop:b start")
	row("its Patroni hangs", o().a(anOrphan, hangs).b(aReplica, seesNoLeader), "fence tag:b")
	row("its Patroni waits for etcd", closed().b(aReplica, seesNoLeader), "fence stop:b")
	row("the replica sees a leader", closed(), "fence tag:b")
	row("the replica is in failsafe mode", closed().b(aReplica, seesNoLeader, inFailsafeMode), "fence tag:b")
	row("it has the leader key", closed().b(aReplica, seesNoLeader).full("leader", "a"), "fence tag:b")
	row("only Patroni knows that it is down", o().a("answering primary", func(i *Instance) { i.sources.Processes = activity.Processes{} }), "fence stop:b")
	row("a silent host feeds the replica", o().a("silent").b("running replica streaming"), "fence tag:b unfenced:a")
	row("a silent host calls the replica", o().a("silent").b(aReplica, inFailsafeMode), "fence tag:b unfenced:a")
	withSilentC := func() *outage { return o().full().c("silent") }
	row("a known primary has called it", withSilentC().b(aReplica, inFailsafeMode), "fence+pause tag:b unfenced:c")
	row("a known primary feeds it", withSilentC().a(anOrphan).b("running replica streaming", followsA), "fence+pause tag:b unfenced:c")
	row("an unknown one feeds it", withSilentC().a(anOrphan).b("running replica streaming"), "fence tag:b unfenced:c")
	row("it follows another address", withSilentC().a(anOrphan).b("running replica streaming",
		func(i *Instance) { i.Data.Upstream = hostC }), "fence tag:b unfenced:c")
	row("a known replica feeds it", withSilentC().a("running replica feeds").b("running replica streaming"), "fence+pause tag:a tag:b unfenced:c doubt")
	row("a host outside the inventory feeds it", o().a("silent", func(i *Instance) { i.Unread = errNotFound }).
		b("running replica streaming"), "fence tag:b unfenced:a")
	row("no host is silent", o().a(anOrphan).b("running replica streaming"), "fence stop:b start")
}

func TestRepairAfterAnEarlierRun(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	held := func(by string) *outage { return newOutage().b(aDownReplica, heldBy(by)) }
	again := Repair{Target: "startMember"}
	row("etcd is still away", held("startMember"), "fence stop:b start")
	row("it stays away", held("startMember").by(again), "nothing")
	row("it is back", held("startMember").serving().by(again), "pause")
	row("another command has begun", held("alarm:disarm").serving().by(again), "pause")
	row("and this one starts no member", held("alarm:disarm").serving().by(Repair{Target: "defrag"}), "nothing")
	row("startCluster finishes any", held("pausePatroni").serving().by(Repair{Target: "startCluster"}), "pause")
	row("the primary is back", held("startMember").serving().a("running primary"), "fence")
	row("it may be back", held("startMember").serving().a(anOrphan, hangs), "fence stop:b")
	row("its own pause", newOutage().pausedBy("startMember").by(again), "resume")
	row("the pause of another repair", newOutage().pausedBy("enableAuth"), "resume")
	row("the pause that a user has asked for", newOutage().pausedBy("pausePatroni"), "nothing")
	row("the only Patroni that answered is held", held("startMember").a(aDownPrimary, hangs), "fence stop:b")
}

func TestRepairWithASilentHost(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	noA := func() *outage { return newOutage().a("silent") }
	row("the primary's", noA(), "fence stop:b unfenced:a")
	row("the primary's, and the replica is stopped", noA().b(aDownReplica), "fence stop:b unfenced:a")
	row("the primary's, in a lockout", noA().serving(), "pause doubt")
	row("it has left its key", noA().serving("members/a", `{"role":"primary","xlog_location":9}`), "pause doubt")
	row("it runs, demoted", noA().serving("members/a", `{"role":"replica","xlog_location":9}`), "pause doubt")
	row("it runs, and has no more", noA().serving("members/a", `{"role":"replica","xlog_location":5}`), "pause doubt")
	row("the replica lags too far", noA().serving("config", `{"maximum_lag_on_failover":0}`), "pause doubt")
	row("the replica has missed a failover", noA().serving("history", `[[1,3,"x"]]`), "pause doubt")
	row("the replica has the leader key", noA().serving("leader", "b"), "pause")
	row("another host is silent too", noA().b(aReplica, followsA).c("silent").serving(), "pause doubt")
	row("the replica may not be promoted", noA().b("stopped replica nofailover", portIsClosed), "fence+pause stop:b unfenced:a")
	const synchronous = `{"synchronous_mode":true}`
	row("no standby was synchronous", noA().b(aReplica, withoutName).serving("config", synchronous), "pause doubt")
	row("another one was", noA().serving("config", synchronous, "sync", `{"sync_standby":"c"}`), "pause doubt")
	row("the replica was", noA().serving("config", synchronous, "sync", `{"sync_standby":"b"}`), "pause doubt")
	for _, key := range []string{"members/a", "status", "history", "config"} {
		row("the key "+key+" cannot be decoded", noA().serving(key, "{"), "pause doubt")
	}

	noC := func() *outage { return newOutage().c("silent") }
	row("a replica's", noC().serving(), "pause")
	row("a replica's, and the primary is demoted", noC().a(aReplica, startedAt(1)).serving(), "pause")
	row("the primary has lost WAL", noC().serving("status", `{"optime":10}`), "pause doubt")
	row("etcd has no position", noC().serving("status", "{}"), "pause doubt")
	row("there was a failover", noC().serving("history", `[[1,3,"x"]]`), "pause doubt")
	row("no instance is known to have led", noC().a(aReplica).serving(), "pause doubt")
	row("it would hear of no better instance", newOutage().b("silent"), "fence+pause unfenced:b spared:a doubt")
	row("it has etcd already", newOutage().b("silent").serving(), "nothing")
	row("it would ask the demoted primary", noC().a("running replica demoted", startedAt(1)), "fence+pause stop:b unfenced:c")
	row("that one is held for a doubt", noC().a("running replica demoted"), "fence+pause stop:b unfenced:c spared:a doubt")
}

func TestWhichHostStaysExcused(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) bool {
		return len(o.scope().excusedHosts(view.Pause{Excused: []string{hostA}})) > 0
	})
	row("it is silent", newOutage().a("silent"), true)
	row("it is back with its data", newOutage(), false)
	row("only root can read it", newOutage().a("silent", func(i *Instance) { i.Unread = &view.Hidden{} }), false)
	row("it follows a primary that was read earlier", newOutage().a("silent").b("running primary").
		serving("members/a", `{"role":"replica","xlog_location":9}`), true)
}

func TestWhenARepairReadsTheDataDirectories(t *testing.T) {
	site := func(changes ...func(*viewtest.Patroni)) *viewtest.Site {
		return viewtest.New().Postgres(viewtest.Scope, hostA, hostB).Patroni("a", hostA, changes...).
			With(withDatabase, hostA).With(withSavedConfig, hostA)
	}
	record := viewtest.TextFile(string(view.Fence{By: "startMember", Stopped: true}.Record()))
	held := func() *viewtest.Site {
		return site(viewtest.Stopped).Edit(viewtest.FileOn(hostA, view.FenceRecordPath("patroni.service"), record))
	}
	row := viewtest.Rows(t, func(v view.View) bool { return MayNeedPrecaution(v) && Repair{LetsIn: true}.GivesEtcdBack(v) })
	row("a replica waits", site(), true)
	row("a primary serves", site(viewtest.Answering("primary", "running", "")), false)
	row("Patroni is stopped", site(viewtest.Stopped).Unconfirmed(), false)
	row("a run has stopped it", held(), true)
	row("a host is silent in an outage", site(viewtest.Stopped).CutSSH(hostB).Unconfirmed(), true)
	row("a host is silent while etcd serves", site(viewtest.Stopped).CutSSH(hostB), false)

	row = viewtest.Rows(t, func(v view.View) bool { return HasBegun(v, "startMember") })
	row("it has left nothing", site(), false)
	row("it has left a stop", held(), true)
	row("it has left a pause", newOutage().pausedBy("startMember").site, true)
}

func TestSilentHolderOfTheLeaderKeyIsWaitedFor(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) bool {
		p := Paused{Scope: o.scope(), Decision: Decision{Primary: o.instances[1]}, pause: view.Pause{By: o.repair.Target}}
		return p.CheckSteady(o.site.View()) != nil
	})
	row("it has the key", newOutage().a("silent").serving("leader", "a"), true)
	row("the key has expired", newOutage().a("silent", withoutName).serving(), false)
	row("its host answers", newOutage().serving("leader", "a"), false)
	row("after a restore", newOutage().a("silent").serving("leader", "a").by(Repair{}), false)
}

func TestPauseOnRequest(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) string {
		return strings.TrimSuffix(describeReturn(o.view(), o.scope().PauseOnRequest(o.view())), " start") // it starts nothing
	})
	row("etcd serves", newOutage().serving(), "pause")
	row("the v2 API", newOutage().serving().b(aReplica, onV2API), "fence tag:b")
	row("etcd is away", newOutage(), "fence stop:b")
	row("a copy may end before the repair", newOutage().c("empty", busyWith(activity.BaseBackup)), "fence tag:c stop:b")
	row("a primary serves without it", newOutage().a("running primary"), "fence tag:b")
	row("the primary's host may come back", newOutage().a("silent"), "fence stop:b unfenced:a")
	row("a replica's host may come back", newOutage().a(aReplica, startedAt(1)).b("silent"), "fence unfenced:b")
}

func TestWhichPatroniNeedsARestart(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) bool { return o.scope().NeedsRestart(o.site.View(), o.instances[1]) })
	b := func(changes ...func(*Instance)) *outage { return newOutage().b(aReplica, changes...) }
	row("it reports no pause", b(), true)
	row("it reads the pause", b(seesPause), false)
	row("it has lost etcd during the pause", b(seesPause, lostEtcd), true)
	row("it is stopped", newOutage().b(aDownReplica), false)
	row("it has no unit", b(withoutUnit), false)
	row("it lists another etcd", b(listsOtherEtcd), false)
	row("it uses the v2 API", b(onV2API), false)
	row("its file is damaged", b(func(i *Instance) { i.Config.Unreadable = errNotFound }), false)
}

func TestWhichRestartSparesPostgres(t *testing.T) {
	row := viewtest.RowsOf(t, Instance.RestartSparesPostgres)
	row("paused", changed(Instance{killMode: "process"}, seesPause), true)
	row("not paused", Instance{killMode: "process"}, false)
	row("systemd ends all processes", changed(Instance{killMode: "mixed"}, seesPause), false)
	row("KillMode is not known", changed(Instance{}, seesPause), false)
}
