package engine

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestLockScope(t *testing.T) {
	inCluster, onHosts := lockScope{inCluster: true}, lockScope{onHosts: true}
	later := lockScope{onHosts: true, clusterPending: true}
	row := Rows(t, func(v view.View) lockScope { return lockScopeOf(plan.Plan{}, v) })
	row("a healthy cluster", Voters(3), inCluster)
	row("a minority answers", Voters(3).Stop(B, C).Unconfirmed(), onHosts)
	row("no member answers", Voters(3).Stop(), onHosts)
	row("an alarm", Voters(3).NoSpace(), later)
	row("all answer during an election", Voters(3).Unconfirmed(), later)
	row = Rows(t, func(v view.View) lockScope { return lockScopeOf(plan.Plan{NoCluster: true}, v) })
	row("a cluster that is to be stopped", Voters(3), lockScope{inCluster: true, onHosts: true})
	row("the same with an alarm", Voters(3).NoSpace(), onHosts)
}

func TestTakeLock(t *testing.T) {
	const claimed, readsKey, probes = "", "check the lock", "write through"
	for _, c := range []struct {
		situation string
		view      view.View
		noCluster bool
		failsAt   string // the first request to a member fails
	}{
		{"without a quorum, the hosts are enough", Voters(3).Stop(B, C).Unconfirmed().View(), false, claimed},
		{"the same with an alarm", Voters(3).Stop(B, C).NoSpace().View(), false, claimed},
		{"with an alarm, the key is read", Voters(3).NoSpace().View(), false, readsKey},
		{"with an alarm and an election, nothing can be read", Voters(3).NoSpace().Unconfirmed().View(), false, claimed},
		{"during an election, the voters must still write", Voters(3).Unconfirmed().View(), false, probes},
		{"they need not if they are to be stopped", Voters(3).Unconfirmed().View(), true, claimed},
	} {
		t.Run(c.situation, func(t *testing.T) {
			r := newStubRun(t, c.view)
			r.observer.Run().Lock.Store(nil)
			defer releaseLock(t.Context(), r.observer)
			r.plan.NoCluster = c.noCluster
			err := r.locker().take(t.Context(), r.plan, c.view)
			if c.failsAt != claimed {
				require.ErrorContains(t, err, c.failsAt)
				return
			}
			require.NoError(t, err)
			require.Equal(t, []string{A, B, C}, r.observer.Run().Lock.Load().Hosts.Requested())
		})
	}
}

func TestPendingLockWaitsForAQuorum(t *testing.T) {
	triesKey := func(v view.View) bool {
		r := newStubRun(t, v)
		r.observer.Run().Lock.Load().ClusterLockPending = true
		return r.locker().complete(t.Context(), r.view) != nil
	}
	row := Rows(t, triesKey)
	row("the cluster serves", Voters(3), true)
	row("the alarm is still raised", Voters(3).NoSpace(), false)
	row("an election is going on", Voters(3).Unconfirmed(), false)
}

func TestWasRenewed(t *testing.T) {
	require.False(t, wasRenewed(0, 9), "the first reading")
	require.False(t, wasRenewed(9, 9))
	require.True(t, wasRenewed(8, 9))
}

func TestProbeKeyNeedsNoLease(t *testing.T) {
	s := (&observe.Site{}).Observer()
	require.Nil(t, leaseOptions(s), "no lock")
	s.Run().Lock.Store(&observe.RunLock{})
	require.Nil(t, leaseOptions(s), "a lock on the hosts")
	s.Run().Lock.Store(&observe.RunLock{Lease: 1})
	require.Len(t, leaseOptions(s), 1)
}

func TestLockFileOfAnotherRunIsNotWaitedFor(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	open := func() *os.File {
		f, err := os.Create(path)
		require.NoError(t, err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	require.NoError(t, lockExclusively(t.Context(), open()))
	require.ErrorIs(t, lockExclusively(canceled(), open()), syscall.EWOULDBLOCK, "a wait would end with the context's error")
}

func TestStaleLocksAreReleasedWhereThatIsPossible(t *testing.T) {
	r := newStubRun(t, Voters(3).View())
	unlockStaleHosts(t.Context(), r.observer, r.view, observe.Holder{Claims: []string{Stranger, B, C}}, []string{B})
	require.Empty(t, r.hosts[B].done, "it is about to be locked again")
	require.Len(t, r.hosts[C].done, 1)
}

func TestDryRunReadsTheLock(t *testing.T) {
	readsLock := func(v view.View, readOnly bool) bool {
		return (&run{view: v, plan: plan.Plan{ReadOnly: readOnly}}).locksCluster()
	}
	require.True(t, readsLock(Voters(3).View(), false))
	require.False(t, readsLock(Voters(3).View(), true), "a snapshot takes no lock")
	require.False(t, readsLock(Voters(3).Unconfirmed().View(), false), "there is no quorum")

	r := newStubRun(t, Voters(3).View())
	_, err := r.Preflight(t.Context(), stubProcedure{planOf(stepOf(onC(host.MakeDir{})))})
	require.NoError(t, err, "no member answers")
}
