package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// errLockWithoutLease means that the lock's key was copied or written by another program.
var errLockWithoutLease = errors.New("the key " + view.LockKey +
	" has no lease, so it does not belong to a run on this cluster and never expires")

// acquireLockKey creates the lock key with a lease. If the key's holder has the same host, boot
// and lock file as this run, that holder has exited, and the key is taken over immediately.
// For any other holder, acquireLockKey waits for the lease to expire.
func acquireLockKey(ctx context.Context, s *observe.Observer, l *observe.RunLock, waiting func(string)) error {
	value, err := json.Marshal(l.Self)
	if err != nil {
		return fmt.Errorf("take the lock: %w", err)
	}
	var lastTTL int64
	deadline := s.Now().Add(s.Deadlines[plan.Expiring])
	for {
		c, err := s.AnyVoter(ctx)
		if err != nil {
			return fmt.Errorf("take the lock: %w", err)
		}
		if l.Lease != 0 {
			// Renew the lease: it was granted before the wait, and must last for the run.
			_, err := wait.WithTimeout(ctx, s.Deadlines[plan.Calling], func(ctx context.Context) (*clientv3.LeaseKeepAliveResponse, error) {
				return c.Lease().KeepAliveOnce(ctx, l.Lease)
			})
			switch {
			case errors.Is(err, rpctypes.ErrLeaseNotFound):
				l.Lease = 0
			case err != nil:
				return fmt.Errorf("take the lock: %w", err)
			}
		}
		if l.Lease == 0 {
			g, err := wait.WithTimeout(ctx, s.Deadlines[plan.Calling], func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) {
				return c.Lease().Grant(ctx, int64(plan.LockTTL/time.Second))
			})
			if err != nil {
				return fmt.Errorf("take the lock: %w", err)
			}
			l.Lease = g.ID
		}
		holder, lease, err := tryLockKey(ctx, s, c, l, string(value))
		if err != nil {
			return fmt.Errorf("take the lock: %w", err)
		}
		if lease == 0 {
			keepLeaseAlive(s, l)
			return nil
		}
		ttl, err := leaseTTL(ctx, s, c, lease)
		switch {
		case err != nil:
			return fmt.Errorf("take the lock: %w", err)
		case wasRenewed(lastTTL, ttl), s.Now().After(deadline):
			return &Locked{By: holder} // its holder renewed it
		}
		lastTTL = ttl
		waiting(fmt.Sprintf("the lock of %s, which expires in %d s unless its holder renews it", holder, max(ttl, 0)))
		if err := wait.Sleep(ctx, 500*time.Millisecond); err != nil {
			return err
		}
	}
}

// wasRenewed compares two readings of a lease's time to live. The earlier one is zero before the first.
func wasRenewed(earlier, now int64) bool { return earlier != 0 && now > earlier }

// tryLockKey tries once to take the lock. It returns a zero lease ID on success, and otherwise the
// lock's holder and lease ID.
func tryLockKey(ctx context.Context, s *observe.Observer, c observe.Etcd, l *observe.RunLock, value string) (observe.Holder, clientv3.LeaseID, error) {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Calling])
	defer stop()
	put := clientv3.OpPut(view.LockKey, value, clientv3.WithLease(l.Lease))
	r, err := c.KV().Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(view.LockKey), "=", 0)).
		Then(put).Else(clientv3.OpGet(view.LockKey)).Commit()
	if err != nil {
		return observe.Holder{}, 0, err
	}
	if r.Succeeded {
		return observe.Holder{}, 0, nil
	}
	kv := r.Responses[0].GetResponseRange().Kvs[0]
	if clientv3.LeaseID(kv.Lease) == l.Lease {
		return observe.Holder{}, 0, nil // an earlier attempt succeeded, but its response was lost
	}
	if kv.Lease == 0 {
		return observe.Holder{}, 0, errLockWithoutLease
	}
	var other observe.Holder
	if err := json.Unmarshal(kv.Value, &other); err != nil {
		return observe.Holder{}, 0, fmt.Errorf("read the lock: %w", err)
	}
	if claimToken(other) != claimToken(l.Self) {
		return other, clientv3.LeaseID(kv.Lease), nil
	}
	r, err = c.KV().Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(view.LockKey), "=", kv.ModRevision)).Then(put).Commit()
	if err != nil {
		return observe.Holder{}, 0, err
	}
	if !r.Succeeded {
		return other, clientv3.LeaseID(kv.Lease), nil
	}
	// The old lease is no longer needed. If this call fails, the lease expires.
	_, _ = c.Lease().Revoke(ctx, clientv3.LeaseID(kv.Lease))
	return observe.Holder{}, 0, nil
}

