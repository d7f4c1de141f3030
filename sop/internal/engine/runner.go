package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A Runner runs procedures on a Site.
type Runner struct {
	Site    *observe.Site
	Journal observe.Journal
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
	Agree func(plan.Consent) error
	// Poll is the pause between two observations during a wait.
	Poll time.Duration
	// Point is called at each kill point, so that tests can kill the run there.
	Point func(p Point)

	*runState
	actedAt  time.Time // when the last action returned
	lockedAt time.Time // when the lock was taken
	inLane   bool      // other steps run in parallel, and changes are checked after all of them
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
}

// ErrUndecided means that a change was sent and its outcome is unknown.
var ErrUndecided = errors.New("undecided")

// ErrPlanChanged means that the current plan differs from the reviewed one.
var ErrPlanChanged = errors.New("the plan has changed")

// Explain is a dry run: it returns the plan and the View that it is based on, and takes no
// step.
func (r *Runner) Explain(ctx context.Context, p plan.Procedure) (plan.Plan, view.View, error) {
	v, err := r.observeFirst(ctx, p, false)
	if err != nil {
		return plan.Plan{}, v, err
	}
	plan, err := r.initialPlan(p, v)
	return plan, v, err
}

// InitialPlan returns the plan, unless the procedure's precheck refuses to start. The precheck
// applies only before the first step, because the procedure itself may produce the state that
// it forbids.
func InitialPlan(p plan.Procedure, v view.View) (plan.Plan, error) {
	if err := guard.UnknownValues(p, v); err != nil {
		return plan.Plan{}, err
	}
	if r, ok := plan.ProcedureAs[plan.Prechecker](p); ok {
		if err := r.Refuses(v); err != nil {
			return plan.Plan{}, err
		}
	}
	plan, err := p.Plan(v)
	plan = withKnownLockouts(p, withAPIServerWarning(p, withStaleClientWarnings(plan, v), v), v)
	return guard.WithInventorySafeguards(p, v, applyDataRules(guard.WithDirSafeguards(guard.WithStartSafeguards(plan, v), v), v)), err
}

// InitState creates the state that the lanes of a run share, unless an earlier run has.
func (r *Runner) InitState() {
	if r.runState == nil {
		r.runState = newRunState()
	}
}

