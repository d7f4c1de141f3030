package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

type (
	sketch = fake.Sketch
	acts   = []plan.Act
)

func systemctl(verb host.Verb, h, unit string) plan.Act {
	return plan.On{Host: h, Act: host.Systemctl{Verb: verb, Unit: unit}}
}

func startOn(h string) plan.Act   { return systemctl(host.Start, h, config.UnitName) }
func stopOn(h string) plan.Act    { return systemctl(host.Stop, h, config.UnitName) }
func restartOn(h string) plan.Act { return systemctl(host.Restart, h, config.UnitName) }
func expelOn(h string) plan.Act   { return plan.Expel{Host: h} }
func foundOn(h string) plan.Act {
	return plan.Install{Host: h, File: view.Conf, State: config.StateNew}
}
func setAsideOn(h string) plan.Act {
	return plan.On{Host: h, Act: host.SetAside{Path: fake.SketchData}}
}
func deleteOn(h, dir string) plan.Act {
	return plan.On{Host: h, Act: host.Delete{Path: dir}}
}

// confirmed is a plan whose procedure asks for consent. In a teardown, it also has no cluster for its lock.
var (
	confirmed = plan.Plan{Consent: &plan.Consent{Verb: "proceed"}}
	teardown  = plan.Plan{Consent: confirmed.Consent, NoCluster: true}
	noCluster = plan.Plan{NoCluster: true}
)

// withActs gives a plan a pending step for each action.
func withActs(p plan.Plan, all acts) plan.Plan {
	var steps []plan.Step
	for _, a := range all {
		s := plan.Step{Act: a, Until: func(view.View) error { return fake.ErrAny }}
		if _, writes := a.(plan.Install); writes {
			s.ID = plan.StepWriteConfig
		}
		steps = append(steps, s)
	}
	p.Stages = []plan.Stage{{Steps: steps}}
	return p
}

func namesOf(needs []plan.Safeguard) string {
	var names []string
	for _, s := range needs {
		names = append(names, s.Name)
	}
	return strings.Join(names, " ")
}

func disableRule(rule view.DataRuleSet) func(*sketch) {
	return func(s *sketch) { s.View.DisabledRules = rule }
}

// The action is the first of its plan.
func TestWhichSafeguardsAnActionGets(t *testing.T) {
	for _, c := range []struct {
		name  string
		given func(*sketch)
		plan  plan.Plan
		acts  acts
		want  string
	}{
		{name: "a voter is stopped", acts: acts{stopOn("db2")}, want: "last-copy in-unit votes"},
		{name: "a voter is restarted", acts: acts{restartOn("db2")}, want: "member-data last-copy in-unit votes"},
		{name: "a member is started", acts: acts{startOn("db2")}, want: "member-data last-copy"},
		{name: "a unit is enabled", acts: acts{systemctl(host.Enable, "db2", config.UnitName)}},
		{name: "another service is stopped", acts: acts{systemctl(host.Stop, "db4", "haproxy.service")}},
		{name: "a new member is started", acts: acts{startOn("db4"), plan.Promote{Host: "db4"}}},
		{name: "a member of a new cluster is started", acts: acts{startOn("db2"), foundOn("db2")}},
		{name: "a member is stopped after its removal", acts: acts{stopOn("db2"), expelOn("db2")}, want: "last-copy"},
		{name: "a voter is removed", acts: acts{expelOn("db2")}, want: "votes"},
		{name: "the cluster is taken down", plan: teardown, acts: acts{stopOn("db2")}, want: "in-unit"},
		{name: "the cluster is replaced", acts: acts{stopOn("db2"), foundOn("db2")}, want: "last-copy in-unit"},
		{name: "a loss is confirmed, and the cluster stays", plan: confirmed, acts: acts{stopOn("db2")}, want: "in-unit votes"},
		{name: "the lock is on the hosts", plan: noCluster, acts: acts{stopOn("db2")}, want: "last-copy in-unit votes"},
		{name: "a host without a member is stopped", acts: acts{stopOn("db4")}, want: "own-data last-copy in-unit"},
		{name: "a host without a member is emptied", acts: acts{setAsideOn("db4")}, want: "own-data"},
		{name: "a directory above its data is deleted", acts: acts{deleteOn("db4", "/data")}, want: "own-data"},
		{name: "a part of its data is deleted", acts: acts{deleteOn("db4", fake.SketchData+"/member")}, want: "own-data"},
		{name: "another directory is deleted", acts: acts{deleteOn("db4", "/etc/etcd")}},
		{name: "a cluster is created", acts: acts{foundOn("db2")}, want: "second-cluster"},
		{name: "a lost host is forgotten", plan: noCluster, acts: acts{plan.EditInventory{Host: "db2", Remove: true}}, want: "second-cluster"},
		{name: "a removed host leaves the inventory", acts: acts{plan.EditInventory{Host: "db2", Remove: true}}},
		{name: "a learner is added", acts: acts{plan.AddLearner{Host: "db4"}}, want: "same-hash"},
		{name: "without the rule on copies", given: disableRule(plan.RuleKeepCopies), acts: acts{startOn("db2")}},
		{name: "without the rule on second clusters", given: disableRule(plan.RuleOneCluster), acts: acts{foundOn("db2")}},
		{name: "without the rule on sources", given: disableRule(plan.RuleAgreedSource), acts: acts{plan.AddLearner{Host: "db4"}}},
	} {
		v := fake.NewSketch(c.given)
		p := engine.ApplyDataRules(withActs(c.plan, c.acts), v)
		p.Consent = c.plan.Consent
		assert.Equal(t, c.want, namesOf(engine.SafeguardsFor(p, v, c.acts[0])), c.name)
	}
}

