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
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A rollback puts back what a change has replaced on a member.
type rollback struct {
	waiter
	states  *changeStates
	clients clientChecker
	// apply takes some actions on a host through the gate, and applies them.
	apply func(ctx context.Context, v view.View, name string, acts ...plan.Act) error
}

// forget ends the change on a host for this run. Its record stays.
func (r rollback) forget(name string) {
	r.states.set(name, changeNone)
	r.clients.accepted.delete(name)
}

// undo puts back what a failed change has replaced, and returns the refusal that ends the
// run. Any other error leaves the record, so that the same command finishes the rollback.
func (r rollback) undo(ctx context.Context, name string, c statedir.Change, v view.View) (view.View, error) {
	r.forget(name)
	if r.observer.Run().Lock.Load() == nil { // see changeTracker.resume
		locking := plan.Plan{Leaving: []string{name}, NoCluster: !v.Linear && isDownForChange(v, name, c)}
		if err := (locker{r.waiter}).take(ctx, locking, v); err != nil {
			return v, err
		}
		defer releaseLock(ctx, r.observer)
		if now, err := changeOn(r.observer, name); err != nil || !now.Time.Equal(c.Time) {
			return v, cmp.Or(err, errors.New("another run has dealt with the interrupted change; "+
				"run the same command again"))
		}
	}
	if r.part != nil {
		c.Failure.Found = r.part.redact(c.Failure.Found)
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
func (r rollback) undoBeforeRestart(ctx context.Context, name string, v view.View) (string, error) {
	c, err := changeOn(r.observer, name)
	if err != nil {
		return "", err
	}
	isOwnChange := c.Procedure == r.procedure.String() && replacesAnything(c)
	wasRestarted := c.Process != processOn(v, name)
	if !isOwnChange || wasRestarted {
		return "", nil
	}
	if v, err = r.observer.Observe(ctx, r.scopeOfHost(name)); err != nil {
		return "", err
	}
	c.Restarts = true // the earlier files must be safe for the next start
	acts, obstacle, err := r.undoActions(ctx, v, name, c)
	if err != nil || obstacle != "" {
		return notRolledBack + obstacle, err
	}
	if err := r.apply(ctx, v, name, acts...); err != nil {
		return "", err
	}
	if v, err = r.observer.Observe(ctx, r.scopeOfHost(name)); err == nil && guard.UnitLoaded(name)(v) != nil {
		err = r.apply(ctx, v, name, plan.On{Host: name, Act: host.Systemctl{Verb: host.DaemonReload}})
	}
	if err != nil {
		return "", err
	}
	left := c
	left.Files, left.Version = nil, ""
	return rolledBack(name, c), r.observer.StateDir().RecordChange(name, pendingPart(left, v, name))
}

// undoOnMember rolls back the change on a member.
func (r rollback) undoOnMember(ctx context.Context, name string, c statedir.Change) (none undoOutcome, _ error) {
	if c.Commands { // one may still be at work on the member's files
		if err := r.awaitCommands(ctx, r.observer.LastObservation(), name); err != nil {
			return none, err
		}
	}
	v, err := r.observer.Observe(ctx, r.scopeOfHost(name))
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
	if err := r.apply(ctx, v, name, acts...); err != nil {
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
func (r rollback) disableAuth(ctx context.Context, name string, c statedir.Change) (none undoOutcome, _ error) {
	v, err := r.observer.Observe(ctx, r.scopeOfHost(name))
	if err == nil {
		err = r.apply(ctx, v, name, plan.DisableAuth{})
	}
	if err == nil {
		v, err = r.observer.Observe(ctx, r.scopeOfHost(name))
	}
	if err != nil {
		return none, err
	}
	return r.withClientOutcome(ctx, name, c, v, "Authentication is disabled again")
}
