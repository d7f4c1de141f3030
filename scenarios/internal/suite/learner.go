package suite

import (
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
)

// learnerScenarios returns the scenarios in which a new member is slow, fails, or has unexpected
// data or configuration.
func learnerScenarios() []Scenario {
	suite := []string{"learner"}
	return []Scenario{
		{Name: "add", Suites: suite, Tier: Smoke, Start: oneSpare(), Procedure: addSpare, Ending: completes()},
		{Name: "add-from-one", Suites: suite, Tier: PR, Start: Start{Hosts: 1, Spares: 1}, Procedure: "addMember 10.10.10.11", Ending: completes()},
		{Name: "add-from-two", Suites: suite, Tier: Nightly, Start: Start{Hosts: 2, Spares: 1}, Procedure: "addMember " + thirdHost, Ending: completes()},
		{Name: "add-on-stale-data", Suites: append([]string{"safeguard"}, suite...), Tier: Smoke, Start: Start{Before: []string{removeThird}},
			Strikes: []Strike{from(fault.Revive(fault.Subject))}, Procedure: "addMember " + thirdHost, Ending: refuses("blank-host")},
		{Name: "add-on-copied-data", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{from(fault.Stale(fault.Subject, fault.Follower))}, Procedure: addSpare, Ending: refuses("blank-host")},
		{Name: "leader-killed-at-promote", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{at(recorded(sop.StepPromote), fault.Kill(fault.Leader))}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "leader-killed-once-promoted", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(applied(sop.StepPromote), fault.Kill(fault.Leader))}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "leader-killed-once-announced", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(applied(sop.StepAddLearner), fault.Kill(fault.Leader))}, Procedure: addSpare, Ending: survives(sameAgain)},
		// A starting member queries the first of the other members that is up.
		{Name: "newcomer-asks-one-who-lags", Suites: suite, Tier: Nightly, Start: Start{Spares: 1, Points: true},
			Strikes:   []Strike{from(fault.Lead(secondHost)), at(recorded(sop.StepAddLearner), fault.WaitAt(firstHost, fault.BeforeApply, 5*time.Second))},
			Procedure: addSpare, Ending: completes()},
		{Name: "leader-killed-at-catch-up", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(after(sop.StepStart), fault.Kill(fault.Leader))}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "learner-killed-before-promote", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(after(sop.StepWaitCaughtUp), fault.Kill(fault.Subject))}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "learner-crashed-before-promote", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes:   []Strike{at(after(sop.StepWaitCaughtUp), fault.Crash(fault.Subject))},
			Procedure: addSpare, Ending: stops("learner-alive", sameAgain)},
		{Name: "learner-crashed-once-it-answered", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes:   []Strike{at(after(sop.StepWaitMember), fault.Crash(fault.Subject)), interruptAt(sop.StepWaitCaughtUp)},
			Procedure: addSpare, Ending: stops("", sameAgain)},
		{Name: "firewall-before-promote", Suites: append([]string{"network"}, suite...), Tier: Nightly, Start: oneSpare(), Quiet: true,
			Strikes:   []Strike{at(after(sop.StepWaitCaughtUp), fault.Firewall(fault.Subject, 2380))},
			Procedure: addSpare, Ending: stops("refused by safeguard", sameAgain)},
		{Name: "add-with-quota", Suites: suite, Tier: PR, Start: Start{Spares: 1, Vars: "etcd_quota_backend_bytes: 8589934592"}, Procedure: addSpare, Ending: completes()},
		{Name: "add-beside-an-outdated-inventory", Suites: suite, Tier: Nightly, Start: Start{Spares: 1, Before: []string{removeThird + " -inventory=none"}},
			Procedure: addSpare + " -waive=inventory-agrees -reason=scenario", Ending: completes()},
		{Name: "add-after-compaction", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{from(fault.Compact())}, Procedure: addSpare, Ending: completes()},
		{Name: "learner-cut-before-promote", Suites: append([]string{"network"}, suite...), Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(after(sop.StepWaitCaughtUp), fault.Isolate(fault.Learner))}, Procedure: addSpare, Ending: stops("refused by safeguard", sameAgain)},
		{Name: "learner-cut-after-ready", Suites: append([]string{"network"}, suite...), Tier: PR, Start: oneSpare(),
			Strikes: []Strike{brief(recorded(sop.StepPromote), fault.Isolate(fault.Learner), partitionTime)}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "learner-cut-one-way", Suites: append([]string{"network"}, suite...), Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{brief(recorded(sop.StepPromote), fault.CutOneWay(fault.Learner, fault.Leader), partitionTime)}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "newcomer-never-starts", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes:   []Strike{lasts(after(sop.StepStart), fault.Crash(fault.Subject)), interruptAt(sop.StepWaitMember)},
			Procedure: addSpare, Ending: stops("", removeSpare)},
		{Name: "newcomer-never-starts-from-one", Suites: suite, Tier: Nightly, Start: Start{Hosts: 1, Spares: 1},
			Strikes:   []Strike{lasts(after(sop.StepStart), fault.Crash(fault.Subject)), interruptAt(sop.StepWaitMember)},
			Procedure: "addMember 10.10.10.11", Ending: stops("", "removeMember 10.10.10.11")},
		{Name: "newcomer-never-starts-from-two", Suites: suite, Tier: Nightly, Start: Start{Hosts: 2, Spares: 1},
			Strikes:   []Strike{lasts(after(sop.StepStart), fault.Crash(fault.Subject)), interruptAt(sop.StepWaitMember)},
			Procedure: "addMember " + thirdHost, Ending: stops("", "removeMember "+thirdHost)},
		{Name: "newcomer-founds-its-own", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(before(sop.StepStart), fault.Edit(fault.Subject, config.ConfPath, "existing", "new")),
				interruptAt(sop.StepWaitMember)},
			Procedure: addSpare, Ending: stops("", removeSpare+" -waive=own-data -reason=scenario")},
		{Name: "learner-small-quota", Suites: append([]string{"disk"}, suite...), Tier: PR, Start: oneSpare(),
			// Both come at one moment, so that the run does not see the learner while it restarts.
			Strikes: []Strike{lasts(after(sop.StepWaitCaughtUp), fault.SmallQuota(fault.Subject, 1<<16)),
				at(after(sop.StepWaitCaughtUp), fault.AwaitAlarm())},
			Procedure: addSpare, Ending: stops("no-alarm", removeSpare)},
	}
}

