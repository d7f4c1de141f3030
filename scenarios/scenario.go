package scenarios

import (
	"context"
	_ "embed"

	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/file"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/moment"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A Scenario is one test: a command on a cluster, the faults and their triggers, the expected
// ending, and extra checks. Its fields are:
//
//	Name         string         lower-case words joined by hyphens
//	Start        Start          the cluster that it begins with
//	Procedure    string         the command under test, such as "addMember 10.10.10.13"
//	Strikes      []Strike       the faults; see ParseFaults
//	Ending       Ending         how the command must end; the zero value expects success
//	Inspections  []Inspection   more checks at the end; see NewInspection
//	Quiet        bool           no client load
//	Patience     time.Duration  how long etcdrill waits for a leader; 0 is its default
//	Dir          string         the working directory of shell commands
//	Suites       []string       any names, by which a pattern can select it
//	Tier         Tier           the smallest tier that includes it; empty for none
//	Swarm        []string       step IDs at which the seed chooses more faults
//	Sweep        *Sweep         also run it once for each kill point
//	Free         bool           a fault may never be triggered, or have no effect
//	Pending      string         why it cannot run yet; it is skipped then
//	Mutant       string         a deliberate bug to enable; see Mutants
//
// In Procedure, LEADER, FOLLOWER, CLUSTERID, CONSENT and DIR/ are resolved when the command runs.
// "script LINE" runs a shell command in place of etcdrill, on the lab's admin host.
//
// The method Check validates a scenario without a lab. Source returns it as Go source.
type Scenario = scenario.Scenario

// Start describes the cluster that a scenario begins with. The zero value is three members. Hosts
// are numbered from 10.10.10.10: first the members, then the spare hosts. Its fields are:
//
//	Hosts       int                   the number of members; 0 means 3
//	Spares      int                   more hosts, which can be added
//	Vars        string                the group's variables, one "key: value" per line
//	Etcd        string                the etcd version; empty for the built-in one
//	Before      []string              commands that run first, without faults
//	Snapshot    string                absolute path of a snapshot to restore
//	Blank       bool                  create no cluster
//	Users       bool                  all clients have credentials; authentication is still off
//	Deputy      bool                  etcdrill logs in as a second administrator; needs Users
//	Disks       bool                  disks that can fail, for disk faults
//	Points      bool                  an etcd with failpoints
//	Waste       int                   MiB of unused space in each backend
//	Infra       bool                  add one host in group infra
//	Stale       int                   clients on that host that know only the first members
//	Hold        bool                  those clients also hold a lease and a watch
//	Postgres    *postgres.Settings    run PostgreSQL under Patroni; needs the container lab
//	Layout      string                install etcd as another tool does; see docs/lab/labs.md
//	Inventory   *inventory.Inventory  make a twin of this cluster, in place of Hosts, Spares, Infra and Vars
//	Group       string                the group of Inventory; empty is etcd
//	SpareHosts  []string              addresses of hosts that are not members at the start
type Start = scenario.Start

// A Strike is a fault and its trigger. [ParseFaults] makes strikes from text. Its fields are:
//
//	Fault    fault.Fault    what happens; see package lab/fault
//	At       At             when it starts; zero is before the command
//	Until    At             when it is removed; zero is when the command has exited
//	For      time.Duration  remove it after this time at the latest
//	Stays    bool           keep it while the commands of Ending.Then run
//	Perhaps  bool           its trigger need not be reached
type Strike = scenario.Strike

// At is a moment of a command: a state of one of its steps. Its fields are:
//
//	Step   string     a sop.StepID such as "promote", or a safeguard that the command waits for
//	State  sop.State  sop.Began is before the step and sop.Done is after it; see also Applied
//	Nth    int        which of the steps with that ID, from 1; 0 is the first
//
// Step may also be a time after the start, such as "5s", or a step's title in the first release.
type At = moment.At

// Applied is the moment when the reply to a membership change has arrived, but the
// procedure has not seen it yet. A change that timed out has this moment too, because it
// may have been applied. One that etcd rejected or postponed does not.
const Applied = moment.Applied

// ParseFaults parses comma-separated fault specs for the procedure with the given name,
// such as "isolate:leader@promote+3s" for addMember. FaultList describes them. Errors wrap
// ErrScenario. The steps of the procedure "script" are events, such as learner-added, and
// /REGEXP/ for a line of output.
func ParseFaults(specs, procedure string) ([]Strike, error) {
	return scenario.ParseFaults(specs, procedure)
}

// FaultList is fault:list: the syntax of fault specs, the faults with the labs that support
// them, and the targets.
func FaultList() string { return scenario.FaultList() }

// An Ending is the expected outcome of a scenario's command. The zero value expects exit
// status 0. Its fields are:
//
//	Statuses   []int     the accepted exit statuses; nil accepts only 0
//	Says       string    text that the output must contain
//	Untouched  bool      no byte may change on any host
//	Killed     bool      a fault must kill the process
//	MayDie     bool      a fault may kill the process
//	Then       []string  commands that must succeed afterwards
//
// In Then, AGAIN repeats the command. The prefix "ELSEWHERE " runs a command on another admin
// host, which has no journal. The prefix "SHELL " runs a shell command.
type Ending = scenario.Ending

// An Inspection is a check that runs at the end of a scenario. Make one with [NewInspection].
// Its field Name is the name of the check in the report.
type Inspection = judge.Inspection

// NewInspection makes a check for Scenario.Inspections. It runs after the scenario's
// commands, when all faults are removed and the cluster has recovered. An error is a
// violation. The cluster is valid until check returns.
func NewInspection(name string, check func(ctx context.Context, c *Cluster) error) Inspection {
	return execute.NewInspection(name, check)
}

// CheckList describes the built-in checks, as tables in Markdown.
func CheckList() string { return judge.CheckList() }

// A Sweep kills a scenario's command at each of its kill points, each time on a new lab, and runs
// it again. The final state must equal that of a run without a kill. Its fields are:
//
//	Points     int   how many points to try, chosen by the seed; 0 for all
//	Elsewhere  bool  run it again on another admin host, which has no journal
//	Unseat     bool  move the leadership before it is run again
type Sweep = scenario.Sweep

// A Tier says how often a scenario runs: smoke before each push, pr on every pull request,
// nightly, and soak until it is stopped.
type Tier = scenario.Tier

// The tiers. Each tier up to Nightly includes those before it. Soak selects only the random walk.
const (
	Smoke   = scenario.Smoke
	PR      = scenario.PR
	Nightly = scenario.Nightly
	Soak    = scenario.Soak
)

// ErrScenario reports an invalid scenario, or an invalid pattern for scenarios.
var ErrScenario = scenario.ErrScenario

// WriteStarters is scenario:init. It writes scenario files for a group of an inventory,
// and their JSON Schema, into a directory, and returns their paths. If one of the
// scenario files exists, it writes nothing, and the error is an ErrScenario.
func WriteStarters(ctx context.Context, dir string, inv *inventory.Inventory, group string) (written []string, err error) {
	return file.WriteStarters(ctx, dir, inv, group, schema)
}

// schema stays in this directory, because scenario files refer to it by its path.
//
//go:embed scenario.schema.json
var schema []byte
