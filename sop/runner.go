package sop

import (
	"context"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/output"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A Runner runs procedures on a Site. It needs a Site and a Journal.
type Runner struct {
	Site    *Site
	Journal Journal
	Run     string // identifies the run in the journal and the lock
	// Waive names the safeguards to skip.
	Waive []string
	// Reason is the user's reason for the run, such as a ticket. It is kept in the journal
	// and on the hosts; empty if none was given.
	Reason string
	// NotAfter is the latest time at which a change may start; zero if there is no limit.
	NotAfter time.Time
	// Expect is the digest of the reviewed plan; empty if no plan was reviewed.
	Expect string
	// Agree asks for confirmation; if it is nil, nothing is confirmed.
	Agree func(Consent) error
	// Ask lets the user decline before data moves or a port changes; if it is nil, the run goes ahead.
	Ask func(changes []string) error
	// Poll is the pause between two observations during a wait.
	Poll time.Duration
	// Point is called at each kill point, so that tests can kill the run there.
	Point func(p Point)

	previous engine.Runner // as the last call of Do left it
}

// inner returns the engine's Runner with the present values of the fields.
func (r *Runner) inner() *engine.Runner {
	e := r.previous
	e.Site, e.Journal, e.Run = r.Site.inner(), r.Journal, r.Run
	e.Waive, e.Reason, e.NotAfter, e.Expect = r.Waive, r.Reason, r.NotAfter, r.Expect
	e.Agree, e.Ask, e.Poll, e.Point = r.Agree, r.Ask, r.Poll, r.Point
	return &e
}

// Explain is a dry run: it returns the plan and the View that it is based on, and takes no
// step.
func (r *Runner) Explain(ctx context.Context, p Procedure) (Plan, View, error) {
	return r.inner().Explain(ctx, p)
}

// Do runs a procedure until its goal is reached, a safeguard refuses, or something fails. It
// can be called again after any outcome.
func (r *Runner) Do(ctx context.Context, p Procedure) (Result, error) {
	e := r.inner()
	defer func() { r.previous = *e }()
	return e.Do(ctx, p)
}

// Preflight makes the checks that Do makes before its first change, and changes nothing. Unlike
// Explain, it observes as much as a real run does, and waits for safeguards that only need time.
// It returns the error that Do would end with, and nil if Do would begin or has nothing to do.
// It does not ask for consent, and ignores Expect and NotAfter. It needs no Journal.
func (r *Runner) Preflight(ctx context.Context, p Procedure) (Result, error) {
	return r.inner().Preflight(ctx, p)
}

// ExplainFully is Explain with all that a real run reads before its first change, such as the
// members' hashes and the lock. Unlike Preflight, it does not wait for safeguards: the plan's
// Objections are what would refuse the run. It changes nothing, and needs no Journal.
func (r *Runner) ExplainFully(ctx context.Context, p Procedure) (Plan, View, error) {
	return r.inner().ExplainFully(ctx, p)
}

// A Result is the outcome of a run.
//
//	Plan    Plan          // the plan that was run; empty if there was nothing to do
//	View    View          // the last observation
//	Changed bool          // whether the run made a change
//	Patch   string        // diff for the inventory, if the user applies it
//	Took    time.Duration
type Result = engine.Result

// A Point is a kill point: a moment at which tests can kill the process. Began is before
// the journal entry of an action, and Recorded is after it.
type Point = engine.Point

// ErrUndecided means that a change was sent and its outcome is unknown.
var ErrUndecided = engine.ErrUndecided

// ErrPlanChanged means that the current plan differs from the reviewed one.
var ErrPlanChanged = engine.ErrPlanChanged

// ErrInterrupted means that a signal, or the loss of the terminal, stopped a run before its
// next change.
var ErrInterrupted = plan.ErrInterrupted

// ErrLockLost means that the run no longer holds its lock.
var ErrLockLost = observe.ErrLockLost

// ErrInventory means that the inventory cannot be used.
var ErrInventory = view.ErrInventory

// ErrGround is an infrastructure error: a lab, SSH or Docker failed.
var ErrGround = view.ErrGround

// Locked is the error for a lock that another run holds.
type Locked = engine.Locked

// Consent is what the user has to confirm before data is set aside or deleted.
type Consent = plan.Consent

// Agreement asks the user for confirmation.
type Agreement = plan.Agreement

// An Ending describes how a run ended, and what to do next.
type Ending = output.Ending

// The exit statuses of etcdrill.
const (
	ExitOK             = output.ExitOK             // the goal is reached
	ExitFailed         = output.ExitFailed         // failed, or refused after the first change
	ExitUsage          = output.ExitUsage          // wrong command line, inventory or group
	ExitRefused        = output.ExitRefused        // refused, and nothing was changed
	ExitUndecided      = output.ExitUndecided      // a change was sent, and its outcome is unknown
	ExitInfrastructure = output.ExitInfrastructure // the lab, SSH or Docker failed
	ExitInterrupted    = output.ExitInterrupted    // stopped by a signal, or by the exit of the parent process
)

// ExitStatus picks the exit status of a run that ended with err. If several apply,
// undecided wins over interrupted, and interrupted over all others.
func ExitStatus(err error, changed bool) int { return output.ExitStatus(err, changed) }
