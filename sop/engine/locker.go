package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A locker takes, checks and releases the lock of a run. The lock itself is in the run's observe.RunState,
// because each observation checks it too.
type locker struct{ waiter }

// take takes the run lock and makes a probe write through every voter. These are the first
// writes of a run.
func (lk locker) take(ctx context.Context, pl plan.Plan, v view.View) error {
	hasQuorum, hasAlarm := v.Votes().HasQuorum(), len(v.Alarms()) > 0
	if err := lk.acquire(ctx, pl, v); err != nil {
		return lockRefusal(err)
	}
	if pl.NoCluster || !hasQuorum || hasAlarm {
		return nil
	}
	if err := lk.probeVoters(ctx, v, pl.Leaving, lk.reportWait); err != nil {
		releaseLock(ctx, lk.observer)
		return err
	}
	if v.Admin.ClusterID != v.ClusterID() { // first contact, or the user has accepted this cluster ID
		return lk.observer.StateDir().RecordClusterID(v.ClusterID())
	}
	return nil
}

// checkHeld checks the lock immediately before a change. It skips the check if there is no
// quorum: if this run has made the cluster unavailable, another etcdrill process cannot change
// it either.
func (lk locker) checkHeld(ctx context.Context, v view.View) error {
	if !v.Votes().HasQuorum() {
		return nil
	}
	// The check that came with v is enough, unless something has happened or been waited for since.
	check := v.LockCheck
	wasHeld := check != nil && v.Taken.After(lk.actedAt) && check() == nil // check waits for etcd's answer
	if wasHeld && lk.observer.Now().Sub(v.Taken) < observe.ProgressGap {
		return nil
	}
	return lk.observer.CheckLock(ctx)
}

// complete takes the lock in the cluster, if an alarm or an election has prevented that so far.
// status looks for a run only there.
func (lk locker) complete(ctx context.Context, v view.View) error {
	l := lk.observer.Run().Lock.Load()
	if l == nil || !l.ClusterLockPending || !grantsLeases(v) {
		return nil
	}
	l.ClusterLockPending = false
	return lockRefusal(lk.acquireKey(ctx, l))
}

func (lk locker) reportWait(why string) {
	_ = lk.record(journal.Record{State: journal.Waiting, Detail: why}) // the next record fails too
}

// acquire takes the lock, unless the run is a part that has been handed one which serves it. A part that
// needs the lock in other places, such as on the hosts during an outage, releases it and takes it again.
func (lk locker) acquire(ctx context.Context, pl plan.Plan, v view.View) error {
	where, title := lockScopeOf(pl, v), lk.procedure.String()
	if lk.part != nil {
		title = lk.part.title
	}
	if held := lk.observer.Run().Lock.Load(); held != nil {
		mustBeTakenAgain := lk.part.isCleanUp && lk.observer.CheckLock(ctx) != nil
		if held.IsOnlyInCluster() && !where.onHosts && !mustBeTakenAgain {
			return held.KnownLoss()
		}
		releaseLock(ctx, lk.observer)
	}
	return lk.acquireParts(ctx, v, title, where)
}

// releaseAfterRun releases the lock, unless the next part of a Sequence needs it.
func (lk locker) releaseAfterRun(ctx context.Context) {
	if lk.part == nil {
		releaseLock(ctx, lk.observer)
	}
}

// waitUntilFree reads the lock in the cluster without taking it. Like a real run, it waits for the
// lock of a holder that has exited to expire.
func (lk locker) waitUntilFree(ctx context.Context) error {
	for late := lk.observer.Now().Add(lk.observer.Deadlines[plan.Expiring]); ; {
		err := checkUnlocked(ctx, lk.observer)
		if _, held := errors.AsType[*Locked](err); !held || lk.observer.Now().After(late) {
			return lockRefusal(err)
		}
		if err := wait.Sleep(ctx, manyHostsPollDelay); err != nil {
			return err
		}
	}
}

// checkOrClaim is the check of the lock for a rollback that brings a member back. If etcd does not
// answer, the run locks that host instead, as any run does that begins without a quorum.
func (lk locker) checkOrClaim(ctx context.Context, v view.View, name string) error {
	l := lk.observer.Run().Lock.Load()
	if l != nil && slices.Contains(l.LockedHosts, name) {
		return l.KnownLoss()
	}
	brief, stop := context.WithTimeout(ctx, observe.ProgressGap)
	defer stop()
	if err := lk.observer.CheckLock(brief); err == nil || errors.Is(err, observe.ErrLockLost) {
		return err
	}
	return claimHost(ctx, lk.observer, l, v, name)
}
