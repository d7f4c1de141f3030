package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// inodeOf returns the device and inode numbers, which identify a file on this machine.
func inodeOf(f *os.File) string {
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		return ""
	}
	return fmt.Sprintf("%d:%d", st.Dev, st.Ino)
}

// lockExclusively locks a file. It does not wait for another run, but it does for status, which takes
// a shared lock for a moment to see whether a run is in progress.
func lockExclusively(ctx context.Context, f *os.File) (err error) {
	const attempts, pause = 100, 10 * time.Millisecond
	fd := int(f.Fd())
	for range attempts {
		err = unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EWOULDBLOCK) || unix.Flock(fd, unix.LOCK_SH|unix.LOCK_NB) != nil {
			break
		}
		_ = unix.Flock(fd, unix.LOCK_UN)
		if err := wait.Sleep(ctx, pause); err != nil {
			return err
		}
	}
	return err
}

func acquireLockFile(ctx context.Context, s *observe.Observer, l *observe.RunLock, self *observe.Holder) error {
	if err := statedir.Make(s.State); err != nil {
		return fmt.Errorf("take the lock: %w", err)
	}
	path := s.StateDir().LockPath()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("take the lock: %w", err)
	}
	if err := lockExclusively(ctx, f); err != nil {
		defer f.Close()
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return fmt.Errorf("take the lock: %w", err)
		}
		var other observe.Holder
		if b, err := os.ReadFile(path); err == nil {
			_ = json.Unmarshal(b, &other) // the holder may not have written the file yet
		}
		return &Locked{By: other}
	}
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	self.File, self.Inode = path, inodeOf(f)
	if b, err := os.ReadFile(path); err == nil {
		_ = json.Unmarshal(b, &l.FormerHolder) // the file is empty if the lock was released
	}
	if err := writeHolder(f, *self); err != nil {
		f.Close()
		return err
	}
	l.File = f
	return nil
}

func writeHolder(f *os.File, self observe.Holder) error {
	b, err := json.Marshal(self)
	if err == nil {
		err = f.Truncate(0)
	}
	if err == nil {
		_, err = f.WriteAt(b, 0)
	}
	if err != nil {
		return fmt.Errorf("take the lock: %w", err)
	}
	return nil
}

// claimHost adds a host to a lock that is held. The lock file names it first, so that the next run
// releases it if this one is killed.
func claimHost(ctx context.Context, s *observe.Observer, l *observe.RunLock, v view.View, name string) error {
	l.Self.Claims = append(l.Self.Claims, name)
	if err := writeHolder(l.File, l.Self); err != nil {
		return err
	}
	return lockHosts(ctx, s, l, v, []string{name})
}

// unlockStaleHosts releases the host locks that a killed run left behind, except on hosts that are
// about to be locked again. A lock on an unreachable host ends at that host's next boot.
func unlockStaleHosts(ctx context.Context, s *observe.Observer, v view.View, former observe.Holder, except []string) {
	for _, name := range former.Claims {
		h, err := s.HostConn(v.Spec(name))
		if err != nil || slices.Contains(except, name) {
			continue
		}
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
		_ = h.Do(ctx, host.Release{Token: claimToken(former)})
		stop()
	}
}

// checkHostsUnlocked refuses a run that has only the key, if v shows that another run has locked a host. That run
// could not get the key when it began, and the cluster has recovered since.
func (lk locker) checkHostsUnlocked(pl plan.Plan, v view.View) error {
	l := lk.observer.Run().Lock.Load()
	if !l.IsOnlyInCluster() || finishesRepair(pl) {
		return nil
	}
	var locked []string
	var holder string
	for _, h := range v.Hosts {
		if c := claimIn(h.Facts); c.Token != "" && c.Token != claimToken(l.Self) {
			locked, holder = append(locked, h.Name), c.Owner
		}
	}
	if len(locked) == 0 {
		return nil
	}
	return lockRefusal(fmt.Errorf("%s: %w: %s", strings.Join(locked, ", "), host.ErrClaimed, holder))
}

// claimIn returns the lock of a host. Its token is empty if the host has none.
func claimIn(facts host.Facts) host.Claim {
	token, owner, _ := strings.Cut(string(facts.Files[host.LockPath].Content), "\n")
	return host.Claim{Token: token, Owner: strings.TrimSpace(owner)}
}

// finishesRepair reports whether a plan lifts a fence or a pause. Any admin host may do that, because PostgreSQL waits for it.
func finishesRepair(pl plan.Plan) bool {
	return slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool {
		return s.ID == plan.StepRecordPatroniStart || s.ID == plan.StepResumePatroni
	})
}

// unlockAfterForeignRepair releases the host locks of a repair that this run has finished for another admin host.
// They would refuse the next run. Only a run without a quorum takes them, and this one holds the cluster's lock.
func (lk locker) unlockAfterForeignRepair(ctx context.Context, pl plan.Plan, v view.View) {
	if !lk.observer.Run().Lock.Load().IsOnlyInCluster() || !finishesRepair(pl) {
		return
	}
	release := func(name string) error {
		ctx, stop := context.WithTimeout(ctx, lk.observer.Deadlines[plan.Looking])
		defer stop()
		facts, err := lk.observer.QueryHost(ctx, v, name, host.Question{Files: []string{host.LockPath}})
		token := claimIn(facts).Token
		if err != nil || token == "" {
			return err
		}
		return ApplyOnHost(ctx, lk.observer, name, host.Release{Token: token}, v)
	}
	_ = parallel.FirstError(guard.ReachableHostNames(v), release) // a refusal says how to remove a lock that stays
}

func lockHosts(ctx context.Context, s *observe.Observer, l *observe.RunLock, v view.View, hosts []string) error {
	claim := host.Claim{Owner: l.Self.String(), Token: claimToken(l.Self)}
	if l.FormerHolder.File != "" {
		claim.Supersedes = []string{claimToken(l.FormerHolder)} // the admin host may have rebooted since
	}
	take := func(name string) error {
		h, err := s.HostConn(v.Spec(name))
		if err == nil {
			ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Acting])
			defer stop()
			err = h.Do(ctx, claim)
		}
		if err != nil {
			return fmt.Errorf("take the lock of %s: %w", name, err)
		}
		return nil
	}
	// The first host decides between two runs. If both asked all hosts at once, both could lose.
	first := min(1, len(hosts))
	for _, names := range [][]string{hosts[:first], hosts[first:]} {
		l.LockedHosts = append(l.LockedHosts, names...) // even if an answer is lost
		if err := parallel.FirstError(names, take); err != nil {
			return err
		}
	}
	return nil
}
