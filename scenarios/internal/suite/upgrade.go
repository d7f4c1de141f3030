package suite

import (
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
)

// upgradeScenarios returns the scenarios for upgrades and downgrades, and for the conditions that
// block them.
func upgradeScenarios() []Scenario {
	suite := []string{"upgrade"}
	const to36, to37 = "upgrade 3.6.18", "upgrade 3.7.5"
	of35, of36 := Start{Etcd: "3.5.37"}, Start{Etcd: "3.6.18"}
	arrived := func(version string) []Inspection { return []Inspection{judge.AllRunVersion(version)} }
	return []Scenario{
		{Name: "upgrade-to-3.6", Suites: suite, Tier: Nightly, Start: of35, Procedure: to36, Ending: completes(), Inspections: arrived("3.6.18")},
		{Name: "upgrade-to-3.7", Suites: suite, Tier: Nightly, Start: of36, Procedure: to37, Ending: completes(), Inspections: arrived("3.7.5")},
		// Without raft snapshots between the upgrades to 3.6 and to 3.7, the first member
		// would not start.
		{Name: "upgrade-all-the-way", Suites: suite, Tier: Nightly, Start: of35, Procedure: to36, Ending: followedBy(completes(), to37), Inspections: arrived("3.7.5")},
		{Name: "upgrade-of-one", Suites: suite, Tier: Nightly, Start: Start{Hosts: 1, Etcd: "3.6.18"}, Procedure: to37, Ending: completes(), Inspections: arrived("3.7.5")},
		{Name: "downgrade", Suites: suite, Tier: Nightly, Start: Start{Etcd: "3.7.5"}, Procedure: "upgrade 3.6.18 -downgrade", Ending: completes(), Inspections: arrived("3.6.18")},
		{Name: "downgrade-to-3.5", Suites: suite, Tier: Nightly, Start: of36, Procedure: "upgrade 3.5.37 -downgrade", Ending: completes(), Inspections: arrived("3.5.37")},
		{Name: "upgrade-taken-back", Suites: append([]string{"operator"}, suite...), Tier: Nightly, Start: of36,
			Strikes:   []Strike{at(nth(before(sop.StepRestart), 3), fault.KillOperator())},
			Procedure: to37, Ending: Ending{Killed: true, Then: []string{"upgrade 3.6.18 -downgrade"}}, Inspections: arrived("3.6.18")},
		{Name: "downgrade-cancelled", Suites: append([]string{"operator"}, suite...), Tier: Nightly, Start: Start{Etcd: "3.7.5"},
			Strikes:   []Strike{at(answered(sop.StepRestart), fault.KillOperator())},
			Procedure: "upgrade 3.6.18 -downgrade", Ending: Ending{Killed: true, Then: []string{to37}}, Inspections: arrived("3.7.5")},
		{Name: "upgrade-killed-once-put", Suites: append([]string{"operator"}, suite...), Tier: Nightly, Start: of36,
			Strikes: []Strike{at(answered(sop.StepInstallRelease), fault.KillOperator())}, Procedure: to37, Ending: resumes(), Inspections: arrived("3.7.5")},
		{Name: "upgrade-killed-midway", Suites: append([]string{"operator"}, suite...), Tier: Nightly, Start: of35,
			Strikes: []Strike{at(nth(answered(sop.StepRestart), 2), fault.KillOperator())}, Procedure: to36, Ending: resumes(), Inspections: arrived("3.6.18")},
		{Name: "upgrade-leader-killed-between", Suites: suite, Tier: PR, Start: of36,
			Strikes: []Strike{at(nth(before(sop.StepRestart), 2), fault.Kill(fault.Leader))}, Procedure: to37, Ending: survives(sameAgain), Inspections: arrived("3.7.5")},
		{Name: "upgrade-member-killed-at-its-first-start", Suites: suite, Tier: Nightly, Start: of35,
			Strikes: []Strike{at(after(sop.StepRestart), fault.Kill(fault.Target))}, Procedure: to36, Ending: survives(sameAgain), Inspections: arrived("3.6.18")},
		{Name: "upgrade-one-dies-midway", Suites: suite, Tier: Nightly, Start: of36,
			Strikes: []Strike{at(after(sop.StepWaitMember), fault.Crash(fault.Follower))}, Procedure: to37, Ending: survives(sameAgain), Inspections: arrived("3.7.5")},
		{Name: "upgrade-follower-cut-off-midway", Suites: append([]string{"network"}, suite...), Tier: Nightly, Start: of35,
			Strikes: []Strike{brief(nth(before(sop.StepRestart), 2), fault.Isolate(fault.Follower), partitionTime)}, Procedure: to36, Ending: survives(sameAgain), Inspections: arrived("3.6.18")},
		{Name: "upgrade-with-one-down", Suites: append([]string{"safeguard"}, suite...), Tier: PR, Start: of36,
			Strikes: []Strike{from(fault.Crash(fault.Follower))}, Procedure: to37, Ending: refuses("voters-answer")},
		{Name: "upgrade-two-minors", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly, Start: of35, Procedure: to37, Ending: refuses("one-minor")},
		{Name: "upgrade-to-an-older", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly, Start: of36, Procedure: "upgrade 3.5.37", Ending: refuses("not-older")},
		{Name: "upgrade-to-what-is-not-to-be-had", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly, Start: of36, Procedure: "upgrade 3.7.1", Ending: refuses("to-be-had")},
		{Name: "upgrade-to-no-version", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly, Start: of36, Procedure: "upgrade latest", Ending: refuses("valid-version")},
		{Name: "upgrade-with-a-setting-that-is-gone", Suites: append([]string{"safeguard"}, suite...), Tier: PR, Start: of36,
			Strikes:   []Strike{from(fault.Edit(thirdHost, config.ConfPath, "data-dir:", "experimental-initial-corrupt-check: true\ndata-dir:"))},
			Procedure: to37, Ending: refuses("settings-known")},
		// etcd 3.5 ignores the unknown setting. etcd 3.6 knows the setting and rejects the
		// unknown feature.
		{Name: "upgrade-with-a-bad-configuration", Suites: suite, Tier: Nightly, Start: of35,
			Strikes:   []Strike{from(fault.Edit(thirdHost, config.ConfPath, "data-dir:", "feature-gates: NoSuchFeature=true\ndata-dir:"))},
			Procedure: to36, Ending: stops("takes-configuration", "upgrade 3.5.37 -downgrade"), Inspections: arrived("3.5.37")},
		// These cover etcd issues 19557 and 20793. After a naive upgrade, the members would
		// not start with 3.6. It is not enough that all members run a 3.5 release that has the
		// fix.
		{Name: "upgrade-from-before-the-trap", Suites: append([]string{"safeguard"}, suite...), Tier: PR, Start: Start{Etcd: "3.5.16"}, Procedure: to36, Ending: refuses("patch-level")},
		{Name: "upgrade-after-two-promotions", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly,
			Start:     Start{Spares: 2, Etcd: "3.5.16", Before: []string{addSpare, "addMember 10.10.10.14"}},
			Procedure: to36, Ending: followedBy(refuses("patch-level"), "upgrade 3.5.37", "restart", to36, to37), Inspections: arrived("3.7.5")},
	}
}