// moveWAL puts the WAL of db2 into a directory that its next start does not use.
func moveWAL(s *sketch) {
	s.Wipe("db2")
	s.SetData("db2", "/wal", view.Identity{Member: 2, Cluster: fake.SketchCluster})
}

func saved(change func(*view.Saved)) func(*sketch) {
	return func(s *sketch) {
		s.Stop("db3")
		s.Wipe("db2")
		s.Admin.Snapshot = &view.Saved{From: s.ClientURL("db2"), ClusterID: fake.SketchCluster, Revision: fake.SketchRevision}
		change(s.Admin.Snapshot)
	}
}

func corrupt(names ...string) func(*sketch) { return func(s *sketch) { s.Corrupt(names...) } }

func makeLearner(s *sketch, name string) {
	s.ChangeMember(name, func(m *view.Member) { m.Learner = true })
}

func corruptLearner(s *sketch) { s.Join("db4"); makeLearner(s, "db4"); s.Corrupt("db4") }

// runsStaging gives db4 a copy of the cluster that serves only its own host.
func runsStaging(s *sketch) {
	s.SetUnit("db4", "active")
	s.SetData("db4", fake.SketchData, view.Identity{Member: 4, Cluster: fake.SketchCluster})
}

func TestWhatTheDataRulesRefuse(t *testing.T) {
	writeConf := plan.Install{Host: "db2", File: view.Conf}
	from := func(h string) plan.SaveSnapshot { return plan.SaveSnapshot{To: "file", From: h, Only: true} }
	for _, c := range []struct {
		name  string
		given func(*sketch)
		acts  acts
		want  string
	}{
		{"a healthy member restarts", nil, acts{restartOn("db2")}, ""},
		{"a stopped member starts without its data", func(s *sketch) { s.Stop("db2"); s.Wipe("db2") }, acts{startOn("db2")}, "member-data"},
		{"so does one of a stopped cluster", func(s *sketch) { s.Stop("db1", "db2", "db3"); s.Wipe("db2") }, acts{startOn("db2")}, "member-data"},
		{"a host starts that is yet to join", nil, acts{startOn("db4")}, ""},
		{"a member restarts without its WAL", moveWAL, acts{restartOn("db2")}, "member-data"},
		{"its configuration is corrected first", moveWAL, acts{writeConf, restartOn("db2")}, ""},
		{"no configuration brings a deleted WAL back", func(s *sketch) { s.Wipe("db2") }, acts{writeConf, restartOn("db2")}, "member-data"},
		{"a corrected member has another history", func(s *sketch) { moveWAL(s); s.Diverge("db2") }, acts{writeConf, restartOn("db2")}, "last-copy"},

		{"a diverged member meets the leader", func(s *sketch) { s.Stop("db2"); s.Diverge("db2") }, acts{startOn("db2")}, "last-copy"},
		{"it starts alone", func(s *sketch) { s.Stop("db1", "db2", "db3"); s.Diverge("db2") }, acts{startOn("db2")}, ""},
		{"it starts with another", func(s *sketch) { s.Stop("db1", "db2", "db3"); s.Diverge("db2") }, acts{startOn("db2"), startOn("db3")}, "last-copy last-copy"},
		{"it meets one that waits for a quorum", func(s *sketch) {
			s.Stop("db1", "db2", "db3")
			s.SetUnit("db3", "activating")
			s.Diverge("db2")
		}, acts{startOn("db2")}, "last-copy"},
		{"the one that waits is of another cluster", func(s *sketch) {
			s.Stop("db1", "db2", "db3")
			s.SetUnit("db3", "activating")
			s.SetData("db3", fake.SketchData, view.Identity{Member: 3, Cluster: 7})
		}, acts{startOn("db2")}, ""},

		{"a member without files stops, and a quorum has its data", func(s *sketch) { s.Wipe("db2") }, acts{stopOn("db2")}, ""},
		{"the quorum lacks its writes", func(s *sketch) { s.Wipe("db2"); s.Diverge("db2") }, acts{stopOn("db2")}, "last-copy"},
		{"no quorum has its data", func(s *sketch) { s.Wipe("db2"); s.Stop("db3") }, acts{stopOn("db2")}, "last-copy"},
		{"a snapshot has it", saved(func(*view.Saved) {}), acts{stopOn("db2")}, ""},
		{"the snapshot is older", saved(func(s *view.Saved) { s.Revision-- }), acts{stopOn("db2")}, "last-copy"},
		{"the snapshot is of another member", saved(func(s *view.Saved) { s.From = "https://db1:2379" }), acts{stopOn("db2")}, "last-copy"},
		{"the snapshot is of an earlier cluster", saved(func(s *view.Saved) { s.ClusterID++ }), acts{stopOn("db2")}, "last-copy"},

		{"a learner would copy a corrupt leader", corrupt("db1"), acts{plan.AddLearner{Host: "db4"}}, "same-hash"},
		{"that leader is removed first", corrupt("db1"), acts{expelOn("db1"), plan.AddLearner{Host: "db4"}}, ""},
		{"only a follower is corrupt", corrupt("db2"), acts{plan.AddLearner{Host: "db4"}}, ""},
		{"no majority agrees", corrupt("db2", "db3"), acts{plan.AddLearner{Host: "db4"}}, "same-hash"},
		{"there is no leader yet", func(s *sketch) { s.Stop("db1", "db2") }, acts{plan.AddLearner{Host: "db4"}}, ""},
		{"a removed member disagrees", func(s *sketch) { s.Unlist("db3"); s.Corrupt("db3") }, acts{plan.AddLearner{Host: "db4"}}, ""},
		{"a corrupt learner is promoted", corruptLearner, acts{plan.Promote{Host: "db4"}}, "same-hash"},
		{"a corrupt learner is not involved", corruptLearner, acts{plan.MoveLeader{From: "db1"}}, ""},
		{"a corrupt member would lead", corrupt("db2"), acts{plan.MoveLeader{From: "db1", To: []string{"db2"}}}, "same-hash"},
		{"another one can lead", corrupt("db2"), acts{plan.MoveLeader{From: "db1", To: []string{"db2", "db3"}}}, ""},
		{"a backup before a change, without a majority", corrupt("db2", "db3"), acts{plan.SaveSnapshot{}}, ""},
		{"a snapshot without a majority", corrupt("db2", "db3"), acts{plan.SaveSnapshot{To: "file"}}, "same-hash"},
		{"the user chooses its source", corrupt("db2", "db3"), acts{plan.WithDonorChosen(from("db2"), true)}, ""},
		{"the user chooses a corrupt source", corrupt("db2"), acts{plan.WithDonorChosen(from("db2"), true)}, "same-hash"},
		{"the user chooses a source with writes of its own", func(s *sketch) { s.Diverge("db2") }, acts{plan.WithDonorChosen(from("db2"), true)}, ""},

		{"somebody's etcd is stopped", runsStaging, acts{stopOn("db4")}, "own-data"},
		{"it is emptied, for which the code is asked instead", runsStaging, acts{stopOn("db4"), setAsideOn("db4")}, ""},
	} {
		p := engine.ApplyDataRules(withActs(plan.Plan{}, c.acts), fake.NewSketch(c.given))
		assert.Equal(t, c.want, namesOf(p.Needs), c.name)
	}
}

