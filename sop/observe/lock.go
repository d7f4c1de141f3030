package observe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Holder identifies the process that holds a lock.
type Holder struct {
	User      string    `json:"user"`
	Host      string    `json:"host"`
	BootID    string    `json:"boot_id"`
	PID       int       `json:"pid"`
	Run       string    `json:"run"`
	Procedure string    `json:"procedure"`
	Started   time.Time `json:"started"`
	File      string    `json:"file"`  // the lock file on the holder's host
	Inode     string    `json:"inode"` // identifies that file, because two containers may use the same path
	// Claims lists the hosts that the holder has locked, or was about to lock.
	Claims []string `json:"claims,omitempty"`
}

// String describes the holder.
func (h Holder) String() string {
	return fmt.Sprintf("%s@%s (pid %d) since %s, doing %q", h.User, h.Host, h.PID, h.Started.Format(time.RFC3339), h.Procedure)
}

// A RunLock is what a run holds to exclude other runs: a local lock file, a lease in the cluster, and
// locks on hosts.
type RunLock struct {
	File               *os.File
	Lease              clientv3.LeaseID
	Hosts              HostLocks
	FormerHolder       Holder          // the file's previous holder, if it exited without releasing the lock
	Self               Holder          // its Claims are the hosts that the run has begun with
	ClusterLockPending bool            // the cluster could not grant the lease yet, as during an alarm
	Ctx                context.Context // ends when the lock is released; nil without a lease
	Checks             sync.WaitGroup  // of beginLockCheck
	Stop               context.CancelFunc
	Done               chan struct{}

	mu   sync.Mutex
	lost error
	// awakeAt is when the process was last seen to run.
	awakeAt      time.Time
	wasSuspended bool
}

// IsOnlyInCluster reports whether the run has the lock's key, and has locked no host. l may be nil.
func (l *RunLock) IsOnlyInCluster() bool {
	return l != nil && l.Lease != 0 && len(l.Hosts.Requested()) == 0
}

// ErrLockLost means that the run no longer holds its lock.
var ErrLockLost = errors.New("the lock was lost")

// CheckLock checks that the run still holds the lock's key, if it has taken that.
func (s *Observer) CheckLock(ctx context.Context) error {
	l := s.run.Lock.Load()
	if l == nil {
		return ErrLockLost
	}
	if l.Lease == 0 {
		return nil
	}
	if err := l.KnownLoss(); err != nil {
		return err
	}
	c, err := s.AnyVoter(ctx)
	if err != nil {
		return fmt.Errorf("check the lock: %w", err)
	}
	began := s.Now()
	r, err := wait.WithTimeout(ctx, s.Deadlines[plan.Calling], func(ctx context.Context) (*clientv3.GetResponse, error) {
		return c.KV().Get(ctx, view.LockKey)
	})
	if err != nil {
		return fmt.Errorf("check the lock: %w", err)
	}
	if len(r.Kvs) == 0 || clientv3.LeaseID(r.Kvs[0].Lease) != l.Lease {
		l.MarkLost(errors.New("its key has been deleted or replaced"))
	}
	l.markAwakeSince(began)
	return l.KnownLoss()
}

// Elapsed returns the time between two readings of the clock. The monotonic clock stands still while the admin
// host sleeps, and the wall clock can be set back, so it is the longer of their answers.
func Elapsed(from, to time.Time) time.Duration {
	return max(to.Sub(from), to.Round(0).Sub(from.Round(0)))
}

// WasSuspended reports whether the process has stood still for longer than the lease, since the key was last read.
// That shows as a gap between two calls, so the lease's renewal calls it too.
func (l *RunLock) WasSuspended(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.awakeAt.IsZero() && Elapsed(l.awakeAt, now) > plan.LockTTL {
		l.wasSuspended = true
	}
	l.awakeAt = now
	return l.wasSuspended
}

func (l *RunLock) markAwakeSince(t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.awakeAt = t
	l.wasSuspended = false
}

// MarkLost records why the lock in the cluster is gone.
func (l *RunLock) MarkLost(why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost = why
}

// KnownLoss returns ErrLockLost if the key was seen to be gone. It does not ask etcd.
func (l *RunLock) KnownLoss() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return lockLost(l.lost)
}

func lockLost(why error) error {
	if why == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrLockLost, why)
}

// beginLockCheck calls held in the background, so that the check shares its round trip with an
// observation. It returns a function that waits for the result, or nil if there is no key to check.
func (s *Observer) beginLockCheck() func() error {
	l, quorate := s.run.Lock.Load(), s.LastObservation().Linear
	if l == nil || l.Ctx == nil || !quorate {
		return nil
	}
	return inBackground(&l.Checks, func() error {
		ctx, stop := context.WithTimeout(l.Ctx, ProgressGap)
		defer stop()
		return s.CheckLock(ctx)
	})
}
