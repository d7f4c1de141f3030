package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// rollBack puts back what a failed change has replaced, and returns the refusal that ends the
// run. Any other error leaves the record, so that the same command finishes the rollback.
func (r *run) rollBack(ctx context.Context, name string, c statedir.Change, v view.View) (view.View, error) {
	r.changes.setState(name, changeNone)
	if r.observer.Run().Lock.Load() == nil { // see resumeChanges
		locking := plan.Plan{Parting: []string{name}, NoCluster: !v.Linear && isDownForChange(v, name, c)}
		if err := r.withPlan(locking).takeLock(ctx, v); err != nil {
			return v, err
		}
		defer releaseLock(ctx, r.observer)
		if now, err := r.changeOn(name); err != nil || !now.Time.Equal(c.Time) {
			return v, cmp.Or(err, errors.New("another run has dealt with the interrupted change; "+
				"run the same command again"))
		}
	}
	if err := r.observer.StateDir().RecordChange(name, &c); err != nil {
		return v, err
	}
	putBack := r.undoOnMember
	if name == statedir.WholeCluster {
		putBack = r.disableAuth
	}
	undone, err := putBack(ctx, name, c)
	if v = r.observer.LastObservation(); err != nil {
		return v, fmt.Errorf("%s; the rollback is not finished, and the same command continues it: %w",
			c.Failure.Found, err)
	}
	left := c
	if c.Restarts {
		left.Files, left.Version = nil, ""
	}
	if c.Failure.Safeguard == safeguard.ClientsAccepted && !undone.clientsWork {
		left.LockedOut = c.Clients
	}
	if err := r.observer.StateDir().RecordChange(name, pendingPart(left, v, name)); err != nil {
		return v, err
	}
	return v, refusalAfterRollback(v, name, *c.Failure, undone.text+r.pendingElsewhere(v, name))
}

// undoBeforeRestart puts back what this command has replaced on a member that has not been stopped, and
// describes the outcome. It returns "" if nothing was replaced.
func (r *run) undoBeforeRestart(ctx context.Context, name string, v view.View) (string, error) {
	c, err := r.changeOn(name)
	if err != nil {
		return "", err
	}
	isOwnChange := c.Procedure == r.procedure.String() && replacesAnything(c)
	wasRestarted := c.Process != processOn(v, name)
	if !isOwnChange || wasRestarted {
		return "", nil
	}
	if v, err = r.observeWithBinary(ctx, name); err != nil {
		return "", err
	}
	c.Restarts = true // the earlier files must be safe for the next start
	acts, obstacle, err := r.undoActions(ctx, v, name, c)
	if err != nil || obstacle != "" {
		return notRolledBack + obstacle, err
	}
	if err := r.applyUndo(ctx, v, name, acts...); err != nil {
		return "", err
	}
	if v, err = r.observeWithBinary(ctx, name); err == nil && guard.UnitLoaded(name)(v) != nil {
		err = r.applyUndo(ctx, v, name, plan.On{Host: name, Act: host.Systemctl{Verb: host.DaemonReload}})
	}
	if err != nil {
		return "", err
	}
	left := c
	left.Files, left.Version = nil, ""
	return rolledBack(name, c), r.observer.StateDir().RecordChange(name, pendingPart(left, v, name))
}

// undoOnMember rolls back the change on a member.
func (r *run) undoOnMember(ctx context.Context, name string, c statedir.Change) (none undoOutcome, _ error) {
	if c.Commands { // one may still be at work on the member's files
		if err := r.awaitCommands(ctx, r.observer.LastObservation(), name); err != nil {
			return none, err
		}
	}
	v, err := r.observeWithBinary(ctx, name)
	if err != nil {
		return none, err
	}
	onlyNeedsStart := c.Failure.Cause == statedir.StepFailed && !replacesAnything(c)
	if onlyNeedsStart && !isLeftStopped(v, name, c) {
		return undoOutcome{text: "etcd runs again on " + name}, nil
	}
	if !c.Restarts { // the rest has not taken effect
		c.Files = slices.DeleteFunc(slices.Clone(c.Files), func(f statedir.ReplacedFile) bool { return !f.Live })
		c.Version, c.PeerURL = "", ""
	}
	if v, err = r.stopWritingToCopy(ctx, name, c, v); err != nil {
		return none, err
	}
	acts, obstacle, err := r.undoActions(ctx, v, name, c)
	if err != nil {
		return none, err
	}
	if obstacle != "" {
		return undoOutcome{text: notRolledBack + obstacle}, nil
	}
	if c.Restarts {
		if v, err = r.prepareRestart(ctx, name, c, v); err != nil {
			return none, err
		}
	}
	if err := r.applyUndo(ctx, v, name, acts...); err != nil {
		return none, err
	}
	if c.Restarts {
		if v, err = r.restartAfterUndo(ctx, name, &c); err != nil {
			return none, err
		}
	}
	done := rolledBack(name, c)
	if c.Failure.Cause == statedir.StepFailed && r.staysWithoutQuorum(ctx, v, name) {
		return undoOutcome{text: done + ", but too few other voters are known to run for a quorum"}, nil
	}
	if v, err = r.awaitMember(ctx, name, servesWith(c, name), plan.Starting, v); err != nil {
		return undoOutcome{text: fmt.Sprintf("%s, but the member still does not serve: %v", done, err)}, ctx.Err()
	}
	return r.withClientOutcome(ctx, name, c, v, done+", and the member serves")
}

// disableAuth rolls back the enabling of authentication.
func (r *run) disableAuth(ctx context.Context, name string, c statedir.Change) (none undoOutcome, _ error) {
	v, err := r.observer.Observe(ctx, r.scopeOfHost(name))
	if err == nil {
		err = r.applyUndo(ctx, v, name, plan.DisableAuth{})
	}
	if err == nil {
		v, err = r.observer.Observe(ctx, r.scopeOfHost(name))
	}
	if err != nil {
		return none, err
	}
	return r.withClientOutcome(ctx, name, c, v, "Authentication is disabled again")
}

// observeWithBinary observes a host, including the version of its binary.
func (r *run) observeWithBinary(ctx context.Context, name string) (view.View, error) {
	return r.observer.Observe(ctx, fact.Add(r.scopeOfHost(name), fact.Ports))
}

// applyUndo takes the actions of a rollback through the gate, and applies them. They are not steps of
// the plan, and have no number.
func (r *run) applyUndo(ctx context.Context, v view.View, name string, acts ...plan.Act) error {
	rollback := r.undoing(acts)
	rollback.view = v
	for _, a := range acts {
		if err := ctx.Err(); err != nil {
			return err
		}
		s := plan.Step{Host: name, Act: a}
		if plan.StopsOrRestartsEtcd(v, a) && view.ReportOn(v, name).Answers() {
			s.Needs = []plan.Safeguard{guard.CanRestart(name)}
		}
		rec := journal.Record{Stage: "roll back the change", Title: a.String(), Host: name}
		if err := rollback.passGate(ctx, r.scopeOfHost(name), numberedStep{s, rec}); err != nil {
			return err
		}
		if _, err := rollback.applyAction(ctx, s, rec, rollback.view); err != nil {
			return ExplainedError{err}
		}
		if err := r.record(journal.RecordWithState(rec, journal.Done, "", 0)); err != nil {
			return err
		}
	}
	return nil
}

// undoing returns a copy of the run that applies the actions of a rollback.
func (r *run) undoing(acts []plan.Act) *run {
	other := *r
	other.undo = acts
	return &other
}

func (r *run) isRollback() bool { return r.undo != nil }