func TestWhenAnOldClusterMayStillServe(t *testing.T) {
	running := func(h string) view.HiddenPeer { return view.HiddenPeer{Host: h, ReachableFrom: "db1"} }
	// db2 and db3 are out of reach, and db4 is a fourth host. They are a quorum unless db4 had a vote too.
	hidden := func(change func(*sketch)) func(*sketch) {
		return func(s *sketch) {
			s.Stop("db1", "db2", "db3")
			s.On("db2").Problem, s.On("db3").Problem = "timeout", "timeout"
			s.Wanted.Hosts = append(s.Wanted.Hosts, s.Newcomers...)
			s.Survey().HiddenPeers = []view.HiddenPeer{running("db2"), running("db3")}
			change(s)
		}
	}
	// The same, but db1 answers with its member list.
	listed := func(change func(*sketch)) func(*sketch) {
		return hidden(func(s *sketch) {
			for _, h := range []string{"db1", "db2", "db3"} {
				s.Join(h)
			}
			s.Stop("db2", "db3")
			change(s)
		})
	}
	hide := func(p view.HiddenPeer) func(*sketch) {
		return func(s *sketch) {
			s.On(p.Host).Problem = "timeout"
			s.Survey().HiddenPeers = append(s.Survey().HiddenPeers, p)
		}
	}
	withData := func(s *sketch) {
		s.SetData("db4", fake.SketchData, view.Identity{Member: 4, Cluster: fake.SketchCluster})
	}
	restoring := func(done, hadEtcd bool) func(*sketch) {
		return hidden(func(s *sketch) {
			s.Admin.Restoring = &view.Restoring{Done: done}
			if hadEtcd {
				s.Installation("db4").Origin = member.FromCopies
			}
		})
	}
	for _, c := range []struct {
		name     string
		given    func(*sketch)
		mayServe bool
	}{
		{"every member can be stopped", nil, false},
		{"no copies were surveyed", func(s *sketch) { s.View.Survey = nil }, false},
		{"a quorum answers, and SSH fails", func(s *sketch) { s.On("db2").Problem, s.On("db3").Problem = "denied", "denied" }, true},
		{"two hosts are off", func(s *sketch) { s.Stop("db2", "db3"); s.On("db2").Problem, s.On("db3").Problem = "off", "off" }, false},
		{"two of three run out of reach", hidden(func(*sketch) {}), true},
		{"the fourth host has a member's data", hidden(withData), false},
		{"it has the data of a joining member", hidden(func(s *sketch) {
			withData(s)
			s.On("db4").Facts.Files[s.View.LayoutOn("db4").JoinDropInPath()] = host.File{Exists: true}
		}), true},
		{"it is configured as a member", hidden(func(s *sketch) { s.Installation("db4").Next.Values["initial-cluster"] = "db4=URL" }), false},
		{"it is a listed voter that has lost its data", listed(func(s *sketch) { s.Join("db4"); s.Stop("db4"); s.Wipe("db4") }), false},
		{"it is a learner", listed(func(s *sketch) { s.Join("db4"); makeLearner(s, "db4") }), true},
		{"this restore has set its data aside", restoring(false, true), false},
		{"an earlier restore has", restoring(true, true), true},
		{"it never had etcd", restoring(false, false), true},
		{"it is a spare host that refuses connections", listed(hide(view.HiddenPeer{Host: "db4", Refused: true})), true},
		{"it refuses connections, and no list is known", hidden(hide(view.HiddenPeer{Host: "db4", Refused: true})), false},
		{"it is a voter that refuses connections", listed(func(s *sketch) {
			s.Join("db4")
			s.Stop("db4")
			hide(view.HiddenPeer{Host: "db4", Refused: true})(s)
		}), false},
		{"an unlisted host runs behind a firewall, and one voter", listed(func(s *sketch) {
			s.Survey().HiddenPeers[1] = view.HiddenPeer{Host: "db3", Refused: true}
			hide(view.HiddenPeer{Host: "db4", Refused: true, ReachableFrom: "db1"})(s)
		}), false},
		{"an unlisted host is silent, and one voter runs", listed(func(s *sketch) {
			s.Survey().HiddenPeers[1] = view.HiddenPeer{Host: "db3", Refused: true}
			hide(view.HiddenPeer{Host: "db4"})(s)
		}), false},
	} {
		assert.Equal(t, c.mayServe, rules.NoSecondCluster().Holds(fake.NewSketch(c.given)) != nil, c.name)
	}
}

