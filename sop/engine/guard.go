package engine

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
)

// guard checks the safeguards of the plan and of its first change, so that a refusal leaves
// everything as it was.
func (r *run) guard(ctx context.Context) error {
	if err := r.require(ctx, r.plan.Needs, ""); err != nil {
		return err
	}
	if err := r.guardFirstChange(ctx); err != nil {
		return err
	}
	return r.checkNotAfter()
}

// guardEmptyPlan checks that an empty plan means that the goal is reached.
func (r *run) guardEmptyPlan(ctx context.Context) error {
	if err := r.require(ctx, r.plan.Reached, ""); err != nil {
		return err
	}
	return newMembersAnswer(r.procedure, r.plan, r.view)
}

// confirmLeader takes the second observation that observeForPlan has left out, and checks that the
// leader has stayed. It comes before the lock, which is the first write of a run.
func (r *run) confirmLeader(ctx context.Context) error {
	if !r.view.MembersQueriedAt.Before(r.stableAt) {
		return nil
	}
	if err := r.awaitStableLeader(ctx); err != nil {
		return err
	}
	if err := r.refresh(ctx, r.scope(r.subjects())); err != nil {
		return err
	}
	isAnother := func(s plan.Safeguard) bool { return s.Name != safeguard.OneCluster }
	return r.require(ctx, slices.DeleteFunc(slices.Clone(r.plan.Needs), isAnother), "")
}

// require checks safeguards in the run's view, and keeps what it observes while it waits for them.
func (r *run) require(ctx context.Context, needs []plan.Safeguard, host string) (err error) {
	r.view, err = r.safeguards().check(ctx, needs, r.view, host)
	return err
}

// requireNow is require for use immediately before a change. Observations between file changes do
// not query the members, so it queries them if needed: no safeguard may use their answers from
// before the last change.
func (r *run) requireNow(ctx context.Context, needs []plan.Safeguard, host string) error {
	if len(needs) > 0 && !r.membersQueriedSinceChange() {
		if err := r.refresh(ctx, r.scope(fact.Subjects(r.plan.Subjects))); err != nil {
			return err
		}
	}
	return r.require(ctx, needs, host)
}

func (r *run) membersQueriedSinceChange() bool {
	queried := r.view.MembersQueriedAt
	return queried.After(r.actedAt) && queried.After(r.waitedUntil)
}

// guardFirstChange checks the safeguards of the first change before anything is changed.
func (r *run) guardFirstChange(ctx context.Context) error {
	s, ok := plan.FirstChange(r.plan, r.view)
	if !ok || s.Independent { // the refusal of one lane must not hold up the others
		return nil
	}
	needs := slices.Concat(s.Needs, r.clients().safeguards(ctx, r.plan, r.view))
	observed := r.view.Taken
	err := r.require(ctx, needs, s.Host)
	hasWaited := r.view.Taken.After(observed)
	if err == nil || ctx.Err() != nil || !hasWaited || !plan.TraitsOfAction(s.Act).ChangesMembership {
		return err
	}
	// Reachability between the hosts was probed before the wait. A new member may have started since.
	scope := fact.Scope(about(r.plan, s.Host), fact.OtherHosts(s.OtherHosts()...), fact.MemberHosts, fact.PeerLinks)
	if err := r.look(ctx, scope); err != nil {
		return err
	}
	return r.require(ctx, needs, s.Host)
}
