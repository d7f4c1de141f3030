package scenarios

import (
	"context"
	_ "embed"

	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/moment"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario/file"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A Scenario is one test of a suite: a procedure on a cluster, the faults and their
// triggers, the expected ending, and extra checks.
//
// Fields:
//
//	Name string // lower-case words joined by hyphens
//	Suites []string // any names, by which a pattern can select it
//	Tier Tier // the smallest tier that includes it; empty for none
//	Start Start
//	Procedure string
//	    Procedure is the etcdrill command line. LEADER, FOLLOWER, CLUSTERID, CONSENT and DIR/
//	    are placeholders that are resolved when the command runs.
//
//	    "script LINE" runs a shell command in place of a procedure, in Dir on the lab's admin
//	    host. Its faults are bound to events of the cluster or to its output; see ParseFaults.
//	Strikes []Strike
//	Ending Ending
//	Inspections []Inspection
//	Quiet bool
//	    Quiet runs the scenario without client load. It is for scenarios that check that no byte
//	    changes, or that have no cluster.
//	Patience time.Duration
//	    Patience is how long etcdrill waits for a leader, for scenarios in which a fault
//	    prevents an election. Zero means the default timeout.
//	Swarm []string
//	    Swarm lists the IDs of the steps at which additional faults are injected. The faults are
//	    chosen at random from the seed.
//	Sweep *Sweep
//	    Sweep also runs the scenario once for each kill point.
//	Pending string
//	    Pending says what is missing for a scenario that cannot run yet.
//	Mutant string
//	    Mutant names a deliberate bug that is enabled in this scenario's etcdrill processes. It
//	    is empty for none.
//	Free bool
//	    Free allows a fault to never be triggered or to have no effect. It is set when the
//	    faults were chosen at random.
//	Dir string
//	    Dir is the working directory of shell commands: that of the scenario's file.
//
// Methods:
//
//	Check() error
//	    Check validates a scenario before anything runs.
//	Source() string
//	    Source is the scenario as Go source. What cannot be expressed in
//	    source is noted in comments.
type Scenario = scenario.Scenario

// Start describes the cluster that a scenario begins with. The zero value is three members. Hosts
// are numbered from 10.10.10.10: first the members, then the spare hosts.
//
// Fields:
//
//	Hosts int // hosts in the inventory, which become the initial members; 0 means 3
//	Spares int // additional lab hosts, with the addresses that follow
//	Infra bool // add one host in group infra
//	Stale int // clients on the infra host that know only the initial members; needs Infra
//	Hold bool // those clients also hold a lease and a watch
//	Vars string // the group's vars, one "key: value" per line
//	Blank bool // do not create a cluster
//	Disks bool // use disks with fault injection, if the machine supports them
//	Points bool // use an etcd that can be crashed at its gofail failpoints
//	Waste int // MiB of unused space in each backend; created before the load, because it compacts history that the checkers need
//	Etcd string // etcd version on the hosts; empty for the linked-in version
//	Users bool // all clients have credentials, but authentication is not enabled yet
//	Deputy bool // etcdrill logs in as another user with the root role; needs Users, and enableAuth to create that role
//	Before []string // commands that run before the procedure, without faults
//	Inventory *inventory.Inventory
//	    Inventory makes the cluster a twin of a user's; see TwinInventory. Hosts, Spares,
//	    Infra and Vars then do not apply. It is nil for the built-in inventory.
//	Group string // of Inventory; empty is etcd
//	SpareHosts []string
//	    SpareHosts are more hosts of the lab. They are not members at the start, even if the
//	    inventory lists them.
//	Snapshot string // absolute path of a snapshot that the cluster is restored from
//	Layout string
//	    Layout installs the cluster as another tool would, with that tool's kind of inventory:
//	    autobase, kubespray, debian, percona or hard-way. It excludes Inventory, Vars, Infra,
//	    Blank and Users. If it is empty, createCluster installs the cluster.
//	Postgres *postgres.Settings
//	    Postgres, if not nil, runs PostgreSQL, Patroni and vip-manager under load, with these
//	    settings; see WithPostgres for their hosts. It needs the container lab, and excludes
//	    Blank and a Layout without database hosts.
type Start = scenario.Start

// A Strike is a fault and its trigger. [ParseFaults] makes strikes from text.
//
// Fields:
//
//	At At // zero means before the procedure begins
//	Fault fault.Fault
//	Until At
//	    Until is when the fault is removed. Zero means when the etcdrill process has exited.
//	For time.Duration
//	    For removes the fault after this duration, unless it is removed earlier. The procedure
//	    continues in the meantime.
//	Stays bool
//	    Stays keeps the fault active while the commands of the Ending run.
//	Perhaps bool
//	    Perhaps allows the trigger to never fire, as for a fault that only ends the run sooner.
type Strike = scenario.Strike

// At is a moment of the procedure: a state of a step. Step is a sop.StepID, such as
// "promote", or the name of a safeguard that the procedure waits for. Nth counts the
// steps with that ID from 1; 0 is the first.
//
// Step may also be a time after the start, such as "5s", or a title that the step had in the
// first release, or its first words.
//
// Fields:
//
//	Step string
//	State sop.State // sop.Began is before the step and sop.Done is after it; see also Applied
//	Nth int
//
// Methods:
//
//	String() string
//	    String describes the moment in words.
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

// An Ending is the expected outcome of a scenario. The zero value expects exit status 0.
//
// Fields:
//
//	Killed bool
//	    Killed means that a fault must kill the etcdrill process.
//	MayDie bool
//	    MayDie means that a fault may kill the etcdrill process.
//	Statuses []int
//	    Statuses are the accepted exit statuses. Nil accepts only 0.
//	Says string // text that etcdrill's output must contain
//	Untouched bool
//	    Untouched requires that no byte changes on any host.
//	Then []string
//	    Then lists commands that must succeed afterwards, once all faults without Stays are
//	    removed. AGAIN repeats the procedure. The prefix ELSEWHERE runs a command on another
//	    admin host, which has no journal. The prefix SHELL runs a shell command.
//
// Methods:
//
//	String() string
//	    String describes the ending in words.
type Ending = scenario.Ending

// An Inspection is a check that runs after all commands of a scenario have ended and the
// cluster has recovered.
// Make one with NewInspection.
//
// Fields:
//
//	Name string
//	Look func(ctx context.Context, h *judge.handle) error
type Inspection = judge.Inspection

// NewInspection makes a check for Scenario.Inspections. It runs after the scenario's
// commands, when all faults are removed and the cluster has recovered. An error is a
// violation. The cluster is valid until check returns.
func NewInspection(name string, check func(ctx context.Context, c *Cluster) error) Inspection {
	return execute.NewInspection(name, check)
}

// CheckList describes the built-in checks, as tables in Markdown.
func CheckList() string { return judge.CheckList() }

// A Sweep kills a scenario's procedure at each of its kill points. The scenario first runs
// uninterrupted. It then runs once for each point, on a lab of its own: the process is
// killed there, and the same command is run again. The final state must equal that of the
// uninterrupted run.
//
// Some steps depend on a race, and occur only in some runs: a removed member may exit
// before it is stopped. A point that is not reached for that reason is reported as
// skipped.
//
// Fields:
//
//	Points int // number of points to try, chosen by the seed; 0 for all
//	Elsewhere bool
//	    Elsewhere reruns the command on another admin host, which has no journal.
//	Unseat bool
//	    Unseat moves the leadership to another voter before the command is rerun.
type Sweep = scenario.Sweep

// A Tier says how often a scenario runs: smoke before each push, pr on every pull request,
// nightly, and soak until it is stopped.
//
// Underlying type:
//
//	string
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

// WriteStarters is scenario:init. It writes scenario files for a group of an inventory, the script
// of one of them, and their JSON Schema, into a directory, and returns their paths. If one of the
// scenario files or the script exists, it writes nothing, and the error is an ErrScenario.
func WriteStarters(ctx context.Context, dir string, inv *inventory.Inventory, group string) (written []string, err error) {
	return file.WriteStarters(ctx, dir, inv, group, schema)
}

// schema stays in this directory, because scenario files refer to it by its path.
//
//go:embed scenario.schema.json
var schema []byte

// Unheard is the moment when the reply to a change was dropped.
const Unheard = moment.Unheard

// Scanned is the moment before a HashKV request for revision 0. No procedure should make such
// a request.
const Scanned = moment.Scanned