func TestWhetherAClusterRemainsWithoutDb2(t *testing.T) {
	peersReachDB3 := func(s *sketch) { s.On("db1").Facts.Dials = map[string]string{"db3:2380": ""} }
	for _, c := range []struct {
		name    string
		given   func(*sketch)
		acts    acts
		remains bool
	}{
		{"the others are healthy", nil, nil, true},
		{"another voter is down", func(s *sketch) { s.Stop("db3") }, nil, false},
		{"that voter is replaced", func(s *sketch) { s.Stop("db3") }, acts{expelOn("db3"), plan.Promote{Host: "db4"}}, true},
		{"the new voter counts once", func(s *sketch) { s.Join("db4") }, acts{expelOn("db1"), expelOn("db3"), plan.Promote{Host: "db4"}}, false},
		{"only the admin host cannot reach it", func(s *sketch) { s.Silence("db3"); peersReachDB3(s) }, nil, true},
		{"and no quorum is confirmed", func(s *sketch) { s.Silence("db3"); peersReachDB3(s); s.Linear = false }, nil, false},
		{"it answers, and has lost its files", func(s *sketch) { s.Wipe("db3"); peersReachDB3(s) }, nil, false},
		{"no member answers", func(s *sketch) { s.Stop("db1", "db2", "db3") }, acts{plan.Promote{Host: "db4"}}, false},
	} {
		effects := engine.EffectsOf(withActs(plan.Plan{}, c.acts))
		assert.Equal(t, c.remains, effects.ClusterRemains(fake.NewSketch(c.given), "db2"), c.name)
	}
}

