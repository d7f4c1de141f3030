package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A run can be suspended at any moment, and another run can take its lock meanwhile. So the lock is checked
// before each action. While the cluster has a quorum, the key decides. Otherwise the members' hosts do: the run
// locks each host before it changes it, and that host checks the token in the command that makes the change.

// hostCheckInterval is how long one host's check of the token is enough, before all members' hosts are asked again.
const hostCheckInterval = plan.LockTTL / 2

// errSuspended means that a run cannot know whether its key has expired.
var errSuspended = errors.New("this run was suspended for longer than its lease, and there is no quorum to ask")

// checkHeld checks the lock before an action, and locks the host that it changes unless the key decides.
func (lk locker) checkHeld(ctx context.Context, pl plan.Plan, v view.View, a plan.Act) error {
	l := lk.observer.Run().Lock.Load()
	if l == nil {
		return observe.ErrLockLost
	}
	if !keyDecides(l, pl, v) {
		return lk.checkWithoutKey(ctx, l, v, hostChangedBy(a))
	}
	if err := lk.checkKey(ctx, v); err != nil {
		return err
	}
	return lk.checkHostsIfDue(ctx, l, v)
}

// keyDecides reports whether the key can show that the run has the lock. The cluster of a plan with NoCluster
// may be another one than that which has got the key.
func keyDecides(l *observe.RunLock, pl plan.Plan, v view.View) bool {
	return l.Lease != 0 && !pl.NoCluster && v.Votes().HasQuorum()
}

// hostChangedBy returns the host on which an action changes something, or "" if there is none.
func hostChangedBy(a plan.Act) string {
	t := plan.TraitsOfAction(a)
	if t.ChangesHost || t.Kind == plan.ActReloadPatroni || t.Kind == plan.ActStartPostgres {
		return t.Host
	}
	return ""
}

// isRemoteCall reports whether an action goes to etcd or to Patroni's REST API, which know nothing of the lock.
func isRemoteCall(a plan.Act) bool {
	t := plan.TraitsOfAction(a)
	return !t.ChangesHost && !t.FilesOnly && !t.ReadOnly
}

// checkKey accepts the check that came with v, unless something has happened or been waited for since.
func (lk locker) checkKey(ctx context.Context, v view.View) error {
	check := v.LockCheck
	wasHeld := check != nil && v.Taken.After(lk.actedAt) && check() == nil // check waits for etcd's answer
	if wasHeld && lk.since(v.Taken) < observe.ProgressGap {
		return nil
	}
	return lk.observer.CheckLock(ctx)
}

func (lk locker) since(t time.Time) time.Duration { return observe.Elapsed(t, lk.observer.Now()) }

// checkOrClaim is the check of the lock for a rollback that brings a member back. If etcd does not
// answer, the run locks that host instead, as any run does that has no quorum.
func (lk locker) checkOrClaim(ctx context.Context, v view.View, name string) error {
	l := lk.observer.Run().Lock.Load()
	if l == nil {
		return observe.ErrLockLost
	}
	if err := l.KnownLoss(); err != nil {
		return err
	}
	if l.Lease != 0 && !slices.Contains(l.Hosts.Held(), name) {
		brief, stop := context.WithTimeout(ctx, observe.ProgressGap)
		defer stop()
		if err := lk.observer.CheckLock(brief); err == nil || errors.Is(err, observe.ErrLockLost) {
			return err
		}
	}
	return lk.checkWithoutKey(ctx, l, v, name)
}

// checkWithoutKey locks a host, unless its name is empty or the run has its lock. That the host was free proves
// nothing, because another run may have come and gone. So what the run had before is checked afterwards.
func (lk locker) checkWithoutKey(ctx context.Context, l *observe.RunLock, v view.View, name string) error {
	if err := l.Hosts.KnownLoss(); err != nil {
		return err
	}
	check := lk.checkHostsIfDue
	if name != "" && !slices.Contains(l.Hosts.Held(), name) {
		if err := lockHosts(ctx, lk.observer, l, v, []string{name}); err != nil {
			return lockRefusal(err)
		}
		check = lk.checkHosts
	}
	if len(l.Self.Claims) == 0 { // it began with only the key
		if err := l.KnownLoss(); err != nil {
			return err
		}
		if l.WasSuspended(lk.observer.Now()) {
			return l.Hosts.MarkLost(errSuspended)
		}
	}
	return check(ctx, l, v)
}

func (lk locker) checkHostsIfDue(ctx context.Context, l *observe.RunLock, v view.View) error {
	if lk.since(l.Hosts.CheckedAt()) < hostCheckInterval {
		return l.Hosts.KnownLoss()
	}
	return lk.checkHosts(ctx, l, v)
}

