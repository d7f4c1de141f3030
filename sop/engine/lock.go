package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/platform"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Self returns the Holder for this process.
func Self() observe.Holder {
	h := observe.Holder{PID: os.Getpid(), BootID: platform.BootID()}
	if u, err := user.Current(); err == nil {
		h.User = u.Username
	} else {
		h.User = strconv.Itoa(os.Getuid())
	}
	h.Host, _ = os.Hostname() // without a hostname, the boot ID identifies the host
	return h
}

// claimToken identifies the origin of a claim: the host, its boot and the lock file. The lock file
// ensures that only one run at a time uses a token.
func claimToken(h observe.Holder) string {
	return fmt.Sprintf("%s %s %s %s", h.Host, h.BootID, h.File, h.Inode)
}

// Locked is the error for a lock that another run holds.
type Locked struct{ By observe.Holder }

// Error implements error.
func (l *Locked) Error() string { return "the lock is held by " + l.By.String() }

var errNothingCommits = errors.New("the cluster commits no write")

// A lockScope specifies where a lock is taken: in the cluster, on its hosts, or both. Both are
// used, for example, when the cluster is about to be stopped.
type lockScope struct {
	inCluster, onHosts bool
	clusterPending     bool     // also lock in the cluster, once it grants leases
	subjects           []string // hosts to lock although they are not in the inventory
}

// hostsToClaim returns the hosts that a lock on the hosts covers.
func (where lockScope) hostsToClaim(v view.View) (names []string) {
	for _, hv := range v.Hosts {
		isCovered := isLockedByEveryRun(v, hv.Name) || slices.Contains(where.subjects, hv.Name)
		if isCovered && hv.Reachable() {
			names = append(names, hv.Name)
		}
	}
	return names
}

// lockScopeOf says where a plan is locked. Whatever keeps the lock out of the cluster, it is on the hosts then.
func lockScopeOf(pl plan.Plan, v view.View) lockScope {
	where := lockScope{subjects: pl.Subjects}
	switch {
	case !v.Votes().HasQuorum():
		where.onHosts = true
	case !grantsLeases(v):
		where.onHosts = true
		where.clusterPending = !pl.NoCluster
	default:
		where.inCluster = true
		where.onHosts = pl.NoCluster
	}
	return where
}

// grantsLeases reports whether the lock can be taken in the cluster now. During an alarm etcd rejects
// lease grants and puts. Operations that are allowed then, such as canceling an add, must not wait for it.
func grantsLeases(v view.View) bool { return v.Linear && len(v.Alarms()) == 0 }

// acquireParts takes the lock file on the admin host. Then it takes the lock in the cluster, on the
// hosts, or both, as where specifies.
func (lk locker) acquireParts(ctx context.Context, v view.View, procedure string, where lockScope) error {
	s := lk.observer
	l := &observe.RunLock{Done: make(chan struct{})}
	close(l.Done)
	self := s.Self
	self.Procedure, self.Started = procedure, s.Now()
	if where.onHosts {
		self.Claims = where.hostsToClaim(v)
	}
	if err := acquireLockFile(ctx, s, l, &self); err != nil {
		return err
	}
	l.Self, l.ClusterLockPending = self, where.clusterPending
	unlockStaleHosts(ctx, s, v, l.FormerHolder, self.Claims)
	var err error
	if where.inCluster {
		err = lk.acquireKey(ctx, l)
	}
	if isTransient(err) && ctx.Err() == nil {
		err = goOnWithoutLease(l, v, where)
	}
	if err == nil {
		l.Hosts.MarkChecked(s.Now())
		err = lockHosts(ctx, s, l, v, l.Self.Claims)
	}
	if err == nil && l.Lease == 0 && v.Linear && v.Votes().HasQuorum() {
		err = checkUnlocked(ctx, s) // after the hosts, so that of two runs at least one sees the other
		if err != nil && where.inCluster {
			err = fmt.Errorf("%w, and %w", errNothingCommits, err)
		}
	}
	if err != nil {
		releaseLockParts(ctx, s, l)
		return err
	}
	s.Run().Lock.Store(l)
	return nil
}

// acquireKey takes the lock in the cluster, and retries for as long as an election may take. A healthy cluster
// can lose a request when its leader changes.
func (lk locker) acquireKey(ctx context.Context, l *observe.RunLock) error {
	return lk.retry(ctx, func() (final bool, err error) {
		err = acquireLockKey(ctx, lk.observer, l, lk.reportWait)
		return !isTransient(err), err
	}, func(why error) error {
		lk.reportWait(why.Error() + ": retrying")
		return nil
	})
}

// goOnWithoutLease moves the lock to the hosts, as during an election, after the cluster has failed to commit
// it. That can last: members with conflicting raft logs confirm reads and commit nothing, until a restore.
func goOnWithoutLease(l *observe.RunLock, v view.View, where lockScope) error {
	l.Lease = 0 // it expires, with the key if that was committed after all
	l.ClusterLockPending = !where.onHosts
	l.Self.Claims = where.hostsToClaim(v)
	return writeHolder(l.File, l.Self)
}