// assertLines requires one line for each of some texts, in their order.
func assertLines(t *testing.T, name string, want, lines []string) {
	t.Helper()
	assert.True(t, slices.EqualFunc(lines, want, strings.Contains), "%s: want %q, got %q", name, want, lines)
}

func TestWhatNeedsConsent(t *testing.T) {
	const noneRemains, unknown = "no cluster remains", "UNKNOWN ETCD"
	stopped := func(s *sketch) { s.Stop("db2") }
	foreign := func(s *sketch) { s.SetData("db4", fake.SketchData, view.Identity{Member: 4, Cluster: 7}) }
	unused := func(s *sketch) { s.Stop("db2", "db3"); s.PutDefaultCluster("db4", fake.SketchData) }
	withOldData := func(s *sketch) {
		s.On("db4").Facts.Dirs[fake.SketchData] = host.Dir{Aside: []host.Aside{{Path: "old"}}}
	}
	unreadable := func(s *sketch) { s.On("db4").Facts.Dirs[fake.SketchData] = host.Dir{Problem: "Permission denied"} }
	both := acts{setAsideOn("db2"), setAsideOn("db3")}
	for _, c := range []struct {
		name  string
		given func(*sketch)
		plan  plan.Plan
		acts  acts
		verb  string // empty if there is no consent
		lines []string
	}{
		{name: "a dead member's data is set aside", given: stopped, acts: acts{setAsideOn("db2")}},
		{name: "it is deleted", given: stopped, acts: acts{deleteOn("db2", fake.SketchData)}},
		{name: "it has writes of its own", given: func(s *sketch) { s.Stop("db2"); s.Diverge("db2") }, acts: acts{setAsideOn("db2")},
			verb: "set aside", lines: []string{"db2 may have writes"}},
		{name: "it has a write that the quorum lost", given: func(s *sketch) {
			s.Stop("db2")
			s.Survey().Writes = map[string]view.WritesCheck{"db2": {Missing: 1}}
		}, acts: acts{setAsideOn("db2")}, verb: "set aside", lines: []string{"this loses 1 write"}},
		{name: "a quorum is set aside", acts: both, verb: "set aside", lines: []string{"the data on db2, db3; no snapshot"}},
		{name: "the procedure asks for that itself", plan: confirmed, acts: both, verb: "proceed"},
		{name: "one of them has its data only in memory", given: func(s *sketch) { s.Wipe("db2") }, plan: confirmed, acts: both,
			verb: "proceed", lines: []string{"the data on db2;"}},
		{name: "the procedure deletes a quorum", plan: confirmed, acts: acts{deleteOn("db2", "/data"), deleteOn("db3", "/data")},
			verb: "proceed", lines: []string{noneRemains}},
		{name: "another cluster's data is set aside", given: foreign, acts: acts{setAsideOn("db4")}},
		{name: "it is deleted", given: foreign, acts: acts{deleteOn("db4", "/data")}, verb: "delete", lines: []string{noneRemains}},
		{name: "it is set aside and then deleted", given: foreign, acts: acts{setAsideOn("db4"), deleteOn("db4", "/data")},
			verb: "delete", lines: []string{"the data on db4;"}},
		{name: "data that was set aside is deleted", given: withOldData, acts: acts{deleteOn("db4", fake.SketchData)},
			verb: "delete", lines: []string{"is deleted too"}},
		{name: "an empty directory is set aside without a quorum", given: func(s *sketch) { s.Stop("db2", "db3") }, acts: acts{setAsideOn("db4")}},
		{name: "an unreadable one is", given: func(s *sketch) { s.Stop("db2", "db3"); unreadable(s) }, acts: acts{setAsideOn("db4")},
			verb: "set aside", lines: []string{noneRemains}},
		{name: "an unreadable one is deleted beside a healthy cluster", given: unreadable, acts: acts{deleteOn("db4", "/data")}},
		{name: "an unused default cluster is set aside", given: unused, acts: acts{setAsideOn("db4")}},
		{name: "somebody's etcd is emptied", given: runsStaging, acts: acts{stopOn("db4"), setAsideOn("db4")},
			verb: "set aside", lines: []string{unknown}},
		{name: "it is stopped by a procedure that asks anyway", given: runsStaging, plan: confirmed, acts: acts{stopOn("db4")},
			verb: "proceed", lines: []string{unknown}},
		{name: "the user has waived own-data", given: func(s *sketch) {
			runsStaging(s)
			s.View.WaivedSafeguards = []string{"own-data"}
		}, acts: acts{stopOn("db4"), setAsideOn("db4")}},
	} {
		var asked plan.Consent
		if p := engine.ApplyDataRules(withActs(c.plan, c.acts), fake.NewSketch(c.given)); p.Consent != nil {
			asked = *p.Consent
		}
		assert.Equal(t, c.verb, asked.Verb, c.name)
		lines := slices.DeleteFunc(asked.Lines(), func(line string) bool { return strings.HasPrefix(line, "inventory:") })
		assertLines(t, c.name, c.lines, lines)
	}
}