// snapshotScenarios returns the scenarios in which a member is lost, and a second failure occurs
// while its replacement receives a raft snapshot. The link is slow, so that the transfer takes
// a while.
func snapshotScenarios() []Scenario {
	row := func(name string, start Start, second Strike) Scenario {
		start.Spares, start.Waste = 1, 1
		return Scenario{Name: name, Suites: []string{"learner", "removal"}, Tier: Nightly, Start: start, Procedure: replaceThird, Ending: survives(sameAgain),
			Strikes: []Strike{from(fault.ShortLog(fault.Voters)), from(fault.Write(150)), lasts(At{}, fault.Crash(thirdHost)),
				at(before(sop.StepStart), fault.Degrade(fault.Leader, fault.Subject, netswitch.Rule{Rate: 512 << 10})),
				at(after(sop.StepStart), fault.AwaitSnapshot(fault.Subject)), second}}
	}
	began := after(sop.StepStart)
	return []Scenario{
		row("sender-killed-as-it-sends-a-snapshot", Start{}, at(began, fault.Kill(fault.Leader))),
		row("receiver-crashes-before-it-applies-a-snapshot", Start{Points: true}, at(began, fault.CrashAt(fault.Subject, fault.BeforeSnap))),
		row("disk-full-as-a-snapshot-is-received", Start{Disks: true}, brief(began, fault.DiskFull(fault.Subject), partitionTime)),
	}
}

