package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/changes"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A Scenario is one test of a suite: a procedure on a cluster, the faults and their
// triggers, the expected ending, and extra checks.
type Scenario struct {
	Name   string   // lower-case words joined by hyphens
	Suites []string // any names; Suites returns those of the built-in scenarios
	Tier   Tier     // the smallest tier that includes it; empty for none
	Start  Start
	// Procedure is the etcdrill command line. LEADER, FOLLOWER, CLUSTERID, CONSENT and DIR/
	// are placeholders that are resolved when the command runs.
	//
	// "script LINE" runs a shell command in place of a procedure, in Dir on the lab's admin
	// host. Its faults are bound to events of the cluster or to its output; see ParseFaults.
	Procedure   string
	Strikes     []Strike
	Ending      Ending
	Inspections []Inspection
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
	// Pending says what is missing for a scenario that cannot run yet.
	Pending string
	// Mutant names a deliberate bug that is enabled in this scenario's etcdrill processes. It
	// is empty for none.
	Mutant string

	// Free allows a fault to never be triggered or to have no effect. It is set when the
	// faults were chosen at random.
	Free bool

	// Dir is the working directory of shell commands: that of the scenario's file.
	Dir string

	extras scenarioExtras
}

// scenarioExtras are the parts of a Scenario that only files, flags and kill sweeps set. They are
// not part of the public API.
type scenarioExtras struct {
	like map[string]string // the expected final state, for a sweep

	file        string        // that it was read from; empty if it is written in Go
	description string        // by the file's author
	lab         string        // the only kind of lab that it runs on; empty for any
	maxWriteGap time.Duration // 0 sets no limit of its own
	violations  []string      // the checks that must fail

	intendedChanges changes.Intended
	statesMembers   bool // expect.members is set, which counts learners

	postgresLimits postgresLimits

	load     *workload.Profile // nil is loadOfScenario
	workload string            // the user's own client, as a shell command

	shellChecks   bool          // some of its Inspections are shell commands
	packages      []string      // more etcd versions that the hosts can install
	scriptTimeout time.Duration // 0 is defaultScriptTimeout

	inventoryPath string  // of Start.Inventory, as the user wrote it
	inventoryFlag string  // what its command line needs for that inventory, after a space
	etcdFlag      string  // likewise for a version that replaces its own
	renamed       hostMap // if it was moved to a twin
	unfit         string  // why it is skipped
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

// theWalk is the name of the random walk, the scenario that runs until it is stopped.
const theWalk = "walk"

// isDrawn reports whether a name is that of one scenario of the random walk.
func isDrawn(name string) bool {
	var n int
	_, err := fmt.Sscanf(name, "walk-%d", &n)
	return err == nil && name == fmt.Sprintf("walk-%d", n)
}

// Tiers returns all tiers, the smallest first.
func Tiers() []Tier { return []Tier{Smoke, PR, Nightly, Soak} }

// Suites returns the names of all built-in suites.
func Suites() []string {
	return []string{"safeguard", "learner", "reload", "removal", "migration", "operator", "network", "disk", "trust", "maintenance", "recovery", "diagnosis", "upgrade", "layouts", "soak"}
}

// Start describes the cluster that a scenario begins with.
type Start struct {
	Hosts  int      // hosts in the inventory, which become the initial members; 0 means 3
	Spares int      // additional lab hosts, with the addresses that follow
	Infra  bool     // add one host in group infra
	Stale  int      // clients on the infra host that know only the initial members; needs Infra
	Hold   bool     // those clients also hold a lease and a watch
	Vars   string   // the group's vars, one "key: value" per line
	Blank  bool     // do not create a cluster
	Disks  bool     // use disks with fault injection, if the machine supports them
	Points bool     // use an etcd that can be crashed at its gofail failpoints
	Waste  int      // MiB of unused space in each backend; created before the load, because it compacts history that the checkers need
	Etcd   string   // etcd version on the hosts; empty for the linked-in version
	Users  bool     // all clients have credentials, but authentication is not enabled yet
	Deputy bool     // etcdrill logs in as another user with the root role; needs Users, and enableAuth to create that role
	Before []string // commands that run before the procedure, without faults

	// Inventory makes the cluster a twin of a user's; see TwinInventory. Hosts, Spares,
	// Infra and Vars then do not apply. It is nil for the built-in inventory.
	Inventory *inventory.Inventory
	Group     string // of Inventory; empty is etcd
	// SpareHosts are more hosts of the lab. They are not members at the start, even if the
	// inventory lists them.
	SpareHosts []string
	Snapshot   string // absolute path of a snapshot that the cluster is restored from

	// Layout installs the cluster as another tool would, with that tool's kind of inventory:
	// autobase, kubespray, debian, percona or hard-way. It excludes Inventory, Vars, Infra,
	// Blank and Users. If it is empty, createCluster installs the cluster.
	Layout string

	from *capturedStart // takes the place of Inventory and Layout; nil for none

	// Postgres, if not nil, runs PostgreSQL, Patroni and vip-manager under load, with these
	// settings; see WithPostgres for their hosts. It needs the container lab, and excludes
	// Blank and Layout.
	Postgres *postgres.Settings

	forScripts bool // users' commands run in the lab
}

// versions returns the etcd versions that a scenario uses.
func (s Scenario) versions() []string {
	if s.Start.Etcd == "" {
		return nil
	}
	all, commands := []string{s.Start.Etcd}, slices.Concat(s.extras.packages, s.Start.Before)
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

// A Strike is a fault and its trigger.
type Strike struct {
	At    At // zero means before the procedure begins
	Fault fault.Fault
	// Until is when the fault is removed. Zero means when the etcdrill process has exited.
	Until At
	// For removes the fault after this duration, unless it is removed earlier. The procedure
	// continues in the meantime.
	For time.Duration
	// Stays keeps the fault active while the commands of the Ending run.
	Stays bool
	// Perhaps allows the trigger to never fire, as for a fault that only ends the run sooner.
	Perhaps bool
}

// An Ending is the expected outcome of a scenario.
type Ending struct {
	// Killed means that a fault must kill the etcdrill process.
	Killed bool
	// MayDie means that a fault may kill the etcdrill process.
	MayDie bool
	// Statuses are the accepted exit statuses. Nil accepts only 0.
	Statuses []int
	Says     string // text that etcdrill's output must contain
	// Untouched requires that no byte changes on any host.
	Untouched bool
	// Then lists commands that must succeed afterwards, once all faults without Stays are
	// removed. AGAIN repeats the procedure. The prefix ELSEWHERE runs a command on another
	// admin host, which has no journal.
	Then []string

	rerun     bool           // unless the command succeeds, it runs again once the faults are removed
	mayStop   bool           // with rerun: that run may fail too
	diagnosis *diagnosisTest // the last command is status, and its advice is followed
}

// completes expects the procedure to succeed despite the faults.
func completes() Ending { return Ending{} }

// refuses expects a safeguard to refuse before any change. No byte may change on any host.
func refuses(safeguard string) Ending {
	return Ending{Statuses: []int{3}, Says: "refused by safeguard " + safeguard, Untouched: true}
}

// refusesOnceRead is like refuses, for a procedure whose reads go through the raft log, as
// reading etcd's users does. Such reads change bytes on the members, so the scenario's
// Inspections must check what stayed unchanged.
func refusesOnceRead(safeguard string) Ending {
	e := refuses(safeguard)
	e.Untouched = false
	return e
}

// resumes expects the etcdrill process to be killed, and a second run of the same command to
// succeed.
func resumes() Ending { return Ending{Killed: true, Then: []string{sameAgain}} }

// stops expects the procedure to stop after a change and to print says. The given commands
// must then succeed.
func stops(says string, then ...string) Ending {
	return Ending{Statuses: []int{1, 4, 130}, Says: says, Then: then}
}

// survives expects the procedure to succeed or to stop after a change. The given commands must
// then succeed. A refusal before the first change is not accepted.
func survives(then ...string) Ending { return Ending{Statuses: []int{0, 1, 4, 130}, Then: then} }

// midway reports whether the procedure may end after a change but before its goal.
func (e Ending) midway() bool {
	return e.Killed || e.MayDie || slices.ContainsFunc(e.Statuses, func(status int) bool { return status != 0 && status != 3 })
}

func (e Ending) then(commands ...string) Ending { e.Then = commands; return e }

const (
	sameAgain = "AGAIN"
	inShell   = "SHELL " // before a shell command in Start.Before or Ending.Then
)

// String describes the ending in words.
func (e Ending) String() string {
	var s string
	switch {
	case e.mayStop:
		s = "completes, or stops without harm"
	case e.rerun && e.Says == "":
		s = "completes, at the latest in a second run"
	case e.Killed:
		s = "is killed"
	case e.MayDie && len(e.Statuses) == 0:
		s = "is killed or completes"
	case e.Untouched:
		s = "is refused and changes nothing"
	case len(e.Statuses) == 0:
		s = "completes"
	case slices.Contains(e.Statuses, 0):
		s = "completes or stops"
	default:
		s = "stops"
	}
	if e.Says != "" {
		s += fmt.Sprintf(" saying %q", e.Says)
	}
	if e.diagnosis != nil {
		return "status finds " + e.diagnosis.id + ", and its remedy works"
	}
	if len(e.Then) > 0 {
		s += ", then " + inWords(strings.Join(e.Then, ", "))
	}
	return s
}

// inWords replaces the keywords in a scenario's follow-up commands with readable text.
func inWords(then string) string {
	return strings.NewReplacer(sameAgain, "the same command again", elsewhere, "from another admin host ", inShell, "").Replace(then)
}

// An Inspection is a check that runs after all commands of a scenario have ended and the
// cluster has recovered.
type Inspection struct {
	Name string
	Look func(ctx context.Context, ev *evidence) error
}

// ErrScenario reports an invalid scenario, or an invalid pattern for scenarios.
var ErrScenario = errors.New("no such scenario")

// Check validates a scenario before anything runs.
func (s Scenario) Check() error {
	var errs []error
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("scenario %s: %w", s.Name, fmt.Errorf(format, args...)))
	}
	if s.Name == "" || strings.Trim(s.Name, "abcdefghijklmnopqrstuvwxyz0123456789-.") != "" {
		bad("a name may contain only lower-case letters, digits, dots and hyphens")
	}
	if s.Tier != "" && !slices.Contains(Tiers(), s.Tier) {
		bad("there is no tier %q", s.Tier)
	}
	if s.Pending != "" {
		return errors.Join(errs...)
	}
	if err := typed(s.Procedure); err != nil {
		bad("%w", err)
	}
	for _, c := range append(slices.Clone(s.Start.Before), s.Ending.Then...) {
		if c = strings.TrimPrefix(c, elsewhere); c != sameAgain && !strings.HasPrefix(c, inShell) {
			if err := typed(c); err != nil {
				bad("%w", err)
			}
		}
	}
	procedure := procedureOf(s.Procedure)
	if err := procedure.checkInvariants(); err != nil {
		bad("%w", err)
	}
	for _, k := range s.Strikes {
		if k.Fault == nil {
			bad("a Strike has no fault")
			continue
		}
		for _, r := range k.Fault.Roles() {
			if err := r.Check(); err != nil {
				bad("%s: %w", k.Fault, err)
			}
		}
		if needsPoints(k.Fault) && !s.Start.Points {
			bad("%s: failpoints need Start.Points", k.Fault)
		}
		for _, at := range []At{k.At, k.Until} {
			if _, timed := at.elapsed(); timed || at.Step == "" || s.extras.like != nil { // a sweep's kill point is known to be reached
				continue
			}
			if err := procedure.checkMoment(at); err != nil {
				bad("%s: %w", k.Fault, err)
			}
		}
	}
	return errors.Join(errs...)
}

