package scenarios

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/explore"
	"github.com/etcdrill/etcdrill/scenarios/internal/runner"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
)

// RunSuite runs scenarios, each on a lab of its own. An error means that none was run. In a Go
// test, use RunScenario of package cmd/etcdtest, which needs no etcdrill binary.
func RunSuite(ctx context.Context, spec SuiteSpec) (SuiteResult, error) {
	return runner.RunSuite(ctx, spec)
}

// A SuiteSpec says which scenarios to run, and how. It embeds a [PlaySpec]. Its other fields are:
//
//	Pattern          string         tiers, suites, names, files and directories, separated by commas
//	Source           *SuiteSource   scenarios in Go, in place of the built-in ones
//	Inventory        string         path of an inventory; scenarios without their own run on a twin of it
//	Group            string         its group
//	Etcd             string         replaces the etcd version at the start
//	Lab              string         the kind of lab; see ChooseLab
//	Machines         MachineSpec    configures a container lab
//	Shard            Shard          the part of the selection to run
//	Count            int            runs per scenario, each with the next seed; 0 means 1
//	Same             bool           use one seed for all of them
//	AtOnce           int            scenarios in parallel; 0 means two per CPU
//	Walk             time.Duration  duration of the random walk; 0 is until it is interrupted
//	Mutant           string         a deliberate bug to enable
//	Strict           bool           a warning or a skipped scenario is a failure
//	Shrink           bool           minimize the scenarios that fail
//	Report           io.Writer      receives progress and the report; may be nil
//	JUnit, Markdown  string         files to write the results to
//	ShowCoverage     bool           always print the coverage table
//	Prefix           string         what precedes a target in the commands that the report suggests
//	UnusedInventory  string         the value of INVENTORY, which the report says is ignored
//
// If Lab is empty, a scenario whose script meets a limit of the embedded lab runs again on a
// container lab. That needs Machines, Docker, and the variables of container.Environment.
//
// The method Select returns the scenarios that would run, and starts no lab.
type SuiteSpec = runner.SuiteSpec

// A PlaySpec says where scenarios run. Its fields are:
//
//	Executable  string  the etcdrill binary, which runs the commands, the lab and the members
//	Root        string  absolute path of the directory for labs
//	Out         string  absolute path of the directory in which .etcdrill/runs is created
//	Cache       string  directory for etcd binaries of other versions
//	Seed        int64   each scenario derives its own seed from it
//	Lean        bool    remove the history of a scenario that passed
//	Loopback    bool    use embedded labs without namespaces
//	Stand       *Stand  leave it nil
type PlaySpec = execute.PlaySpec

// A SuiteSource replaces where a suite gets its scenarios and inventories from. Its fields are:
//
//	Scenarios      []Scenario  an empty Pattern selects them all
//	ReadInventory  func(ctx context.Context, path string) (*inventory.Inventory, error)
type SuiteSource = runner.SuiteSource

// A Shard is part Index of Count parts of a selection, from 1. The zero value is the whole selection.
type Shard = runner.Shard

// ParseShard parses "I/N", such as "2/4" for the second of four shards.
func ParseShard(s string) (Shard, error) { return runner.ParseShard(s) }

// A SuiteResult is the result of [RunSuite]. Its fields are:
//
//	Verdict   Verdict   the most severe one
//	Results   []Result  in the order of the scenarios
//	Index     string    path of the HTML index of the reports; empty for a single run
//	Seconds   float64
//	Seed      int64
//	Coverage  Coverage
//
// The methods Text and JUnit format it.
type SuiteResult = runner.SuiteResult

// A Result is the result of one scenario. Its fields are:
//
//	Scenario  Scenario
//	Verdict   Verdict
//	Reasons   []string           why it did not pass, the cause first
//	Summary   Summary            the checks and the measurements
//	Strikes   []Struck           what became of each fault
//	Dir       string             the run directory, with report.html
//	Seed      int64              the seed of the PlaySpec
//	Seconds   float64
//	Points    []Moment           the moments that the command reached
//	Remains   map[string]string  the final state, for a Sweep
type Result = execute.Result

// Struck is the result of one Strike. Its Verdict is Skipped if the fault never took effect.
// Detail describes it, with the hosts and the times.
type Struck = execute.Struck

// ListText is scenario:list: one line for each scenario, with its name, tier, suites and
// a description. A single scenario is described in full.
func ListText(all []Scenario) string { return scenario.ListText(all) }

// An ExploreSpec embeds a [SuiteSpec] whose Pattern names one scenario file. Budget is the time
// for the search, by default five minutes. Dir receives the findings, by default etcd-findings.
type ExploreSpec = explore.ExploreSpec

// Explore runs a scenario file without faults, and then with faults of its own choice until
// the budget is used. It writes a scenario file for each cause of violations. The verdict is
// empty if nothing was run.
func Explore(ctx context.Context, spec ExploreSpec) (Verdict, error) {
	return explore.Explore(ctx, spec)
}

// RunMutants runs the scenarios that must detect each mutant: first without the mutant, to
// confirm that they pass, and then with it. The verdict is pass if every mutant caused a
// violation. names selects the mutants, or all if it is empty. spec.Shard selects a part of
// them.
func RunMutants(ctx context.Context, spec SuiteSpec, names []string) (Verdict, error) {
	return runner.RunMutants(ctx, spec, names)
}
