package engine

import (
	"context"
	"errors"

	"github.com/etcdrill/etcdrill/internal/wait"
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
