package sop

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/host"
)

// lock takes the run lock and makes a probe write through every voter. These are the first
// writes of a run.
func (r *Runner) lock(ctx context.Context, p Procedure, plan Plan, v View) error {
	waiting := func(why string) { _ = r.record(Record{Procedure: p.String(), State: Waiting, Detail: why}) }
	where := lockPlace{onHosts: plan.NoCluster || !v.Exists() || !v.Votes().HasQuorum(), subjects: plan.Subjects}
	where.inCluster = v.Exists() && v.Votes().HasQuorum() && v.Linear
	var err error
	if where.inCluster && len(v.Alarms()) > 0 {
		// During an alarm etcd rejects lease grants and puts. Operations that are allowed
		// then, such as canceling an add, must not wait for the alarm to be cleared.
		where.onHosts, where.inCluster, where.owed, err = true, false, !plan.NoCluster, r.Site.unheld(ctx)
	}
	if err == nil {
		err = r.Site.acquire(ctx, v, p.String(), where, waiting)
	}
	if err != nil {
		return lockRefusal(err)
	}
	if where.onHosts {
		return nil
	}
	if err := r.probe(ctx, v, plan.Parting, waiting); err != nil {
		r.Site.release(ctx)
		return err
	}
	if v.Admin.ClusterID != v.ClusterID() { // first contact, or the user has accepted this cluster ID
		return r.Site.remember(v.ClusterID())
	}
	return nil
}

// probe writes through every voter that will remain. A write that a voter forwards to a leader
// that has just gone fails only when the voter's own timeout expires. So transient errors are
// retried until the Electing timeout.
func (r *Runner) probe(ctx context.Context, v View, parting []string, waiting func(why string)) error {
	err := r.patiently(ctx, func() (final bool, err error) {
		err = r.Site.probe(ctx, v, parting)
		return err != nil && !passes(err), err
	}, func(why error) error {
		waiting(fmt.Sprintf("%v: retrying the write", why))
		return nil
	})
	if err == nil || ctx.Err() != nil {
		return err
	}
	return &Refusal{Safeguard: "probe-write", Found: err.Error(), Needed: "a successful write through every remaining voter",
		Show: "etcdctl put " + LockKey + ".probe x", Hint: "find out why this voter cannot write: status"}
}

// costsVote reports whether an action removes a voter that counts toward the quorum, and
// returns its host. It reports false during an alarm, when a probe write would prove nothing;
// no other removal happens during an alarm.
func (v View) costsVote(a Act) (name string, costs bool) {
	e, expels := a.(Expel)
	m, listed := v.ByID(e.ID)
	return e.Host, expels && listed && !m.Learner && v.counts(m) && len(v.Alarms()) == 0
}

// lockRefusal converts a failure to take the lock into a refusal with the cause and a remedy.
func lockRefusal(err error) error {
	var held *Locked
	switch {
	case errors.As(err, &held):
		return &Refusal{Safeguard: "lock", Found: err.Error(), Needed: "one etcdrill run at a time",
			Show: "etcdctl get " + LockKey, Hint: "wait until the other run has finished, then run the same command again"}
	case errors.Is(err, errLockWithoutLease):
		return &Refusal{Safeguard: "lock", Found: errLockWithoutLease.Error(), Needed: "no other key with the lock's name", Show: "etcdctl get " + LockKey,
			Hint: "a copy of another cluster's keys can contain it; delete it (etcdctl del " + LockKey + "), then run the same command again"}
	case errors.Is(err, host.ErrClaimed):
		return &Refusal{Safeguard: "lock", Found: err.Error(), Needed: "one etcdrill run at a time",
			Show: "cat " + host.LockPath, Hint: "wait until the other run has finished; if you are sure that it has ended, run rm " + host.LockPath + " on that host"}
	case is(err, rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied, rpctypes.ErrAuthFailed, rpctypes.ErrInvalidAuthToken):
		return &Refusal{Safeguard: "auth", Found: Explain(err), Needed: "the credentials of etcd's root user, because authentication is enabled", Show: "etcdctl auth status",
			Hint: "set ETCDCTL_USER=root and ETCDCTL_PASSWORD, or etcd_root_password in the inventory"}
	}
	return err
}

// lockHeld checks the lock immediately before a change. It skips the check if there is no
// quorum: if this run has made the cluster unavailable, another etcdrill process cannot change
// it either.
func (r *Runner) lockHeld(ctx context.Context, v View) error {
	if !v.Votes().HasQuorum() {
		return nil
	}
	// The check that came with v is enough, unless something has happened or been waited for since.
	if v.lockCheck != nil && v.Taken.After(r.acted) && v.lockCheck() == nil && r.Site.Now().Sub(v.Taken) < apart {
		return nil
	}
	return r.Site.held(ctx)
}
