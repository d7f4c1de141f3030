package scenarios

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/runs/explore"
	"github.com/etcdrill/etcdrill/scenarios/internal/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario/file"
)

// RunSuite runs scenarios, each on a lab of its own. An error means that none was run. In a Go
// test, use RunScenario of package cmd/etcdtest, which needs no etcdrill binary.
func RunSuite(ctx context.Context, spec SuiteSpec) (SuiteResult, error) {
	return runner.RunSuite(ctx, spec)
}

// A SuiteSpec says which scenarios to run, and how.
//
// If Lab is empty, a scenario whose script meets a limit of the embedded lab runs again on a
// container lab. That needs Machines, Docker, and the variables of container.Environment.
//
// Fields:
//
//	PlaySpec
//	Pattern string
//	    Pattern selects tiers, suites, names in which * is a wildcard, scenario files and
//	    directories of them, separated by commas.
//	Source *SuiteSource
//	    Source is optional. It is a pointer, because SuiteSpec has to stay comparable.
//	Inventory string
//	    Inventory is the path of an inventory. Scenarios without one of their own run on a
//	    twin of it, or are skipped if they do not fit it.
//	Group string // inventory group, unless a file names one; default as for procedures
//	UnusedInventory string
//	    UnusedInventory is the value of INVENTORY. The run reports that it is ignored.
//	Shard Shard // the part of the selection to run; the zero value is all of it
//	Lab string // the kind of lab, as ChooseLab takes it; not every kind supports every fault
//	Machines MachineSpec
//	    Machines configures the lab for -lab=container.
//	Count int // runs per scenario, each with the next seed; 0 means 1
//	Same bool
//	    Same uses the same seed for every run, to measure how often a result is reproduced.
//	AtOnce int
//	    AtOnce is the number of scenarios that run in parallel. 0 means two per CPU, because
//	    they spend most of their time waiting for etcd.
//	Mutant string // the mutant to run instead of etcdrill; empty for none
//	Walk time.Duration // duration of the random walk; 0 runs until interrupted
//	JUnit string // JUnit file to write; empty for none
//	Markdown string
//	    Markdown is a file to write a summary to, as for a CI job; empty for none.
//	Shrink bool // minimize failing scenarios, and write them as files
//	Strict bool
//	    Strict makes a scenario fail if it has a warning or is skipped, unless it expects that.
//	Etcd string
//	    Etcd, if not empty, replaces the etcd version at the start of each scenario.
//	ShowCoverage bool
//	    ShowCoverage prints the coverage table even for three runs or fewer.
//	Prefix string
//	    Prefix precedes the target name in the commands that the report suggests.
//	Report io.Writer // receives progress and the report; may be nil
//
// Methods:
//
//	Select(ctx context.Context) ([]Scenario, error)
//	    Select returns the scenarios that RunSuite would run in all shards. It reads and checks
//	    the files that the pattern names, and starts no lab.
type SuiteSpec = runner.SuiteSpec

// A PlaySpec says where scenarios run.
//
// Fields:
//
//	Executable string // the etcdrill binary, which runs the commands, the lab and the members
//	Root string // absolute path of the directory for labs
//	Out string // absolute path of the directory in which .etcdrill/runs is created
//	Seed int64 // seed of the run; each scenario derives its own from it
//	Lean bool
//	    Lean removes the history of a scenario that passed, to save space.
//	Cache string
//	    Cache is the directory for etcd binaries of other versions; see Etcds.
//	Stand *Stand
//	    Stand is the container lab to run on. If it is nil, each scenario gets its own embedded
//	    lab.
//	Loopback bool
//	    Loopback makes each embedded lab one without namespaces; see embedded.Spec.
type PlaySpec = execute.PlaySpec

// A SuiteSource replaces where a suite gets its scenarios and inventories from.
//
// Fields:
//
//	Scenarios []Scenario
//	    Scenarios take the place of the built-in ones. An empty Pattern then selects them all.
//	ReadInventory func(ctx context.Context, path string) (*inventory.Inventory, error)
//	    ReadInventory loads an inventory; nil is inventory.Read.
type SuiteSource = runner.SuiteSource

// A Shard is one of several parts of a selection of scenarios or mutants. With the same
// selection and seed, the shards from 1/N to N/N together run everything exactly once.
// The zero value is the whole selection.
//
// Fields:
//
//	Index int // from 1 to Count
//	Count int
//
// Methods:
//
//	String() string
//	    String returns the shard as ParseShard reads it.
type Shard = runner.Shard

// ParseShard parses "I/N", such as "2/4" for the second of four shards.
func ParseShard(s string) (Shard, error) { return runner.ParseShard(s) }

// A SuiteResult is the result of running scenarios.
//
// Fields:
//
//	Verdict Verdict
//	Results []Result // in scenario order, with repeated runs adjacent
//	Seconds float64
//	Seed int64
//	Coverage Coverage
//	Index string // path of the HTML index over the reports; empty for a single run
//
// Methods:
//
//	JUnit(spec SuiteSpec) ([]byte, error)
//	    JUnit returns the results as a JUnit file.
//	Text(spec SuiteSpec) string
//	    Text formats the report for the terminal. Failures come last, because the coverage table has
//	    hundreds of lines and readers see the end.
type SuiteResult = runner.SuiteResult

// A Result is the result of one scenario.
//
// Fields:
//
//	Scenario Scenario
//	Seed int64 // the seed of the PlaySpec
//	Verdict Verdict
//	Reasons []string
//	Strikes []Struck
//	Seconds float64
//	Dir string // directory of the saved results
//	Summary Summary
//	Points []Moment // the points that the procedure reached
//	Remains map[string]string // the final state, for a sweep
type Result = execute.Result

// Struck is the result of one Strike of a scenario.
//
// Fields:
//
//	Procedure string // the procedure's name
//	Step string // the step at which the fault was to be injected
//	Fault string // the kind of fault
//	Role string // the roles that the fault targets
//	Verdict Verdict // the scenario's verdict; Skipped if the fault never took effect
//	Detail string // a description, with the hosts and the times of injection and removal
//	Band fault.Band
type Struck = execute.Struck

// ListText is scenario:list: one line for each scenario, with its name, tier, suites and
// a description. A single scenario is described in full.
func ListText(all []Scenario) string { return scenario.ListText(all) }

// Overview is scenario:list on a terminal: each scenario with its description.
func Overview(all []Scenario) string { return scenario.Overview(all) }

// FileText returns scenarios that [SuiteSpec]'s Select has returned, as the text of one scenario file.
// It fails for a scenario with a fault or a check that is written in Go.
func FileText(all []Scenario) (string, error) { return file.Text(all) }

// An ExploreSpec describes a search for the faults under which a scenario's command does harm.
//
// Fields:
//
//	SuiteSpec
//	    SuiteSpec names one scenario file in Pattern. Count, Same, Walk, Shrink and ShowCoverage
//	    do not apply.
//	Budget time.Duration // 0 is five minutes
//	Dir string // for the findings and the report; empty is etcd-findings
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

// A Coverage counts, for each procedure, step, fault and role, how often a fault passed,
// failed, was inconclusive, or was never triggered.
//
// Methods:
//
//	Text() string
//	    Text formats the table. It also lists the steps that ran and were not hit by any fault.
type Coverage = runner.Coverage