func leaseTTL(ctx context.Context, s *observe.Observer, c observe.Etcd, lease clientv3.LeaseID) (int64, error) {
	r, err := wait.WithTimeout(ctx, s.Deadlines[plan.Calling], func(ctx context.Context) (*clientv3.LeaseTimeToLiveResponse, error) {
		return c.Lease().TimeToLive(ctx, lease)
	})
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return -1, nil
	}
	if err != nil {
		return 0, err
	}
	return r.TTL, nil
}

// keepLeaseAlive renews the lease in the background, through any voter that responds.
func keepLeaseAlive(s *observe.Observer, l *observe.RunLock) {
	ctx, stop := context.WithCancel(etcdclient.AllowChanges(context.Background()))
	l.Ctx, l.Stop, l.Done = ctx, stop, make(chan struct{})
	go func() {
		defer close(l.Done)
		for {
			l.WasSuspended(s.Now())
			if wait.Sleep(ctx, plan.LockTTL/5) != nil {
				return
			}
			l.WasSuspended(s.Now())
			if err := renewLease(ctx, s, l.Lease); errors.Is(err, rpctypes.ErrLeaseNotFound) {
				l.MarkLost(err)
				return
			}
		}
	}()
}

func renewLease(ctx context.Context, s *observe.Observer, lease clientv3.LeaseID) error {
	var last error
	for _, endpoint := range s.LiveEndpoints() {
		c, err := s.MemberConn(ctx, endpoint)
		if err == nil {
			_, err = wait.WithTimeout(ctx, time.Second, func(ctx context.Context) (*clientv3.LeaseKeepAliveResponse, error) {
				return c.Lease().KeepAliveOnce(ctx, lease)
			})
		}
		if err == nil || errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
		last = err
	}
	return last
}

// checkUnlocked checks that no other run holds the lock in the cluster. It is for a run that cannot
// take the lock there.
func checkUnlocked(ctx context.Context, s *observe.Observer) error {
	c, err := s.AnyVoter(ctx)
	if err != nil {
		return fmt.Errorf("check the lock: %w", err)
	}
	r, err := wait.WithTimeout(ctx, s.Deadlines[plan.Calling], func(ctx context.Context) (*clientv3.GetResponse, error) {
		return c.KV().Get(ctx, view.LockKey)
	})
	switch {
	case plan.IsEtcdError(err, rpctypes.ErrCorrupt):
		return nil // reads fail too under a CORRUPT alarm
	case err != nil:
		return fmt.Errorf("check the lock: %w", err)
	case len(r.Kvs) == 0:
		return nil
	}
	var other observe.Holder
	if err := json.Unmarshal(r.Kvs[0].Value, &other); err != nil {
		return fmt.Errorf("read the lock: %w", err)
	}
	self := s.Self
	path := s.StateDir().LockPath()
	if f, err := os.Open(path); err == nil {
		self.Inode = inodeOf(f)
		f.Close()
	}
	if self.File, err = filepath.Abs(path); err == nil && claimToken(other) == claimToken(self) {
		return nil // from a run on this host; the lock file shows whether it is still running
	}
	return &Locked{By: other}
}

// leaseOptions returns the options that attach a key to the lock's lease, so that the key is
// deleted with the lock.
func leaseOptions(s *observe.Observer) []clientv3.OpOption {
	l := s.Run().Lock.Load()
	if l == nil || l.Lease == 0 {
		return nil
	}
	return []clientv3.OpOption{clientv3.WithLease(l.Lease)}
}
