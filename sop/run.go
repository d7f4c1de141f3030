package sop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
)

// A Runner runs procedures on a Site.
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
	// Poll is the pause between two observations during a wait.
	Poll time.Duration
	// Point is called at each kill point, so that tests can kill the run there.
	Point func(p Point)

	*account
	acted  time.Time // when the last action returned
	locked time.Time // when the lock was taken
	digest string    // digest of the plan that is being run
	// stableAt is when the leader will have been known for a second; no change is made before.
	stableAt time.Time
}

// A Point is a kill point: a moment at which tests can kill the process. Began is before
// the journal entry of an action, and Recorded is after it.
type Point struct {
	N       int // position in the run, starting at 1
	Step    int
	StepID  StepID
	ActKind ActKind
	Title   string
	Host    string
	State   State // Began, Recorded, Sent or Answered
}

// A Result is the outcome of a run.
type Result struct {
	Plan    Plan
	View    View   // the last observation
	Changed bool   // whether the run made a change
	Patch   string // diff for the inventory, if the user applies it
	Took    time.Duration
}

// ErrUndecided means that a change was sent and its outcome is unknown.
var ErrUndecided = errors.New("undecided")

// ErrPlanChanged means that the current plan differs from the reviewed one.
var ErrPlanChanged = errors.New("the plan has changed")

// Explain is a dry run: it returns the plan and the View that it is based on, and takes no
// step.
func (r *Runner) Explain(ctx context.Context, p Procedure) (Plan, View, error) {
	v, err := r.look(ctx, p, false)
	if err != nil {
		return Plan{}, v, err
	}
	plan, err := planFirst(p, v)
	return plan, v, err
}

// planFirst returns the plan, unless the procedure's precheck refuses to start. The precheck
// applies only before the first step, because the procedure itself may produce the state that
// it forbids.
func planFirst(p Procedure, v View) (Plan, error) {
	if err := unknownValues(p, v); err != nil {
		return Plan{}, err
	}
	if r, ok := ProcedureAs[Prechecker](p); ok {
		if err := r.Refuses(v); err != nil {
			return Plan{}, err
		}
	}
	plan, err := p.Plan(v)
	return withInventoryNeeds(p, v, plan.guardStarts(v).guardDirs(v).guardData(v)), err
}

// initState creates the state that the lanes of a run share, unless an earlier run has.
func (r *Runner) initState() {
	if r.account == nil {
		r.account = newAccount()
	}
}

// Do runs a procedure until its goal is reached, a safeguard refuses, or something fails. It
// can be called again after any outcome.
func (r *Runner) Do(ctx context.Context, p Procedure) (res Result, err error) {
	r.initState()
	began := r.Site.Now()
	defer func() { res.Took, res.Changed = r.Site.Now().Sub(began), r.hasChanged() }()
	record := func(state State, detail string) error {
		return r.record(Record{Procedure: p.String(), State: state, Detail: detail})
	}
	v, err := r.look(ctx, p, true)
	if err != nil {
		return res, err
	}
	res.View = v
	plan, err := planFirst(p, v)
	if err != nil {
		return res, r.refused(p, err)
	}
	res.Plan = plan
	cluster := ID(v.ClusterID())
	if err := r.record(Record{Procedure: p.String(), State: Began, Cluster: cluster, Term: v.term(), Token: plan.token(), Detail: fmt.Sprintf("cluster %s, plan %s", cluster, plan.Digest(v)) + r.because()}); err != nil {
		return res, err
	}
	if plan.Empty() {
		if v, err = r.guard(ctx, p, plan, plan.Reached, v, ""); err != nil {
			return res, r.refused(p, err)
		}
		if err := newMembersAnswer(p, plan, v); err != nil {
			return res, r.refused(p, err)
		}
		for _, w := range oncePerNote(plan.Warnings, v.hostNames()) {
			if err := record(Warned, w); err != nil {
				return res, err
			}
		}
		r.Site.tidy(ctx, v)
		if !plan.ReadOnly && v.Exists() { // a killed run may not have done this
			if err := r.Site.settlePending(p, v); err != nil {
				return res, err
			}
		}
		return res, record(Finished, "nothing to do")
	}
	if r.Expect != "" && r.Expect != plan.Digest(v) {
		return res, fmt.Errorf("%w: %s was reviewed, but the current plan is %s", ErrPlanChanged, r.Expect, plan.Digest(v))
	}
	for _, w := range oncePerNote(slices.Concat(plan.Warnings, v.slowDisks()), v.hostNames()) {
		if err := record(Warned, w); err != nil {
			return res, err
		}
	}
	if v, err = r.guard(ctx, p, plan, plan.Needs, v, ""); err != nil {
		return res, r.refused(p, err)
	}
	if err := r.firstNeeds(ctx, p, plan, &v); err != nil {
		return res, r.refused(p, err)
	}
	if err := r.timely(); err != nil {
		return res, r.refused(p, err)
	}
	if res.Patch, err = plan.Patch(v); err != nil {
		return res, r.refused(p, err)
	}
	if plan.Consent != nil {
		if r.Agree == nil {
			return res, r.refused(p, refuse("consent", "", "give the code that -plan -sudo shows: -confirm=CODE", "there is no terminal to ask for confirmation"))
		}
		if err := r.Agree(*plan.Consent); err != nil {
			return res, r.refused(p, err)
		}
	}
	if !plan.ReadOnly {
		if v, err = r.confirmLeader(ctx, p, plan, v); err != nil {
			return res, r.refused(p, err)
		}
		if err := r.lock(ctx, p, plan, v); err != nil {
			return res, r.refused(p, err)
		}
		defer r.Site.release(ctx)
		r.locked = r.Site.Now()
		if plan, v, err = r.again(ctx, p, plan, v); err != nil {
			if errors.Is(err, ErrPlanChanged) {
				res.Plan, res.View = plan, v // the caller prints the new plan
			}
			return res, r.refused(p, err)
		}
	}
	r.digest = plan.Digest(v)
	if !plan.ReadOnly && v.Exists() { // a host that is unreachable now may be back at the end, and would then seem to use another cluster
		if err := r.Site.settlePending(p, v); err != nil {
			return res, r.refused(p, err)
		}
	}
	if res.View, err = r.steps(ctx, p, plan, v); err != nil {
		if name, ok := r.Site.donorFailed(ctx, err); ok {
			if err := record(Warned, fmt.Sprintf("the data on %s cannot be used, trying another member: %v", name, err)); err != nil {
				return res, err
			}
			r.Site.release(ctx)
			return r.Do(ctx, p)
		}
		return res, r.refused(p, err)
	}
	if v, err = r.reached(ctx, p, plan, v); !v.Taken.IsZero() {
		res.View = v
	}
	if err != nil {
		return res, fmt.Errorf("all steps are done, but the final check failed: %w", err)
	}
	if !plan.ReadOnly {
		if err := errors.Join(r.Site.settlePending(p, v), r.Site.recordAppliedReloads(v)); err != nil {
			return res, err
		}
	}
	if err := r.Site.recordSeen(v); err != nil {
		if err := record(Warned, "the cluster's revision was not recorded: "+err.Error()); err != nil {
			return res, err
		}
	}
	end := Record{Procedure: p.String(), State: Finished}
	if end.Term = v.term(); end.Term != 0 {
		end.Cluster = ID(v.ClusterID())
	}
	return res, r.record(end)
}