// commandWords splits a command line as a shell does. A stray quote stands for itself.
func commandWords(line string) []string {
	if script, ok := strings.CutPrefix(line, scriptVerb+" "); ok {
		return []string{scriptVerb, script} // bash splits it
	}
	if words, err := ssh.Words(line); err == nil {
		return words
	}
	return strings.Fields(line)
}

// typed validates a scenario's command line with etcdrill's own parser.
func typed(line string) error {
	words := commandWords(line)
	if isScript(words) {
		return nil
	}
	for i, w := range words {
		for _, name := range []string{"CLUSTERID", "CONSENT"} {
			words[i] = strings.Replace(words[i], name, "0123456789abcdef", 1)
		}
		for _, name := range []string{"LEADER", "FOLLOWER"} {
			if w == name {
				words[i] = "10.10.10.10"
			}
		}
	}
	if len(words) == 0 {
		return errors.New("the command is empty")
	}
	request, err := command.Read(words, command.Targets())
	if err != nil {
		return err
	}
	// The harness finds a procedure and its host by their positions.
	if t, _ := command.Find(words[0], command.Targets()); t.Site && !slices.EqualFunc(words, request.Words, strings.EqualFold) {
		return fmt.Errorf("in Go, write the command in canonical form: %s", command.Quoted(command.ForMage(commandWords(line), command.Targets())...))
	}
	return nil
}
