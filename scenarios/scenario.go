package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A Scenario is one test of a suite: a procedure on a cluster, the faults and their
// triggers, the expected ending, and extra checks.
type Scenario struct {
	Name   string   // lower case, words joined by hyphens
	Suites []string // any names; Suites returns those of the built-in scenarios
	Tier   Tier     // the smallest tier that includes it; empty for none
	Start  Start
	// Procedure is what the operator types. LEADER, FOLLOWER, CLUSTERID,
	// CONSENT and DIR/ stand for what they are at that moment.
	//
	// "script LINE" runs a shell command in place of a procedure, in Dir on the lab's admin
	// host. Its faults are bound to events of the cluster or to its output; see ParseFaults.
	Procedure   string
	Strikes     []Strike
	Ending      Ending
	Inspections []Inspection
	// Quiet has no clients write meanwhile: where every byte is watched, or
	// where there is no cluster.
	Quiet bool
	// Patience is how long its operators wait for a leader, where a strike sees to
	// it that there is none to come; as long as anybody's when 0.
	Patience time.Duration
	// Swarm are the IDs of the steps at which more strikes fall, which the seed draws.
	Swarm []string
	// Sweep plays it once for each kill point as well.
	Sweep *Sweep
	// Pending says what is missing, for a row that cannot be played yet.
	Pending string
	// Mutant is the way in which the operators of this scenario are wrong on
	// purpose; empty is not at all.
	Mutant string

	// Free takes it that a strike never comes to pass, or never bites: it was
	// drawn by lot.
	Free bool

	// Dir is the working directory of shell commands: that of the scenario's file.
	Dir string

	like map[string]string // what has to be left

	file        string        // that it was read from; empty if it is written in Go
	description string        // by the file's author
	lab         string        // the only kind of lab that it runs on; empty for any
	maxWriteGap time.Duration // 0 sets no limit of its own
	violations  []string      // the checks that must fail

	shellChecks   bool          // some of its Inspections are shell commands
	scriptTimeout time.Duration // 0 is defaultScriptTimeout

	inventoryPath string  // of Start.Inventory, as the user wrote it
	inventoryFlag string  // what its command line needs for that inventory, after a space
	renamed       hostMap // if it was moved to a twin
	unfit         string  // why it is skipped
}

// A Tier says how often a scenario runs: smoke before each push, pr on every pull request,
// nightly, and soak until it is stopped.
type Tier string

// The tiers, each with all of those before it.
const (
	Smoke   Tier = "smoke"
	PR      Tier = "pr"
	Nightly Tier = "nightly"
	Soak    Tier = "soak"
)

// theWalk is the name of the scenario that does not end by itself.
const theWalk = "walk"

// Tiers are all tiers, the smallest first.
func Tiers() []Tier { return []Tier{Smoke, PR, Nightly, Soak} }

// Suites are the names of all suites.
func Suites() []string {
	return []string{"safeguard", "learner", "reload", "removal", "migration", "operator", "network", "disk", "trust", "maintenance", "recovery", "diagnosis", "upgrade", "soak"}
}

// Start is the cluster that a scenario begins with.
type Start struct {
	Hosts  int      // of the inventory: members once it is created; 3 when 0
	Spares int      // hosts of the lab beside them, of the addresses that follow
	Infra  bool     // one host more in group infra
	Stale  int      // clients there that know the members of the start alone; with Infra
	Hold   bool     // those clients hold a lease and a watch as well
	Vars   string   // lines of the group's vars, "key: value", one a line
	Blank  bool     // no cluster is created
	Disks  bool     // of disks that can be hurt, where the machine can have them
	Points bool     // of an etcd that can be told to crash at its gofail points
	Waste  int      // mebibytes of every database that are not in use; made before clients write, whose past it would take from those who judge
	Etcd   string   // version that the hosts have; empty is the one that is linked in
	Users  bool     // all who use the cluster can log in, though it asks nobody yet
	Deputy bool     // operators log in as one who has root's role, and not as root; with Users, once enableAuth has made that role
	Before []string // commands of operators before the procedure, none of which is hurt

	// Inventory makes the cluster a twin of a user's; see TwinInventory. Hosts, Spares,
	// Infra and Vars then do not apply. It is nil for the built-in inventory.
	Inventory *inventory.Inventory
	Group     string // of Inventory; empty is etcd
	// SpareHosts are more hosts of the lab. They are not members at the start, even if the
	// inventory lists them.
	SpareHosts []string
	Snapshot   string // absolute path of a snapshot that the cluster is restored from
}

