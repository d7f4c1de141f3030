package scenario

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// A Scenario is one test of a suite: a procedure on a cluster, the faults and their
// triggers, the expected ending, and extra checks.
type Scenario struct {
	Name   string   // lower-case words joined by hyphens
	Suites []string // any names, by which a pattern can select it
	Tier   Tier     // the smallest tier that includes it; empty for none
	Start  Start
	// Procedure is the etcdrill command line. LEADER, FOLLOWER, CLUSTERID, CONSENT, HASH and DIR/
	// are placeholders that are resolved when the command runs.
	//
	// "script LINE" runs a shell command in place of a procedure, in Dir on the lab's admin
	// host. Its faults are bound to events of the cluster or to its output; see ParseFaults.
	//
	// "workload" runs no command: the faults are injected while the Workload runs.
	Procedure   string
	Strikes     []Strike
	Ending      Ending
	Inspections []judge.Inspection
	// Quiet runs the scenario without client load. It is for scenarios that check that no byte
	// changes, or that have no cluster.
	Quiet bool
	// Patience is how long etcdrill waits for a leader, for scenarios in which a fault
	// prevents an election. Zero means the default timeout.
	Patience time.Duration
	// Swarm lists the IDs of the steps at which additional faults are injected. The faults are
	// chosen at random from the seed.
	Swarm []string
	// Sweep also runs the scenario once for each kill point.
	Sweep *Sweep
	// Mutant names a deliberate bug that is enabled in this scenario's etcdrill processes. It
	// is empty for none.
	Mutant string

	// Free allows a fault to never be triggered or to have no effect. It is set when the
	// faults were chosen at random.
	Free bool

	// Dir is the working directory of shell commands: that of the scenario's file.
	Dir string

	FinalState map[string]string // the expected final state, for a sweep

	// Only files and flags set the other fields.

	File        string        // that it was read from; empty if it is built in, or written in Go
	Selector    string        // "#NAME", if that file has several scenarios
	Description string        // by the file's author
	Lab         string        // the only kind of lab that it runs on; empty for any
	MaxWriteGap time.Duration // 0 sets no limit of its own
	Violations  []string      // the checks that must fail
	Warnings    []string      // the warnings that -strict allows
	SkippedOn   []string      // the kinds of lab on which -strict allows a skip

	// IsPortable is set if a file has the key cluster, so that its addresses are those of the built-in inventory.
	IsPortable  bool
	NamedChecks []string // the CheckTerms that have added Inspections

	IntendedChanges changes.Intended
	StatesMembers   bool // expect.members is set, which counts learners

	PostgresLimits rules.PostgresLimits
	Postgres       PostgresSteps

	Load     *workload.Profile // nil is DefaultLoad
	Workload string            // the user's own client, as a shell command

	WorkloadOptions WorkloadOptions
	WorkloadFlags   string // what its command line needs for a workload that replaces its own, after a space
	Advice          string // what a client has to do to pass

	ShellChecks   bool          // some of its Inspections are shell commands
	Packages      []string      // more etcd versions that the hosts can install
	ScriptTimeout time.Duration // 0 is execute.defaultScriptTimeout

	InventoryPath string      // of Start.Inventory, as the user wrote it
	InventoryFlag string      // what its command line needs for that inventory, after a space
	EtcdFlag      string      // likewise for a version that replaces its own
	Renamed       rig.HostMap // if it was moved to a twin
	SkipReason    string      // why it is skipped
}

// PostgresSteps are what a scenario does to PostgreSQL and its site, other than faults. All but
// the first and the last happen between Start.Before and the procedure.
type PostgresSteps struct {
	// Synchronous puts Patroni in strict synchronous mode before Start.Before. The primary has to
	// have a synchronous standby after the procedure.
	Synchronous bool
	// SwitchOverBefore raises etcd's revision and then moves the primary. A snapshot then has an
	// old leader key, and vip-manager watches from a revision that an empty cluster does not reach.
	SwitchOverBefore bool
	Pause            bool   // Patroni is in maintenance mode, and has to be so after the procedure
	Var              string // a line that is added to the variables of the etcd group
	// ReplacesHost edits the inventory as for apply: the first spare host takes the place of the group's last one.
	ReplacesHost bool
	// WithoutLogin starts Patroni and vip-manager without a login, in spite of Start.Users. The inventory has a
	// password for them.
	WithoutLogin bool
	// SwitchOverAfter moves the primary once all else is checked. The VIP has to follow.
	SwitchOverAfter bool
}

