package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// verify checks that the goal is reached, which means that a new plan is empty. If a host or
// member does not respond, it retries until the Electing timeout.
func (r *run) verify(ctx context.Context, before view.View) error {
	goal := r.procedure
	if r.plan.Finishes != nil {
		goal = r.plan.Finishes
	}
	scope := r.finalScope()
	agree := noNewDifference(before)
	return r.retry(ctx, func() (final bool, err error) {
		r.view, err = r.observer.Observe(ctx, scope)
		if !r.view.Taken.IsZero() {
			r.result.View = r.view
		}
		if err != nil {
			return true, err
		}
		if err := agree.Holds(r.view); err != nil {
			return true, plan.AsRefusal(r.view, agree, err)
		}
		return false, cmp.Or(remainingSteps(goal, r.view), newMembersAnswer(goal, r.plan, r.view))
	}, r.reportRetry)
}

// finalScope is what verify observes. It repeats the probes because of which a step may have been skipped.
func (r *run) finalScope() view.Scope {
	probesClients := func(s plan.Step) bool { return fact.Scope(plan.StepReads(s)).ProbesClients() }
	return r.scope(
		r.subjects(),
		fact.EveryHost,
		fact.If(copiesData(r.plan), fact.Hashes),
		fact.If(slices.ContainsFunc(r.plan.Steps(), probesClients), fact.VIPManagerProbes),
	)
}

// copiesData reports whether a plan changes which copies of the data there are.
func copiesData(pl plan.Plan) bool {
	return slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool {
		t := plan.TraitsOfAction(s.Act)
		return t.ChangesMembership || t.CopiesData
	})
}

// noNewDifference compares the members' hashes. It ignores members that differed before, which
// the run did not cause.
func noNewDifference(before view.View) plan.Safeguard {
	members := view.RunningCopies(before)
	outnumbered := func(c copies.Copy) bool { return 2*len(copies.Conflicting(c, members)) >= len(members) }
	majority := slices.DeleteFunc(slices.Clone(members), outnumbered)
	return guard.IgnoringReports(guard.SameHash(), func(_ view.View, l view.Look) bool {
		return slices.ContainsFunc(members, func(c copies.Copy) bool {
			return c.Member == l.MemberID && (outnumbered(c) || len(copies.Conflicting(c, majority)) > 0)
		})
	})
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
	if len(steps) == 0 {
		return fmt.Errorf("the plan of %s does not become empty, although the condition of each step holds: "+
			"its method Plan must return a plan without stages once the goal is reached", p)
	}
	return fmt.Errorf("the goal is not reached: %s", strings.Join(steps, "; "))
}

// newMembersAnswer returns an error if a member that the procedure added, in this run or in an
// interrupted one, is down. The member list alone would show the goal as reached.
func newMembersAnswer(p plan.Procedure, pl plan.Plan, v view.View) error {
	var hosts []string
	for _, e := range plan.MembersThat(plan.BecomesVoter, pl.Steps(), v) {
		hosts = append(hosts, e.Host)
	}
	hosts = append(hosts, plan.TraitsOf(p).NewMembers(v)...)
	for _, h := range hosts {
		if _, listed := v.At(h); !listed {
			continue // the plan reports that
		}
		if err := guard.MemberAnswers(h)(v); err != nil {
			return fmt.Errorf("the new member counts for the quorum, but is down: %w; start it with%s, "+
				"or remove it with%s",
				err,
				plan.CommandLine(v, advice.Run(advice.TargetStartMember, h)),
				plan.CommandLine(v, advice.RemoveMember(h)))
		}
	}
	return nil
}