// reached checks that the goal is reached, which means that a new plan is empty. If a host or
// member does not respond, it retries until the Electing timeout.
func (r *Runner) reached(ctx context.Context, p Procedure, plan Plan, before View) (View, error) {
	copied := slices.ContainsFunc(plan.Steps(), func(s Step) bool { return traitsOf(s.Act).membership || traitsOf(s.Act).copiesData })
	members := runningCopies(before)
	outnumbered := func(c copies.Copy) bool { return 2*len(copies.Conflicting(c, members)) >= len(members) }
	majority := slices.DeleteFunc(slices.Clone(members), outnumbered)
	agree := ignoring(sameHash(), func(_ View, l Look) bool { // the run did not cause an earlier difference
		return slices.ContainsFunc(members, func(c copies.Copy) bool {
			return c.Member == l.MemberID && (outnumbered(c) || len(copies.Conflicting(c, majority)) > 0)
		})
	})
	goal := p
	if plan.Finishes != nil {
		goal = plan.Finishes
	}
	var v View
	err := r.patiently(ctx, func() (final bool, err error) {
		if v, err = r.Site.Observe(ctx, ScopeOf(p, Scope{AllHosts: true, Hash: copied, Subjects: SubjectsOf(p)})); err != nil {
			return true, err
		}
		if err := agree.Holds(v); err != nil {
			return true, refusalOf(agree, err)
		}
		return false, cmp.Or(open(goal, v), newMembersAnswer(goal, plan, v))
	}, r.looksAgain(p))
	return v, err
}

// open returns an error that lists the remaining steps of a procedure, or nil if its goal is
// reached.
func open(p Procedure, v View) error {
	rest, err := p.Plan(v)
	if err != nil {
		return err
	}
	var steps []string
	for _, s := range rest.Steps() {
		if why := s.Until(v); why != nil {
			steps = append(steps, fmt.Sprintf("%s %s (%v)", s.Title, s.Host, why))
		}
	}
	if rest.Empty() {
		return nil
	}
	return fmt.Errorf("the goal is not reached: %s", strings.Join(steps, "; "))
}

// again observes and plans again while the run holds the lock. Another etcdrill process may
// have made changes during the wait for confirmation or for the lock. The new plan must still
// match what the user confirmed. If a host that responded before does not respond now, the
// observation is retried, because that host's state is unknown.
func (r *Runner) again(ctx context.Context, p Procedure, was Plan, before View) (Plan, View, error) {
	var v View
	var failed error
	_ = r.patiently(ctx, func() (final bool, err error) {
		v, failed = r.Site.Observe(ctx, ScopeOf(p, Scope{AllHosts: true, Write: true, Subjects: SubjectsOf(p)}))
		return failed != nil, errors.Join(failed, before.stillAnswer(v))
	}, r.looksAgain(p))
	if err := errors.Join(failed, ctx.Err()); err != nil {
		return was, v, err
	}
	plan, err := planFirst(p, v)
	if err != nil {
		return was, v, err
	}
	switch {
	case plan.Consent != nil && (was.Consent == nil || was.Consent.Code != plan.Consent.Code):
		return plan, v, fmt.Errorf("%w during the wait for confirmation or for the lock: the confirmation code is now %s", ErrPlanChanged, plan.Consent.Code)
	case r.Expect != "" && r.Expect != plan.Digest(v):
		return plan, v, fmt.Errorf("%w: %s was reviewed, but the current plan is %s", ErrPlanChanged, r.Expect, plan.Digest(v))
	}
	v, err = r.guard(ctx, p, plan, plan.Needs, v, "")
	return plan, v, err
}

// stillAnswer returns an error for a host that was reachable in v and is not reachable in now.
func (v View) stillAnswer(now View) error {
	for _, h := range v.Hosts {
		if _, err := now.facts(h.Name); err != nil && h.Reachable() {
			return err
		}
	}
	return nil
}