// crashScenarios returns the scenarios in which a member crashes while it processes a membership
// change. There is no load where a client's write could trigger the failpoint instead of the
// change.
func crashScenarios() []Scenario {
	row := func(name string, tier Tier, moment At, who fault.Role, p fault.Point) Scenario {
		s := Scenario{Name: name, Suites: []string{"learner"}, Tier: tier, Start: Start{Spares: 1, Points: true}, Procedure: addSpare,
			Quiet: p != fault.BeforeApply, Strikes: []Strike{at(moment, fault.CrashAt(who, p))}, Ending: survives(sameAgain)}
		if moment.Step == string(sop.StepRemoveMember) {
			s.Suites, s.Start.Spares, s.Procedure = []string{"removal"}, 0, removeThird
		}
		return s
	}
	loaded := func(s Scenario) Scenario { s.Quiet = false; return s }
	add, promote, remove := recorded(sop.StepAddLearner), recorded(sop.StepPromote), recorded(sop.StepRemoveMember)
	return []Scenario{
		row("leader-crashes-before-an-addition-is-saved", Nightly, add, fault.Leader, fault.BeforeSave),
		row("leader-crashes-once-an-addition-is-saved", Nightly, add, fault.Leader, fault.AfterSave),
		row("leader-crashes-applying-an-addition", Nightly, add, fault.Leader, fault.BeforeApply),
		row("leader-crashes-before-a-promotion-is-saved", Nightly, promote, fault.Leader, fault.BeforeSave),
		row("leader-crashes-before-a-promotion-is-synced", Nightly, promote, fault.Leader, fault.BeforeSync),
		row("leader-crashes-applying-a-promotion", PR, promote, fault.Leader, fault.BeforeApply),
		row("follower-crashes-applying-a-promotion", Nightly, promote, fault.Follower, fault.BeforeApply),
		row("all-crash-applying-a-promotion", Nightly, promote, fault.Voters, fault.BeforeApply),
		// A member that has not applied the promotion counts one voter fewer.
		{Name: "leader-crashes-while-a-promotion-is-late-on-a-follower", Suites: []string{"learner"}, Tier: Nightly, Start: Start{Spares: 1, Points: true},
			Strikes:   []Strike{from(fault.Lead(firstHost)), at(promote, fault.WaitAt(thirdHost, fault.BeforeApply, partitionTime)), at(promote, fault.CrashAt(firstHost, fault.BeforeApply))},
			Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "leader-killed-while-a-promotion-is-late-on-a-follower", Suites: []string{"learner"}, Tier: Nightly, Start: Start{Spares: 1, Points: true},
			Strikes:   []Strike{from(fault.Lead(firstHost)), at(promote, fault.WaitAt(thirdHost, fault.BeforeApply, partitionTime)), at(applied(sop.StepPromote), fault.Kill(fault.Leader))},
			Procedure: addSpare, Ending: survives(sameAgain)},
		loaded(row("leader-crashes-committing-a-promotion", Nightly, applied(sop.StepPromote), fault.Leader, fault.MidCommit)),
		row("all-crash-committing-a-promotion", Nightly, promote, fault.Voters, fault.BeforeCommit),
		loaded(row("learner-crashes-before-it-is-promoted", Nightly, after(sop.StepWaitCaughtUp), fault.Learner, fault.BeforeSave)),
		row("learner-crashes-once-its-promotion-is-saved", Nightly, promote, fault.Learner, fault.AfterSave),
		row("learner-crashes-applying-its-promotion", Nightly, promote, fault.Learner, fault.BeforeApply),
		row("learner-crashes-committing-its-promotion", Nightly, promote, fault.Learner, fault.MidCommit),
		row("leader-crashes-before-a-removal-is-saved", Nightly, remove, fault.Leader, fault.BeforeSave),
		row("leader-crashes-once-a-removal-is-saved", Nightly, remove, fault.Leader, fault.AfterSave),
		row("leader-crashes-applying-a-removal", Nightly, remove, fault.Leader, fault.BeforeApply),
		row("others-crash-applying-a-removal", Nightly, remove, fault.Others, fault.BeforeApply),
		row("removed-crashes-applying-its-removal", Nightly, remove, fault.Subject, fault.BeforeApply),
		loaded(row("leader-crashes-committing-a-removal", Nightly, applied(sop.StepRemoveMember), fault.Leader, fault.MidCommit)),
		row("others-crash-committing-a-removal", Nightly, remove, fault.Others, fault.MidCommit),
	}
}