func TestWhatTheDataRulesWarnOf(t *testing.T) {
	const noReturn, unconfirmed = "will not start again", "the only remaining voter"
	wiped := func(s *sketch) { s.Wipe("db2") }
	diverged := func(s *sketch) { s.Stop("db2"); s.Diverge("db2") }
	oneLeft := func(change func(*sketch)) func(*sketch) {
		return func(s *sketch) {
			s.Stop("db2", "db3")
			s.Unlist("db2", "db3")
			change(s)
		}
	}
	oneOfTwo := func(s *sketch) {
		s.Installation("db2").Next.Values["initial-cluster"] = "db1=https://db1:2380,db2=https://db2:2380"
	}
	emptyDB2 := acts{setAsideOn("db2")}
	for _, c := range []struct {
		name  string
		given func(*sketch)
		plan  plan.Plan
		acts  acts
		want  []string
	}{
		{name: "a member without files is stopped", given: wiped, acts: acts{stopOn("db2")}, want: []string{noReturn}},
		{name: "it is removed", given: wiped, acts: acts{expelOn("db2"), stopOn("db2")}},
		{name: "its cluster is taken down", given: wiped, plan: teardown, acts: acts{stopOn("db2")}},
		{name: "a copy has diverged", given: diverged, acts: emptyDB2, want: []string{"do not have the same data"}},
		{name: "all copies are given up", given: diverged, plan: teardown, acts: emptyDB2},
		{name: "one voter is left after force-new-cluster", given: oneLeft(func(*sketch) {}), acts: emptyDB2, want: []string{unconfirmed}},
		{name: "no data is discarded", given: oneLeft(func(*sketch) {}), acts: acts{plan.EditInventory{Host: "db2"}}},
		{name: "the host has no data", given: oneLeft(func(s *sketch) { s.Wipe("db2") }), acts: emptyDB2},
		{name: "a migration has removed it", given: oneLeft(func(s *sketch) {
			s.Admin.DepartingHosts = map[string]string{"db2": "migrate db1"}
		}), acts: emptyDB2},
		{name: "two voters are left", given: func(s *sketch) { s.Stop("db2"); s.Unlist("db2") }, acts: emptyDB2},
		{name: "the second has only copied the first", given: func(s *sketch) { s.Stop("db2"); s.Unlist("db2"); oneOfTwo(s) },
			acts: emptyDB2, want: []string{unconfirmed}},
	} {
		assertLines(t, c.name, c.want, engine.ApplyDataRules(withActs(c.plan, c.acts), fake.NewSketch(c.given)).WarningTexts())
	}

	for _, c := range []struct {
		name  string
		given func(*sketch)
		hosts string
	}{
		{"the remaining voter has no quorum", oneLeft(func(s *sketch) { s.Linear = false }), "db2,db3"},
		{"a host has another cluster's data", oneLeft(func(s *sketch) {
			s.SetData("db3", fake.SketchData, view.Identity{Member: 3, Cluster: 7})
		}), "db2"},
		{"nobody answers, and a host of two has no data", func(s *sketch) { s.Stop("db1", "db2", "db3"); s.Wipe("db2"); oneOfTwo(s) }, ""},
	} {
		_, hosts, _ := strings.Cut(strings.TrimSuffix(rules.UnconfirmedLoss(fake.NewSketch(c.given)), " is set aside"), "the data on ")
		assert.Equal(t, c.hosts, hosts, c.name)
	}
}