// versions are the versions of etcd that a scenario is about.
func (s Scenario) versions() []string {
	if s.Start.Etcd == "" {
		return nil
	}
	all := []string{s.Start.Etcd}
	for _, c := range slices.Concat(s.Start.Before, []string{s.Procedure}, s.Ending.Then) {
		for _, w := range strings.Fields(c) {
			if slices.Contains(image.Versions(), w) && !slices.Contains(all, w) {
				all = append(all, w)
			}
		}
	}
	return all
}

// A Strike is a fault and its trigger.
type Strike struct {
	At    At // zero: before the procedure begins
	Fault fault.Fault
	// Until is when it is healed: zero when the operator has ended.
	Until At
	// For heals it after a while, if nothing does before; the operator goes on
	// meanwhile.
	For time.Duration
	// Stays leaves it to the ending's commands to live with it.
	Stays bool
	// Perhaps takes it that its moment never comes: it only makes an end sooner.
	Perhaps bool
}

// An Ending is how a scenario has to end.
type Ending struct {
	// Killed says that the operator dies of a strike.
	Killed bool
	// MayDie says that it may.
	MayDie bool
	// Statuses are the exit statuses that are taken; nil is 0 alone.
	Statuses []int
	Says     string // to be found in what the operator says
	// Untouched wants every byte of every host as it was.
	Untouched bool
	// Then are commands that must succeed afterwards, once what does not stay
	// is healed. AGAIN is the procedure itself, ELSEWHERE before a command has
	// it typed on another admin host, which has no journal.
	Then []string

	rerun     bool           // unless the command succeeds, it runs again once the faults are removed
	diagnosis *diagnosisTest // the last command is status, and its advice is followed
}

// completes: the procedure is done, in spite of it all.
func completes() Ending { return Ending{} }

// refuses: a safeguard refuses before anything is changed, and every byte of
// every host is as it was.
func refuses(safeguard string) Ending {
	return Ending{Statuses: []int{3}, Says: "refused by safeguard " + safeguard, Untouched: true}
}

// refusesOnceRead: as refuses, where what was read went by way of etcd's log, as
// who its users are does. Bytes change on members; who looks after the end says
// what did not.
func refusesOnceRead(safeguard string) Ending {
	e := refuses(safeguard)
	e.Untouched = false
	return e
}

// resumes: the operator dies, and the same command, typed again, is done.
func resumes() Ending { return Ending{Killed: true, Then: []string{sameAgain}} }

// stops: the procedure stops after a change, and says so; then these commands
// succeed.
func stops(says string, then ...string) Ending {
	return Ending{Statuses: []int{1, 4, 130}, Says: says, Then: then}
}

// survives: the procedure is done, or stops after a change; then these commands
// succeed. Who refuses before his first change has survived nothing.
func survives(then ...string) Ending { return Ending{Statuses: []int{0, 1, 4, 130}, Then: then} }

// midway says that the procedure may end before its goal, with something changed.
func (e Ending) midway() bool {
	return e.Killed || e.MayDie || slices.ContainsFunc(e.Statuses, func(status int) bool { return status != 0 && status != 3 })
}

func (e Ending) then(commands ...string) Ending { e.Then = commands; return e }

const (
	sameAgain = "AGAIN"
	elsewhere = "ELSEWHERE "
	inShell   = "SHELL " // before a shell command in Start.Before or Ending.Then
)

// String is the ending in words.
func (e Ending) String() string {
	var s string
	switch {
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

// inWords tells commands that follow a scenario's own as people read them.
func inWords(then string) string {
	return strings.NewReplacer(sameAgain, "the same command again", elsewhere, "from another admin host ", inShell, "").Replace(then)
}

// An Inspection is a check that runs after all commands of a scenario have ended and the
// cluster has recovered.
type Inspection struct {
	Name string
	Look func(ctx context.Context, s *stage) error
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
		if strings.HasSuffix(k.Fault.Kind(), " point") && !s.Start.Points {
			bad("%s: failpoints need Start.Points", k.Fault)
		}
		for _, at := range []At{k.At, k.Until} {
			if at.Step == "" || s.like != nil { // of a sweep: it was come by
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

// typed checks a command line of a scenario as an operator's is.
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
