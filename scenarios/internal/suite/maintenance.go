package suite

import (
	"fmt"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/sop"
)

// maintenanceScenarios returns the scenarios for procedures that do not change the membership.
func maintenanceScenarios() []Scenario {
	suite := []string{"maintenance"}
	const defrag, compact = "defrag -least=1MiB", "compact -revision=5"
	wasted, users := Start{Waste: 8}, Start{Users: true}
	return []Scenario{
		{Name: "move-leader", Suites: suite, Tier: PR, Procedure: "moveLeader", Ending: completes()},
		{Name: "move-leader-killed-unheard", Suites: append([]string{"operator"}, suite...), Tier: PR,
			Strikes: []Strike{at(applied(sop.StepTransferLeader), fault.KillOperator())}, Procedure: "moveLeader", Ending: resumes()},
		{Name: "move-leader-to-the-dead", Suites: append([]string{"safeguard"}, suite...), Tier: PR,
			Strikes: []Strike{from(fault.Crash(thirdHost))}, Procedure: "moveLeader -to=" + thirdHost, Ending: refuses("heir")},
		{Name: "move-leader-heir-killed", Suites: suite, Tier: Nightly,
			Strikes: []Strike{at(recorded(sop.StepTransferLeader), fault.Kill(thirdHost))}, Procedure: "moveLeader -to=" + thirdHost, Ending: survives(sameAgain)},
		{Name: "defragment", Suites: suite, Tier: PR, Start: wasted, Procedure: defrag, Ending: completes()},
		{Name: "defragment-killed", Suites: append([]string{"operator"}, suite...), Tier: PR, Start: wasted,
			Strikes: []Strike{at(nth(recorded(sop.StepDefragment), 2), fault.KillOperator())}, Procedure: defrag, Ending: resumes()},
		{Name: "defragment-leader-killed", Suites: suite, Tier: PR, Start: wasted,
			Strikes: []Strike{at(recorded(sop.StepDefragment), fault.Kill(fault.Leader))}, Procedure: defrag, Ending: survives(sameAgain)},
		{Name: "defragment-member-crashes", Suites: append([]string{"disk"}, suite...), Tier: PR, Start: Start{Waste: 8, Points: true},
			Strikes: []Strike{at(recorded(sop.StepDefragment), fault.CrashAt(fault.Target, fault.BeforeRename))}, Procedure: defrag, Ending: survives(sameAgain)},
		{Name: "defragment-with-one-down", Suites: append([]string{"safeguard"}, suite...), Tier: PR, Start: wasted,
			Strikes: []Strike{from(fault.Crash(thirdHost))}, Procedure: defrag, Ending: refuses("voters-answer")},
		{Name: "defragment-by-two-operators", Suites: append([]string{"operator"}, suite...), Tier: Nightly, Start: wasted,
			Strikes:   []Strike{at(recorded(sop.StepDefragment), fault.Second([]string{"defrag", "-least=1MiB"}, "refused by safeguard lock", 3))},
			Procedure: defrag, Ending: completes()},
		{Name: "compact", Suites: suite, Tier: PR, Procedure: compact, Ending: completes()},
		{Name: "compact-killed-unheard", Suites: append([]string{"operator"}, suite...), Tier: PR,
			Strikes: []Strike{at(applied(sop.StepCompact), fault.KillOperator())}, Procedure: compact, Ending: resumes()},
		{Name: "compact-the-future", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly,
			Procedure: "compact -revision=999999999", Ending: refuses("past-revision")},
		{Name: "rotate-certificates", Suites: append([]string{"trust"}, suite...), Tier: PR, Procedure: "rotateCerts", Ending: completes()},
		{Name: "rotate-killed-before-it-is-served", Suites: append([]string{"trust", "operator"}, suite...), Tier: PR,
			Strikes: []Strike{at(nth(recorded(sop.StepWriteCert), 2), fault.KillOperator())}, Procedure: "rotateCerts", Ending: resumes()},
		{Name: "rotate-leader-killed", Suites: append([]string{"trust"}, suite...), Tier: PR,
			Strikes: []Strike{at(answered(sop.StepWriteCert), fault.Kill(fault.Leader))}, Procedure: "rotateCerts", Ending: survives(sameAgain)},
		{Name: "enable-auth", Suites: append([]string{"trust"}, suite...), Tier: PR, Start: users, Procedure: "enableAuth", Ending: completes(), Inspections: []Inspection{judge.AuthEnabled()}},
		{Name: "enable-auth-without-users", Suites: append([]string{"trust", "safeguard"}, suite...), Tier: PR, Procedure: "enableAuth", Ending: refusesOnceRead("root-password"), Inspections: []Inspection{judge.AuthDisabled()}},
		{Name: "enable-auth-killed-before-it-asks", Suites: append([]string{"trust", "operator"}, suite...), Tier: PR, Start: users, Inspections: []Inspection{judge.AuthEnabled()},
			Strikes: []Strike{at(recorded(sop.StepEnableAuth), fault.KillOperator())}, Procedure: "enableAuth", Ending: resumes()},
		{Name: "enable-auth-killed-once-it-asks", Suites: append([]string{"trust", "operator"}, suite...), Tier: Nightly, Start: users, Inspections: []Inspection{judge.AuthEnabled()},
			Strikes: []Strike{at(answered(sop.StepEnableAuth), fault.KillOperator())}, Procedure: "enableAuth", Ending: resumes()},
		{Name: "enable-auth-leader-killed", Suites: append([]string{"trust"}, suite...), Tier: PR, Start: users, Inspections: []Inspection{judge.AuthEnabled()},
			Strikes: []Strike{at(recorded(sop.StepEnableAuth), fault.Kill(fault.Leader))}, Procedure: "enableAuth", Ending: survives(sameAgain)},
		{Name: "enable-auth-with-one-down", Suites: append([]string{"trust", "safeguard"}, suite...), Tier: PR, Start: users,
			Strikes: []Strike{from(fault.Crash(thirdHost))}, Procedure: "enableAuth", Ending: refusesOnceRead("voters-answer"), Inspections: []Inspection{judge.AuthDisabled()}},
		{Name: "rotate-ca-trust", Suites: append([]string{"trust"}, suite...), Tier: Nightly, Procedure: trustCA, Ending: completes()},
		{Name: "rotate-ca-sign", Suites: append([]string{"trust"}, suite...), Tier: Nightly, Start: Start{Before: []string{trustCA}}, Procedure: signCA, Ending: completes()},
		{Name: "rotate-ca-killed-between-restarts", Suites: append([]string{"trust", "operator"}, suite...), Tier: Nightly,
			Strikes: []Strike{at(nth(recorded(sop.StepRestart), 2), fault.KillOperator())}, Procedure: trustCA, Ending: resumes()},
		{Name: "rotate-ca-member-killed", Suites: append([]string{"trust"}, suite...), Tier: Nightly,
			Strikes: []Strike{at(recorded(sop.StepRestart), fault.Kill(fault.Leader))}, Procedure: trustCA, Ending: survives(sameAgain)},
		{Name: "rotate-ca-killed-as-it-signs", Suites: append([]string{"trust", "operator"}, suite...), Tier: PR, Start: Start{Before: []string{trustCA}},
			Strikes: []Strike{at(nth(recorded(sop.StepWriteCert), 2), fault.KillOperator())}, Procedure: signCA, Ending: resumes()},
		{Name: "rotate-ca-killed-as-it-retires", Suites: append([]string{"trust", "operator"}, suite...), Tier: Nightly, Start: Start{Before: []string{trustCA, signCA}},
			Strikes: []Strike{at(nth(answered(sop.StepRestart), 2), fault.KillOperator())}, Procedure: retireCA, Ending: resumes()},
		{Name: "rotate-ca-before-it-is-trusted", Suites: append([]string{"trust", "safeguard"}, suite...), Tier: PR,
			Procedure: signCA, Ending: refuses("ca-rotation")},
		{Name: "disarm-a-full-database", Suites: append([]string{"safeguard", "disk"}, suite...), Tier: PR, Start: Start{Vars: fmt.Sprintf("etcd_quota_backend_bytes: %d", 16<<20)},
			Strikes: []Strike{from(fault.FillQuota())}, Procedure: "alarm:disarm", Ending: refuses("alarm-cause")},
		// Clients try to write throughout. No acknowledged write may be lost.
		{Name: "disarm-while-clients-write", Suites: append([]string{"disk"}, suite...), Tier: Nightly, Start: Start{Vars: fmt.Sprintf("etcd_quota_backend_bytes: %d", 16<<20)},
			Strikes:   []Strike{from(fault.FillQuota()), from(fault.EmptyQuota()), at(afterwards(), fault.Write(50))},
			Procedure: "alarm:disarm", Ending: completes(), Inspections: []Inspection{judge.NewInspection("no-alarm", judge.NoAlarm), judge.KeepsKeys(50)}},
	}
}