// releaseLock releases the lock. A part of the lock that it cannot reach expires later.
func releaseLock(ctx context.Context, s *observe.Observer) {
	if l := s.Run().Lock.Swap(nil); l != nil {
		releaseLockParts(ctx, s, l)
	}
}

// ReleaseTimeout is the timeout for releasing the lock after the run was cancelled. By then the run
// may already have waited for a change in flight.
const ReleaseTimeout = time.Second

func releaseLockParts(ctx context.Context, s *observe.Observer, l *observe.RunLock) {
	if l.Stop != nil {
		l.Stop()
	}
	<-l.Done
	l.Checks.Wait()
	patience := s.Deadlines[plan.Looking]
	if ctx.Err() != nil {
		patience = ReleaseTimeout
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer stop()
	var wg sync.WaitGroup
	locked := l.Hosts.Requested()
	kept := make([]bool, len(locked))
	for i, name := range locked {
		if h := s.OpenHost(name); h != nil {
			wg.Go(func() { kept[i] = h.Do(ctx, host.Release{Token: claimToken(l.Self)}) != nil })
		}
	}
	if l.Lease != 0 {
		for _, endpoint := range s.LiveEndpoints() {
			c, err := s.MemberConn(ctx, endpoint)
			if err != nil {
				continue
			}
			if _, err := c.Lease().Revoke(ctx, l.Lease); err == nil {
				break
			}
		}
	}
	wg.Wait()
	if l.File != nil {
		if !slices.Contains(kept, true) {
			_ = l.File.Truncate(0) // otherwise the next run releases the remaining host locks
		}
		l.File.Close()
	}
}

// releaseStaleLock releases the lock of a run on this admin host that was killed after its last change,
// when no other work remains.
func releaseStaleLock(ctx context.Context, s *observe.Observer, v view.View) {
	f, err := os.OpenFile(s.StateDir().LockPath(), os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer f.Close()
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return // the holder is still running
	}
	var former observe.Holder
	if json.NewDecoder(f).Decode(&former) == nil {
		unlockStaleHosts(ctx, s, v, former, nil)
		_ = f.Truncate(0)
	}
}

// asWorkOfOtherRun replaces the refusal of a member that is down or joining by that of the lock, if another run holds
// it. That run has probably caused the state, and the first refusal would advise a repair or a waiver.
func asWorkOfOtherRun(ctx context.Context, s *observe.Observer, failed error) error {
	refusal, isRefusal := errors.AsType[*plan.Refusal](failed)
	if !isRefusal || s.Run().Lock.Load() != nil {
		return failed
	}
	if refusal.Safeguard != safeguard.VotersAnswer && refusal.Safeguard != safeguard.NothingPending {
		return failed
	}
	holder, isRunning := s.LocalRun()
	if !isRunning {
		holder, isRunning = s.RemoteRun(ctx)
	}
	if !isRunning {
		return failed
	}
	return lockRefusal(&Locked{By: holder})
}

// lockRefusal converts a failure to take the lock into a refusal with the cause and a remedy.
func lockRefusal(err error) error {
	var held *Locked
	switch {
	case errors.As(err, &held):
		hint := advice.Say("wait until the other run has finished, then run the same command again")
		if errors.Is(err, errNothingCommits) {
			hint = hint.Add("; the key of a killed run cannot expire in such a cluster, so stop etcd on its members before a restore")
		}
		return &plan.Refusal{
			Safeguard: safeguard.Lock,
			Found:     err.Error(),
			Needed:    "one etcdrill run at a time",
			Show:      advice.Shell("etcdctl get " + view.LockKey),
			Hint:      hint,
		}
	case errors.Is(err, errLockWithoutLease):
		return &plan.Refusal{
			Safeguard: safeguard.Lock,
			Found:     errLockWithoutLease.Error(),
			Needed:    "no other key with the lock's name",
			Show:      advice.Shell("etcdctl get " + view.LockKey),
			Hint: advice.Say("a copy of another cluster's keys can contain it; delete it with %s, "+
				"then run the same command again", advice.Etcdctl("del", view.LockKey)),
		}
	case errors.Is(err, host.ErrClaimed):
		return &plan.Refusal{
			Safeguard: safeguard.Lock,
			Found:     err.Error(),
			Needed:    "one etcdrill run at a time",
			Show:      advice.RunOnHost(view.AnyHost, "cat "+host.LockPath),
			Hint: advice.Say("wait until the other run has finished; if you are sure that it has ended, run %s on each locked host",
				advice.RunOnHost(view.AnyHost, "rm "+host.LockPath)),
		}
	case plan.IsEtcdError(err, rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied, rpctypes.ErrAuthFailed, rpctypes.ErrInvalidAuthToken):
		return &plan.Refusal{
			Safeguard: safeguard.Auth,
			Found:     observe.Explain(err),
			Needed:    "the credentials of etcd's root user, because authentication is enabled",
			Show:      advice.Shell("etcdctl user list"),
			Hint:      advice.Say("set ETCDCTL_USER=root and ETCDCTL_PASSWORD, or etcd_root_password in the inventory"),
		}
	}
	return err
}