func TestWhichWALTheNextStartWouldMiss(t *testing.T) {
	for _, c := range []struct {
		name, next, real, link, want string
	}{
		{name: "the WAL is elsewhere", want: "/wal"},
		{name: "wal-dir names its directory", next: "/wal", real: "/disk"},
		{name: "wal-dir names the log inside it", next: "/wal/wal"},
		{name: "wal-dir names the target of a link", next: "/disk", real: "/disk"},
		{name: "member/wal links to the log in wal-dir", next: "/disk", link: "/disk/wal"},
	} {
		v := fake.NewSketch(func(s *sketch) {
			moveWAL(s)
			dir := s.On("db2").Facts.Dirs["/wal"]
			dir.Real, dir.WALLink = c.real, c.link
			s.On("db2").Facts.Dirs["/wal"] = dir
			s.Installation("db2").NextWALDir = c.next
			s.SetData("db2", "/old", view.Identity{Member: 9, Cluster: 7})
		})
		assert.Equal(t, c.want, rules.UnusedWALDir(v, view.MemberStateOn(v, "db2")), c.name)
	}
	blank := fake.NewSketch(func(s *sketch) { s.On("db4").Facts.Dirs["/wal"] = host.Dir{} })
	assert.Empty(t, rules.UnusedWALDir(blank, view.MemberStateOn(blank, "db4")), "a host without data")
}
