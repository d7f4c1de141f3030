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
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/host"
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

// unlockStaleHosts releases the host locks that a killed run left behind, except on hosts that are
// about to be locked again. A lock on an unreachable host ends at that host's next boot.
func unlockStaleHosts(ctx context.Context, s *observe.Observer, v view.View, former observe.Holder, except []string) {
	_ = parallel.Each(former.Claims, func(name string) error { // a refusal says how to remove a lock that stays
		h, err := s.HostConn(v.Spec(name))
		if err != nil || slices.Contains(except, name) {
			return err
		}
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
		defer stop()
		return h.Do(ctx, host.Release{Token: claimToken(former)})
	})
}

// settleOtherLocks deals with the locks of other runs that v shows on hosts.
//
// One on a member's host refuses a run that has only the key: the other run could not get the key when it began,
// and the cluster has recovered since. A run that finishes a repair replaces it instead. A lock on any other host
// decides nothing, and only fences its run. It is replaced by a run that has the members' hosts.
func (lk locker) settleOtherLocks(ctx context.Context, pl plan.Plan, v view.View) error {
	l := lk.observer.Run().Lock.Load()
	mayReplaceAny := l.Lease != 0 && finishesRepair(pl)
	var inTheWay, replaced, tokens []string
	var holder string
	for _, h := range v.Hosts {
		c := claimIn(h.Facts)
		decides := isLockedByEveryRun(v, h.Name) || slices.Contains(pl.Subjects, h.Name)
		switch {
		case c.Token == "", c.Token == claimToken(l.Self):
		case decides && !mayReplaceAny:
			inTheWay = append(inTheWay, h.Name)
			holder = c.Owner
		case mayReplaceAny, !l.IsOnlyInCluster():
			replaced = append(replaced, h.Name)
			tokens = append(tokens, c.Token)
		}
	}
	if len(inTheWay) > 0 {
		return lockRefusal(fmt.Errorf("%s: %w: %s", strings.Join(inTheWay, ", "), host.ErrClaimed, holder))
	}
	if len(replaced) == 0 {
		return nil
	}
	if err := lk.checkHeld(ctx, pl, v, nil); err != nil { // those tokens may belong to this run's successor
		return err
	}
	return lockRefusal(lockHosts(ctx, lk.observer, l, v, replaced, tokens...))
}

// claimIn returns the lock of a host. Its token is empty if the host has none.
func claimIn(facts host.Facts) host.Claim { return host.ParseClaim(facts.Files[host.LockPath].Content) }

// finishesRepair reports whether a plan lifts a fence or a pause. Any admin host may do that, because PostgreSQL waits for it.
func finishesRepair(pl plan.Plan) bool {
	return slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool {
		return s.ID == plan.StepRecordPatroniStart || s.ID == plan.StepResumePatroni
	})
}

// lockHosts locks some hosts, also if they have one of the tokens to replace. The lock file names them first, so
// that the next run releases them if this one is killed.
func lockHosts(ctx context.Context, s *observe.Observer, l *observe.RunLock, v view.View, hosts []string, replace ...string) error {
	claim := host.Claim{Owner: l.Self.String(), Token: claimToken(l.Self), Supersedes: replace}
	if l.FormerHolder.File != "" {
		claim.Supersedes = append(claim.Supersedes, claimToken(l.FormerHolder)) // the admin host may have rebooted since
	}
	record := func(requested []string) error {
		self := l.Self
		self.Claims = textfmt.AppendNew(slices.Clone(self.Claims), requested...)
		if len(self.Claims) == len(l.Self.Claims) {
			return nil
		}
		return writeHolder(l.File, self)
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
		l.Hosts.Add(name)
		return nil
	}
	// The first host decides between two runs. If both asked all hosts at once, both could lose.
	first := min(1, len(hosts))
	for _, names := range [][]string{hosts[:first], hosts[first:]} {
		if err := l.Hosts.Request(names, record); err != nil {
			return err
		}
		if err := parallel.FirstError(names, take); err != nil {
			return err
		}
	}
	return nil
}
