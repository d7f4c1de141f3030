package scenario

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
)

// CheckNames are the checks that a scenario may make.
func CheckNames(s Scenario) []string {
	names := []string{judge.RecoversCheck, judge.InventoryCheck, result.QuorumCheck, result.WritesCheck, result.LeaseCheck, result.GatewayCheck}
	for _, c := range slices.Concat(check.ForLoad(check.Evidence{}), check.ForOperators(check.Evidence{Operators: make([]check.Operator, 1)}),
		[]check.Checker{check.Watches(), check.Leases(), check.Available()}) {
		names = append(names, c.Name)
	}
	for _, i := range append(judge.StandingInspections(), s.Inspections...) {
		names = append(names, i.Name)
	}
	if RestartsAtEnd(s) {
		names = append(names, result.RestartCheck, judge.ClientURLCheck, result.ClientsCheck)
	}
	if RunsScript(s) {
		names = append(names, result.OneClusterCheck, result.BackupCheck)
	}
	if s.Start.Postgres != nil {
		hasVIP := s.Start.Layout == "" || s.Start.layoutOf().HasVIP()
		names = append(names, s.extras.PostgresLimits.CheckNames(hasVIP)...)
	}
	if s.extras.Postgres.SwitchOverAfter {
		names = append(names, judge.VIPFollowsCheck)
	}
	if s.extras.Workload != "" {
		names = append(names, judge.WorkloadCheck)
	}
	if s.extras.MaxWriteGap > 0 {
		names = append(names, judge.WriteGapCheck)
	}
	return names
}

// StandingInspections leaves out etcdrill's own conventions for a script, unless the scenario expects
// one of them to fail.
func StandingInspections(s Scenario) []judge.Inspection {
	conventions := []string{"same-quota", "no-drop-in", "data-kept"}
	return slices.DeleteFunc(judge.StandingInspections(), func(i judge.Inspection) bool {
		return RunsScript(s) && slices.Contains(conventions, i.Name) && !slices.Contains(s.extras.Violations, i.Name)
	})
}

// RestartsAtEnd reports whether something other than etcdrill may have changed a host. If the
// procedure is expected to fail, a shell command before it may have broken one on purpose.
func RestartsAtEnd(s Scenario) bool {
	shell := func(c string) bool { return strings.HasPrefix(c, ShellPrefix) }
	succeeds := s.Ending.Statuses == nil || slices.Contains(s.Ending.Statuses, 0)
	return RunsScript(s) || slices.ContainsFunc(s.Ending.Then, shell) || succeeds && slices.ContainsFunc(s.Start.Before, shell)
}
