package engine

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An actionRule is a check or a record that comes before every action.
type actionRule struct {
	name  string
	apply gateFunc
	after []string // the rules that must come earlier
	// notInRollback says why the actions of a rollback skip the rule. It is empty if they do not.
	notInRollback string
}

// A gateFunc gets one step, or the steps of one batch.
type gateFunc func(ctx context.Context, steps []numberedStep) error

// actionRules are applied in this order. What takes time comes before the safeguards, so that those see
// fresh answers. The lock and the time are checked after all waits, and records follow all refusals.
// scope is what the steps' safeguards read.
//
// The gate comes only before an action that is going to be sent. So the two waits at the start of a step, awaitKeys
// and slowHostsAnswer, are no rows: they come before the step's condition is tested, and keep unread keys or a slow
// host from making the step look done. A rollback has no such condition.
func (r *run) actionRules(scope view.Scope) []actionRule {
	probeClients := func(ctx context.Context, a plan.Act) error { return r.probeClientsBefore(ctx, scope, a) }
	awaitCommand := func(ctx context.Context, a plan.Act) error { return r.awaitEarlierCommand(ctx, scope, a) }
	tryBinds := func(ctx context.Context, a plan.Act) error { return r.trials().tryBindsBefore(ctx, r.view, a) }
	recordChange := func(ctx context.Context, a plan.Act) error { return r.changes().recordChange(ctx, r.view, a) }
	return []actionRule{{
		name:  "earlier command",
		apply: forEachAction(awaitCommand),
	}, {
		name:          "trial start",
		apply:         forEachAction(r.tryStartBefore),
		notInRollback: "the member has run with these files; whyOldBinaryFails tries a binary that may be too old",
	}, {
		name:          "clients before the change",
		apply:         forEachAction(probeClients),
		notInRollback: "the record of the change has them, and they are probed after the rollback",
	}, {
		name:  "safeguards",
		apply: r.requireSafeguards,
		after: []string{"earlier command", "trial start", "clients before the change"},
	}, {
		name:  "writes of the remaining voters",
		apply: r.probeRemainingVoters,
		after: []string{"safeguards"}, // a refusal writes nothing
	}, {
		name:  "addresses of new members",
		apply: forEachAction(tryBinds),
	}, {
		name:          "current members",
		apply:         r.requireWithCurrentMembers,
		after:         []string{"writes of the remaining voters", "addresses of new members"},
		notInRollback: "its only such action is a transfer of the leadership, just after prepareRestart's check",
	}, {
		name:  "data",
		apply: forEachAction(r.checkDataRules),
		after: []string{"current members"},
	}, {
		name:  "dependent units",
		apply: forEachAction(r.checkDependentUnits),
	}, {
		name:  "busy Patronis",
		apply: forEachAction(r.checkBusyPatronis),
	}, {
		name:  "lock",
		apply: r.checkLock,
		after: []string{"safeguards", "data", "dependent units", "busy Patronis"},
	}, {
		name:          "-notAfter",
		apply:         func(context.Context, []numberedStep) error { return r.checkNotAfter() },
		after:         []string{"lock"},
		notInRollback: "a rollback belongs to the change that it undoes",
	}, {
		name:  "audit line",
		apply: forEachAction(r.writeAuditLine),
		after: []string{"-notAfter"},
	}, {
		name:  "watch on PostgreSQL",
		apply: forEachAction(r.noteForPostgresWatch),
		after: []string{"-notAfter"},
	}, {
		name:          "record for a rollback",
		apply:         forEachAction(recordChange),
		after:         []string{"clients before the change", "-notAfter"},
		notInRollback: "a rollback is not rolled back, and the record of the change lets a later run finish it",
	}}
}

// passGate applies the rules to a step, to a batch, or to an action of a rollback.
// No action is sent without it.
func (r *run) passGate(ctx context.Context, scope view.Scope, steps ...numberedStep) error {
	for _, rule := range r.actionRules(scope) {
		if r.isRollback() && rule.notInRollback != "" {
			continue
		}
		if err := rule.apply(ctx, steps); err != nil {
			return err
		}
	}
	return nil
}

func forEachAction(apply func(context.Context, plan.Act) error) gateFunc {
	return func(ctx context.Context, steps []numberedStep) error {
		for _, s := range steps {
			if err := apply(ctx, s.Act); err != nil {
				return err
			}
		}
		return nil
	}
}

func (r *run) requireSafeguards(ctx context.Context, steps []numberedStep) error {
	return r.requireNow(ctx, batchSafeguards(steps), steps[0].Host)
}

// probeRemainingVoters writes through the other voters before one is removed. A voter whose disk has
// stalled since the run began still responds, but cannot help them to commit.
func (r *run) probeRemainingVoters(ctx context.Context, steps []numberedStep) error {
	s := steps[0] // a call to etcd is never part of a batch
	name, costsVote := removesVoter(r.view, s.Act)
	if !costsVote {
		return nil
	}
	parting := append(slices.Clone(r.plan.Leaving), name)
	return r.probeVoters(ctx, r.view, parting, func(why string) { _ = r.recordWait(s, why) })
}

// requireWithCurrentMembers queries the members again before a change of members or of the leader, and
// repeats its safeguards. The observation for those has waited for hosts.
func (r *run) requireWithCurrentMembers(ctx context.Context, steps []numberedStep) error {
	s := steps[0]
	if !plan.TraitsOfAction(s.Act).ChangesMembership {
		return nil
	}
	if err := r.look(ctx, fact.Scope(fact.Subjects(r.plan.Subjects))); err != nil {
		return err
	}
	return r.require(ctx, s.Needs, s.Host)
}

// checkLock checks the lock once for a batch, whose actions are all on one host.
func (r *run) checkLock(ctx context.Context, steps []numberedStep) error {
	return r.checkLockFor(ctx, steps[0].Act)
}

func (r *run) checkLockFor(ctx context.Context, a plan.Act) error {
	r.lockCheckedAt = r.observer.Now()
	if r.isRollback() {
		c, err := changeOn(r.observer, r.undoneHost)
		if err != nil {
			return err
		}
		if isDownForChange(r.view, r.undoneHost, c) {
			return r.locker().checkOrClaim(ctx, r.view, r.undoneHost)
		}
	}
	if r.plan.ReadOnly {
		return nil
	}
	return r.locker().checkHeld(ctx, r.plan, r.view, a)
}

func (r *run) noteForPostgresWatch(_ context.Context, a plan.Act) error {
	r.postgres.noteAction(r.view, a)
	return nil
}

// tryStartBefore queries the members again after a trial start, because that takes time.
func (r *run) tryStartBefore(ctx context.Context, a plan.Act) error {
	tried, err := r.trials().tryBefore(ctx, r.view, a)
	if err != nil || !tried {
		return err
	}
	return r.refresh(ctx, r.scope(fact.Subjects(r.plan.Subjects)))
}

// probeClientsBefore observes the scope again after the probes of the clients, because those take time.
func (r *run) probeClientsBefore(ctx context.Context, scope view.Scope, a plan.Act) error {
	e, isTracked := r.changes().effectOf(r.view, a)
	if !isTracked {
		return nil
	}
	hasProbed, err := r.clients().probeBefore(ctx, r.view, e)
	if err != nil || !hasProbed {
		return err
	}
	return r.refresh(ctx, scope)
}
