package scenario

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge"
)

// ScopeOf decides what kind of run a scenario is.
func ScopeOf(s Scenario) judge.Scope {
	scope := judge.Scope{
		IsScenario:  true,
		IsFile:      s.File != "",
		IsScript:    RunsScript(s),
		Restarts:    restartsAtEnd(s),
		Workload:    s.workloadChecks(),
		MaxWriteGap: s.MaxWriteGap,
		Inspections: s.Inspections,
	}
	if s.Start.Postgres != nil {
		scope.Postgres = &s.PostgresLimits
		scope.HasVIP = s.Start.Layout == "" || s.Start.layoutOf().HasVIP()
		scope.SwitchesOver = s.Postgres.SwitchOverAfter
	}
	return scope
}

// CheckNames are the checks that a scenario may make.
func CheckNames(s Scenario) []string { return ScopeOf(s).CheckNames() }

// restartsAtEnd reports whether something other than etcdrill may have changed a host. If the
// procedure is expected to fail, a shell command before it may have broken one on purpose.
func restartsAtEnd(s Scenario) bool {
	shell := func(c string) bool { return strings.HasPrefix(c, ShellPrefix) }
	succeeds := s.Ending.Statuses == nil || slices.Contains(s.Ending.Statuses, 0)
	return RunsScript(s) || slices.ContainsFunc(s.Ending.Then, shell) || (succeeds && slices.ContainsFunc(s.Start.Before, shell))
}
