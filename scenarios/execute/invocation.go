package execute

import (
	"context"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// An Invocation is one command of a drill, rehearsal or scenario, with its expected result.
type Invocation struct {
	Name string // name in the report; defaults to the command
	// Command is the etcdrill command line. The placeholders LEADER, FOLLOWER, LEFT (the host
	// whose member was removed last), CLUSTERID, CONSENT and DIR are replaced when the invocation
	// runs.
	Command   string
	Args      []string        // overrides Command; arguments may contain spaces
	LateArgs  func() []string // overrides both; evaluated when the invocation runs
	UnderLoad bool            // run under load; starts the workload if needed
	// mayFindDisaster runs it without load if the cluster does not work. Begin then starts the load.
	mayFindDisaster bool
	// needsPostgres starts the run's PostgreSQL, if it has one, also without load.
	needsPostgres bool
	Unlisted      bool // not among the procedures of the summary
	// Program, if not empty, runs in place of etcdrill with the same arguments. It keeps no journal.
	Program string
	// inProcess, if not nil, is called in place of starting a process.
	inProcess func(ctx context.Context)
	// Status is the expected exit status. Output is text that the output must contain.
	Status int
	Output string
	// MayRefuse means that a refusal is not a violation, because it would also happen in
	// production.
	MayRefuse bool
	// Untouched requires that no file on any host changes.
	Untouched bool
	Kill      *rig.Kill // when to kill the process
	// AfterHealthInterval delays the invocation until etcd's HealthInterval has passed since the last change.
	AfterHealthInterval bool
	Quiet               time.Duration // quiet window before the invocation; overrides the executor's
	// Moments is called at each moment of the run, while the process waits.
	Moments func(ctx context.Context, o *rig.Held, m moment.Moment)
	// Statuses lists the accepted exit statuses. It overrides Status.
	Statuses     []int
	mustBeKilled bool // a fault kills the process
	mayBeKilled  bool // a fault may kill the process
	// Begin is called just before the process starts, after all other preparation. End is
	// called after the process exits.
	Begin, End func(ctx context.Context, args []string) error
	inventory  string // another admin host's inventory
	// audited compares all files before and after the invocation. The checkers decide which
	// differences are allowed.
	audited bool
	// LimitGaps means that the invocation must not cause a long write gap, unless something else
	// prevents writes. See budget.
	LimitGaps bool
	// WholeCluster is set if one of its steps is a procedure that takes the whole cluster down.
	WholeCluster bool
	Main         bool // the command under test; the report lists its steps
	// goals returns the conditions that must hold if the process exits with status 0.
	goals func(args []string) []judge.Goal
	// isAssertion marks a command of the set-up that the scenario has named. Its failure can be a violation.
	isAssertion bool
	// SkipIf, if it returns true when the invocation is reached, causes the invocation to be skipped.
	SkipIf func() bool
	// Check runs additional checks on the outcome.
	Check func(ctx context.Context, ex *Executor, o rig.Outcome) error
}

// invocationResult is an invocation that has run, with its result.
type invocationResult struct {
	Invocation
	args     []string
	isScript bool
	out      string
	Outcome  rig.Outcome
	quiet    result.Window // the quiet window before the invocation
	Verdict  result.Verdict
	reason   string
	task     string       // see result.Finding
	other    result.Spent // time spent before and after the process

	before, after []string // expected members
	unreachable   []string // hosts that a fault made unreachable for the process
	audit         *check.Audit
	events        []stepWindow // cluster events while a script ran

	suspendsFollowing bool // it is a procedure after a script; see Rig.TrustInventory
}

// Title returns the name of an invocation in the report.
func (r Invocation) Title() string {
	switch {
	case r.Name != "":
		return r.Name
	case r.Command != "":
		return wording.FirstLine(r.Command)
	}
	return strings.Join(r.Args, " ")
}

func (r Invocation) conditions() stepConditions {
	return stepConditions{
		skipIf: r.SkipIf, underLoad: r.UnderLoad, isMain: r.Main, mayFindDisaster: r.mayFindDisaster,
		needsPostgres: r.needsPostgres, isAssertion: r.isAssertion,
	}
}

// words returns the command line, with its placeholders.
func (r Invocation) words() []string {
	switch {
	case r.LateArgs != nil:
		return r.LateArgs()
	case r.Args != nil:
		return r.Args
	}
	return scenario.CommandWords(r.Command)
}

func (r Invocation) acceptedStatuses() []int {
	if r.Statuses == nil {
		return []int{r.Status}
	}
	return r.Statuses
}

func (r Invocation) allowsKill() bool { return r.Kill != nil || r.mustBeKilled || r.mayBeKilled }

func (p invocationResult) finding() result.Finding {
	return result.Finding{Verdict: p.Verdict, Reason: p.reason, Task: p.task}
}

func (p *invocationResult) setFinding(f result.Finding) {
	p.Verdict = f.Verdict
	p.reason = f.Reason
	p.task = f.Task
}
