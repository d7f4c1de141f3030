package engine

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Runner runs procedures on a Site.
type Runner struct {
	Site    *observe.Site
	Journal journal.Journal
	Run     string // identifies the run in the journal and the lock
	Command string // as the user has typed it, for the journal; may be empty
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
	Agree func(plan.Consent) error
	// Ask lets the user decline before data moves, a port changes or rows are at risk; if it is nil, the run goes ahead.
	Ask func(changes []string) error
	// Poll is the pause between two observations during a wait.
	Poll time.Duration
	// Point is called at each kill point, so that tests can kill the run there.
	Point func(p Point)

	*runState
	part     *partOf   // nil unless it runs a part of a Sequence
	actedAt  time.Time // when the last action returned
	lockedAt time.Time // when the lock was taken
	lapses   []lapse   // of this call of Do
	digest   string    // digest of the plan that is being run
	// stableAt is when the leader will have been known for a second; no change is made before.
	stableAt time.Time
}

// A Result is the outcome of a run.
type Result struct {
	Plan    plan.Plan
	View    view.View // the last observation
	Changed bool      // whether the run made a change
	Patch   string    // diff for the inventory, if the user applies it
	Took    time.Duration

	PostgresChanges []health.PostgresChange // those of which the run has warned
	EarlierSteps    []plan.Step             // of the plans that have met a setback
	LostRows        []string                // sentences about what a promotion has lost; see view.KeptKey

	firstView view.View // before the first plan
}

// HasEnabledAuth reports whether the run has asked etcd to enable authentication.
func (r Result) HasEnabledAuth() bool {
	return r.View.Admin.Clients.Asked.After(r.firstView.Admin.Clients.Asked)
}

// ErrUndecided means that a change was sent and its outcome is unknown.
var ErrUndecided = errors.New("undecided")

// ErrPlanChanged means that the current plan differs from the reviewed one.
var ErrPlanChanged = errors.New("the plan has changed")

// InitState creates the state that the lanes of a run share, unless an earlier run has.
func (r *Runner) InitState() {
	if r.runState == nil {
		r.runState = newRunState()
	}
}

// TakeAwayLock returns the lock of the current run, which then does not release it; nil if there is none.
// With it, a test can end the run as the kernel ends a killed process.
func (r *Runner) TakeAwayLock() *observe.RunLock {
	if r.runState == nil || r.latest == nil {
		return nil
	}
	return r.latest.Lock.Swap(nil)
}

// Do runs a procedure until its goal is reached, a safeguard refuses, or something fails. It
// can be called again after any outcome.
func (r *Runner) Do(ctx context.Context, p plan.Procedure) (Result, error) {
	ctx = etcdclient.AllowChanges(ctx)
	defer r.Site.Observer().RememberSilence(ctx)()
	if _, isSequence := plan.ProcedureAs[Sequence](p); isSequence {
		return r.doSequence(ctx, p)
	}
	began := r.Site.Now()
	defer func() {
		r.failedAttempts.Clear()
		r.formerPasswords = nil
		r.lapses = nil
	}()
	var first *run
	var earlierSteps []plan.Step
	for {
		run := r.newRun(p)
		err := run.do(ctx)
		first = cmp.Or(first, run)
		run.result.firstView = first.result.firstView
		run.result.EarlierSteps = earlierSteps
		if errors.Is(err, errPlanAgain) {
			earlierSteps = append(earlierSteps, run.plan.Steps()...)
			continue
		}
		run.result.Took = r.Site.Now().Sub(began)
		run.result.Changed = r.changed.Load()
		return run.result, err
	}
}
