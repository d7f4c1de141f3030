package scenarios

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// The types with which a scenario is written and run.
type (
	At          = moment.At
	Cluster     = execute.Cluster
	Ending      = scenario.Ending
	Finding     = result.Finding
	Inspection  = judge.Inspection
	Outcome     = rig.Outcome
	PlaySpec    = execute.PlaySpec
	Result      = execute.Result
	Rig         = rig.Rig
	RigSpec     = rig.Spec
	Scenario    = scenario.Scenario
	Start       = scenario.Start
	Strike      = scenario.Strike
	SuiteResult = runner.SuiteResult
	SuiteSource = runner.SuiteSource
	SuiteSpec   = runner.SuiteSpec
	Summary     = result.Summary
	Sweep       = scenario.Sweep
	Verdict     = result.Verdict

	WorkloadOptions = scenario.WorkloadOptions
)

// The verdicts, and a state of a step for At.
const (
	Applied   = moment.Applied
	Pass      = result.Pass
	Unknown   = result.Unknown
	Violation = result.Violation
)

// The values of WorkloadOptions.OnExit.
const (
	FailOnExit    = scenario.FailOnExit
	RestartOnExit = scenario.RestartOnExit
)

// Build starts a lab for an inventory, without a cluster. Remove it with Lab.Down.
func Build(ctx context.Context, spec RigSpec) (*Rig, error) { return rig.Build(ctx, spec) }

// BuiltIn returns the built-in inventory, and the spare hosts that its lab has for new
// members.
func BuiltIn() (inventory []byte, spares []string) { return rig.BuiltIn() }

// NewInspection makes a check for Scenario.Inspections. It runs after the scenario's
// commands, when all faults are removed and the cluster has recovered. An error is a
// violation. The cluster is valid until check returns.
func NewInspection(name string, check func(ctx context.Context, c *Cluster) error) Inspection {
	return execute.NewInspection(name, check)
}

// ParseFaults parses comma-separated fault specs for the procedure with the given name,
// such as "isolate:leader@promote+3s" for addMember. docs/lab/faults.md describes them.
// The steps of the procedure "script" are events, such as learner-added, and
// /REGEXP/ for a line of output.
func ParseFaults(specs, procedure string) ([]Strike, error) {
	return scenario.ParseFaults(specs, procedure)
}

// RunSuite runs scenarios, each on a lab of its own. An error means that none was run. In a Go
// test, use RunScenario of package cmd/etcdtest, which needs no etcdrill binary.
func RunSuite(ctx context.Context, spec SuiteSpec) (SuiteResult, error) {
	return runner.RunSuite(ctx, spec)
}