// Do runs a procedure until its goal is reached, a safeguard refuses, or something fails. It
// can be called again after any outcome.
func (r *Runner) Do(ctx context.Context, p plan.Procedure) (res Result, err error) {
	r.InitState()
	began := r.Site.Now()
	defer func() { res.Took, res.Changed = r.Site.Now().Sub(began), r.hasChanged() }()
	record := func(state observe.State, detail string) error {
		return r.Record(observe.Record{Procedure: p.String(), State: state, Detail: detail})
	}
	v, err := r.observeFirst(ctx, p, true)
	if err != nil {
		return res, err
	}
	r.changes = newChangeTracker()
	if res.View, err = r.resumeChanges(ctx, p, v); err != nil {
		return res, r.recordFailure(p, err)
	}
	pl, err := r.initialPlan(p, v)
	if err != nil {
		return res, r.recordFailure(p, err)
	}
	res.Plan = pl
	cluster := view.ID(v.ClusterID())
	if err := r.Record(observe.Record{Procedure: p.String(), State: observe.Began, Cluster: cluster, Term: agreedTerm(v), Token: step.ClusterToken(pl), Detail: fmt.Sprintf("cluster %s, plan %s", cluster, pl.Digest(v)) + r.reasonSuffix()}); err != nil {
		return res, err
	}
	if pl.Empty() {
		if v, err = r.CheckSafeguards(ctx, p, pl, pl.Reached, v, ""); err != nil {
			return res, r.recordFailure(p, err)
		}
		if err := newMembersAnswer(p, pl, v); err != nil {
			return res, r.recordFailure(p, err)
		}
		for _, w := range plan.OncePerNote(pl.Warnings, plan.HostNames(v)) {
			if err := record(observe.Warned, w); err != nil {
				return res, err
			}
		}
		if v, err = r.finishChanges(ctx, p, v); err != nil { // of a killed run
			return res, r.recordFailure(p, err)
		}
		releaseStaleLock(ctx, r.Site, v)
		if !pl.ReadOnly && v.Exists() { // a killed run may not have done this
			if err := errors.Join(recordPendingUpdates(r.Site, p, v), r.recordTestedEdits(v)); err != nil {
				return res, err
			}
		}
		if res.View, err = r.checkPostgres(ctx, p, pl, v); err != nil {
			return res, r.recordFailure(p, err)
		}
		return res, record(observe.Finished, "nothing to do")
	}
	if r.Expect != "" && r.Expect != pl.Digest(v) {
		return res, fmt.Errorf("%w: %s was reviewed, but the current plan is %s", ErrPlanChanged, r.Expect, pl.Digest(v))
	}
	for _, w := range plan.OncePerNote(slices.Concat(pl.Warnings, SlowDiskWarnings(v)), plan.HostNames(v)) {
		if err := record(observe.Warned, w); err != nil {
			return res, err
		}
	}
	if v, err = r.CheckSafeguards(ctx, p, pl, pl.Needs, v, ""); err != nil {
		return res, r.recordFailure(p, err)
	}
	if err := r.CheckFirstSafeguards(ctx, p, pl, &v); err != nil {
		return res, r.recordFailure(p, err)
	}
	if err := r.checkNotAfter(); err != nil {
		return res, r.recordFailure(p, err)
	}
	if res.Patch, err = pl.Patch(v); err != nil {
		return res, r.recordFailure(p, err)
	}
	if pl.Consent != nil {
		if r.Agree == nil {
			return res, r.recordFailure(p, plan.Refuse("consent", "", "give the code that -plan -sudo shows: -confirm=CODE", "there is no terminal to ask for confirmation"))
		}
		if err := r.Agree(*pl.Consent); err != nil {
			return res, r.recordFailure(p, err)
		}
	}
	if !pl.ReadOnly {
		if v, err = r.confirmLeader(ctx, p, pl, v); err != nil {
			return res, r.recordFailure(p, err)
		}
		if err := r.takeLock(ctx, p, pl, v); err != nil {
			return res, r.recordFailure(p, err)
		}
		defer releaseLock(ctx, r.Site)
		r.lockedAt = r.Site.Now()
		if pl, v, err = r.replan(ctx, p, pl, v); err != nil {
			if errors.Is(err, ErrPlanChanged) {
				res.Plan, res.View = pl, v // the caller prints the new plan
			}
			return res, r.recordFailure(p, err)
		}
	}
	r.digest = pl.Digest(v)
	if !pl.ReadOnly { // before a step restarts vip-manager
		if err := r.recordTestedEdits(v); err != nil {
			return res, r.recordFailure(p, err)
		}
	}
	if !pl.ReadOnly && v.Exists() { // a host that is unreachable now may be back at the end, and would then seem to use another cluster
		if err := recordPendingUpdates(r.Site, p, v); err != nil {
			return res, r.recordFailure(p, err)
		}
	}
	if res.View, err = r.runSteps(ctx, p, pl, v); err != nil {
		if name, ok := recordDonorFailure(ctx, r.Site, err); ok {
			if err := record(observe.Warned, fmt.Sprintf("the data on %s cannot be used, trying another member: %v", name, err)); err != nil {
				return res, err
			}
			releaseLock(ctx, r.Site)
			return r.Do(ctx, p)
		}
		return res, r.recordFailure(p, err)
	}
	if v, err = r.verifyGoal(ctx, p, pl, v); !v.Taken.IsZero() {
		res.View = v
	}
	if err != nil {
		return res, fmt.Errorf("all steps are done, but the final check failed: %w", err)
	}
	if !pl.ReadOnly {
		if err := errors.Join(recordPendingUpdates(r.Site, p, v), r.Site.RecordAppliedReloads(v), r.recordTestedEdits(v)); err != nil {
			return res, err
		}
	}
	if err := r.Site.RecordProgress(v); err != nil {
		if err := record(observe.Warned, "the cluster's revision was not recorded: "+err.Error()); err != nil {
			return res, err
		}
	}
	if res.View, err = r.checkPostgres(ctx, p, pl, v); err != nil {
		return res, r.recordFailure(p, err)
	}
	end := observe.Record{Procedure: p.String(), State: observe.Finished}
	if end.Term = agreedTerm(v); end.Term != 0 {
		end.Cluster = view.ID(v.ClusterID())
	}
	return res, r.Record(end)
}