// A Tier says how often a scenario runs: smoke before each push, pr on every pull request,
// nightly, and soak until it is stopped.
type Tier string

// The tiers. Each tier up to Nightly includes those before it. Soak selects only the random
// walk.
const (
	Smoke   Tier = "smoke"
	PR      Tier = "pr"
	Nightly Tier = "nightly"
	Soak    Tier = "soak"
)

// WalkName is the name of the random walk, the scenario that runs until it is stopped.
const WalkName = "walk"

// IsWalkRun reports whether a name is that of one scenario of the random walk.
func IsWalkRun(name string) bool {
	var n int
	_, err := fmt.Sscanf(name, "walk-%d", &n)
	return err == nil && name == fmt.Sprintf("walk-%d", n)
}

// Tiers returns all tiers, the smallest first.
func Tiers() []Tier { return []Tier{Smoke, PR, Nightly, Soak} }

// Suites returns the names of all built-in suites.
func Suites() []string {
	return []string{
		"safeguard", "learner", "reload", "removal", "migration", "operator", "network", "disk", "trust",
		"maintenance", "recovery", "diagnosis", "upgrade", "apply", "layouts", "postgres", "soak",
	}
}

// Commands returns all commands of a scenario in their order, without the prefix ELSEWHERE.
func Commands(s Scenario) []string {
	all := slices.Concat(s.Start.Before, []string{s.Procedure}, s.Ending.Then)
	for i := range all {
		all[i] = strings.TrimPrefix(all[i], rig.ElsewherePrefix)
	}
	return all
}

// EtcdVersions returns the etcd versions that a scenario uses.
func EtcdVersions(s Scenario) []string {
	if s.Start.Etcd == "" {
		return nil
	}
	all, commands := []string{s.Start.Etcd}, slices.Concat(s.Packages, s.Start.Before)
	if !strings.Contains(s.Ending.Says, "to-be-had") { // that refusal is about a version that the hosts lack
		commands = slices.Concat(commands, []string{s.Procedure}, s.Ending.Then)
	}
	for _, c := range commands {
		for _, w := range strings.Fields(c) {
			if image.IsRelease(w) && !slices.Contains(all, w) {
				all = append(all, w)
			}
		}
	}
	return all
}

// A Strike is a fault and its trigger. [ParseFaults] makes strikes from text.
type Strike struct {
	At    moment.At // zero means before the procedure begins
	Fault fault.Fault
	// Named is the same fault as a scenario file has it. It is zero if the fault was built in Go.
	Named NamedFault
	// For removes the fault after this duration, while the procedure continues. At the latest,
	// the fault is removed when the etcdrill process has exited.
	For time.Duration
	// Stays keeps the fault active while the commands of the Ending run.
	Stays bool
	// Perhaps allows the trigger to never fire, as for a fault that only ends the run sooner.
	Perhaps bool
}

// A Sweep kills a scenario's procedure at each of its kill points. The scenario first runs
// uninterrupted. It then runs once for each point, on a lab of its own: the process is
// killed there, and the same command is run again. The final state must equal that of the
// uninterrupted run.
//
// Some steps depend on a race, and occur only in some runs: a removed member may exit
// before it is stopped. A point that is not reached for that reason is reported as
// skipped.
type Sweep struct {
	Points int // number of points to try, chosen by the seed; 0 for all
	// Elsewhere reruns the command on another admin host, which has no journal.
	Elsewhere bool
	// Unseat moves the leadership to another voter before the command is rerun.
	Unseat bool
}

// DefaultLoad returns the workload of a scenario. It uses every kind of request, so that
// every checker has input. Its rate is limited because several scenarios run in parallel.
func DefaultLoad() workload.Profile {
	p := workload.Everything()
	p.Clients, p.SharedKeys, p.Watchers, p.LeaseClients = 3, 2, 1, 1
	p.Rate = 50
	return p
}