// checkHosts reads the locks that the run has on members' hosts. One answer is enough, because another run needs
// each host that it can reach.
func (lk locker) checkHosts(ctx context.Context, l *observe.RunLock, v view.View) error {
	names := slices.DeleteFunc(l.Hosts.Held(), func(name string) bool {
		return !isLockedByEveryRun(v, name) && !slices.Contains(l.Self.Claims, name)
	})
	if reachable := slices.DeleteFunc(slices.Clone(names), isSilentIn(v)); len(reachable) > 0 {
		names = reachable
	}
	began := lk.observer.Now()
	failures := parallel.Errors(parallel.NoLimit, names, func(name string) error {
		return lk.checkHost(ctx, l, v, name)
	})
	if err := l.Hosts.KnownLoss(); err != nil {
		return err
	}
	if len(names) > 0 && !slices.Contains(failures, nil) {
		return fmt.Errorf("check the lock: %w", failures[0])
	}
	l.Hosts.MarkChecked(began)
	return nil
}

// isLockedByEveryRun reports whether a host is one of those that decide between two runs without a quorum.
func isLockedByEveryRun(v view.View, name string) bool {
	_, isWanted := v.Wanted.Host(name)
	return isWanted
}

func isSilentIn(v view.View) func(name string) bool {
	return func(name string) bool {
		h, isObserved := v.Host(name)
		return isObserved && !h.Reachable()
	}
}

func (lk locker) checkHost(ctx context.Context, l *observe.RunLock, v view.View, name string) error {
	facts, err := lk.observer.QueryHost(ctx, v, name, host.Question{Files: []string{host.LockPath}})
	if err != nil {
		return err
	}
	if problem := facts.Files[host.LockPath].Problem; problem != "" {
		return fmt.Errorf("%s on %s cannot be read: %s", host.LockPath, name, problem)
	}
	if err := claimIn(facts).CheckToken(claimToken(l.Self)); err != nil {
		return l.Hosts.MarkLost(fmt.Errorf("%s: %w", name, err))
	}
	return nil
}

// checkLockAgain comes immediately before an action is sent. The journal was written since the gate, and that
// can take any time. Like the action, the check is not interrupted.
func (r *run) checkLockAgain(ctx context.Context, a plan.Act) error {
	ctx = context.WithoutCancel(ctx)
	l, lk := r.observer.Run().Lock.Load(), r.locker()
	if l == nil || r.plan.ReadOnly {
		return nil
	}
	if isRemoteCall(a) && keyDecides(l, r.plan, r.view) {
		return r.observer.CheckLock(ctx)
	}
	if lk.since(r.lockCheckedAt) >= observe.ProgressGap {
		if err := r.checkLockFor(ctx, a); err != nil {
			return err
		}
	}
	if isRemoteCall(a) {
		return lk.checkHosts(ctx, l, r.view)
	}
	return l.Hosts.KnownLoss()
}

// sendWithToken calls send, which sends an action or a batch that begins with it. Each host that the run has locked
// checks the token before its change.
func (r *run) sendWithToken(ctx context.Context, a plan.Act, send func(context.Context) error) error {
	l := r.observer.Run().Lock.Load()
	if l == nil {
		return send(ctx)
	}
	held, began := l.Hosts.Held(), r.observer.Now()
	err := send(host.RequireToken(ctx, claimToken(l.Self), held...))
	if why := tokenErrorIn(err); why != nil {
		return unsentError{l.Hosts.MarkLost(why)}
	}
	name := hostChangedBy(a)
	if err == nil && slices.Contains(held, name) && isLockedByEveryRun(r.view, name) {
		l.Hosts.MarkHeld(began)
	}
	return err
}

// tokenErrorIn returns what a host has said about its lock, without the command that would make the change by hand.
// It returns nil for any other error.
func tokenErrorIn(err error) error {
	if !errors.Is(err, host.ErrClaimed) && !errors.Is(err, host.ErrUnclaimed) {
		return nil
	}
	if f, ok := errors.AsType[*host.Failure](err); ok {
		return fmt.Errorf("%s: %w", f.Host, f.Err)
	}
	return err
}

// An unsentError means that the lock has stopped an action, whatever the cause would mean for that action.
type unsentError struct{ error }

func (e unsentError) Unwrap() error { return e.error }

// outcomeOf classifies the error of an action.
func outcomeOf(a plan.Act, err error) plan.Outcome {
	if _, isUnsent := errors.AsType[unsentError](err); isUnsent {
		return plan.Rejected
	}
	return plan.TraitsOfAction(a).ClassifyError(err)
}