// verifyGoal checks that the goal is reached, which means that a new plan is empty. If a host or
// member does not respond, it retries until the Electing timeout.
func (r *Runner) verifyGoal(ctx context.Context, p plan.Procedure, pl plan.Plan, before view.View) (view.View, error) {
	copied := slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool {
		return plan.TraitsOfAction(s.Act).ChangesMembership || plan.TraitsOfAction(s.Act).CopiesData
	})
	members := view.RunningCopies(before)
	outnumbered := func(c copies.Copy) bool { return 2*len(copies.Conflicting(c, members)) >= len(members) }
	majority := slices.DeleteFunc(slices.Clone(members), outnumbered)
	agree := guard.IgnoringReports(guard.SameHash(), func(_ view.View, l view.Look) bool { // the run did not cause an earlier difference
		return slices.ContainsFunc(members, func(c copies.Copy) bool {
			return c.Member == l.MemberID && (outnumbered(c) || len(copies.Conflicting(c, majority)) > 0)
		})
	})
	goal := p
	if pl.Finishes != nil {
		goal = pl.Finishes
	}
	scope := view.Scope{AllHosts: true, Hash: copied, Subjects: plan.SubjectsOf(p)}
	if slices.ContainsFunc(pl.Steps(), plan.ProbesVIPManager) { // a restart may have been skipped because of a probe
		scope = view.ProbeVIPManagers(scope)
	}
	var v view.View
	err := r.retry(ctx, func() (final bool, err error) {
		if v, err = r.Site.Observe(ctx, plan.ScopeOf(p, scope)); err != nil {
			return true, err
		}
		if err := agree.Holds(v); err != nil {
			return true, plan.AsRefusal(agree, err)
		}
		return false, cmp.Or(remainingSteps(goal, v), newMembersAnswer(goal, pl, v))
	}, r.retryReporter(p))
	return v, err
}

// remainingSteps returns an error that lists the remaining steps of a procedure, or nil if its goal is
// reached.
func remainingSteps(p plan.Procedure, v view.View) error {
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

// replan observes and plans again while the run holds the lock. Another etcdrill process may
// have made changes during the wait for confirmation or for the lock. The new plan must still
// match what the user confirmed. If a host that responded before does not respond now, the
// observation is retried, because that host's state is unknown.
func (r *Runner) replan(ctx context.Context, p plan.Procedure, was plan.Plan, before view.View) (plan.Plan, view.View, error) {
	var v view.View
	var failed error
	_ = r.retry(ctx, func() (final bool, err error) {
		v, failed = r.Site.Observe(ctx, plan.ScopeOf(p, view.Scope{AllHosts: true, Write: true, Subjects: plan.SubjectsOf(p)}))
		return failed != nil, errors.Join(failed, stillReachable(before, v))
	}, r.retryReporter(p))
	if err := errors.Join(failed, ctx.Err()); err != nil {
		return was, v, err
	}
	plan, err := r.initialPlan(p, v)
	if err != nil {
		return was, v, err
	}
	switch {
	case plan.Consent != nil && (was.Consent == nil || was.Consent.Code != plan.Consent.Code):
		return plan, v, fmt.Errorf("%w during the wait for confirmation or for the lock: the confirmation code is now %s", ErrPlanChanged, plan.Consent.Code)
	case r.Expect != "" && r.Expect != plan.Digest(v):
		return plan, v, fmt.Errorf("%w: %s was reviewed, but the current plan is %s", ErrPlanChanged, r.Expect, plan.Digest(v))
	}
	v, err = r.CheckSafeguards(ctx, p, plan, plan.Needs, v, "")
	return plan, v, err
}

// stillReachable returns an error for a host that was reachable in v and is not reachable in now.
func stillReachable(v view.View, now view.View) error {
	for _, h := range v.Hosts {
		if _, err := view.HostFacts(now, h.Name); err != nil && h.Reachable() {
			return err
		}
	}
	return nil
}

// newMembersAnswer returns an error if a member that the procedure added, in this run or in an
// interrupted one, is down. The member list alone would show the goal as reached.
func newMembersAnswer(p plan.Procedure, pl plan.Plan, v view.View) error {
	var hosts []string
	for _, s := range pl.Steps() {
		if a, ok := s.Act.(plan.Promote); ok {
			hosts = append(hosts, a.Host)
		}
	}
	hosts = append(hosts, plan.TraitsOf(p).NewMembers(v)...)
	for _, h := range hosts {
		if _, listed := v.At(h); !listed {
			continue // the plan reports that
		}
		if err := guard.MemberAnswers(h)(v); err != nil {
			return fmt.Errorf("the new member counts for the quorum, but is down: %w; start it with startMember %s, or remove it with removeMember %s", err, h, h)
		}
	}
	return nil
}
