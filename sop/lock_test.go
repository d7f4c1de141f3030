package sop

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

// hold starts a run and pauses it at its first change, like a suspended process. kill kills
// the run. wait resumes it and returns its error.
func (g *ground) hold(op *operator, p Procedure) (kill func(), wait func() error) {
	g.t.Helper()
	reached, goOn, ended := make(chan struct{}), make(chan bool), make(chan error, 1)
	op.Runner.Point = func(pt Point) {
		if pt.N == 1 {
			close(reached)
			if die := <-goOn; die {
				op.dead.Store(true)
				op.Site.abandon()
				panic(killedAt{pt})
			}
		}
	}
	go func() {
		defer func() {
			if r := recover(); r != nil {
				ended <- errKilled
			}
		}()
		_, err := op.do(p)
		ended <- err
	}()
	<-reached
	return func() { goOn <- true; <-ended }, func() error { goOn <- false; return <-ended }
}

// other returns a run on a second admin host that has a copy of the first one's files.
func (g *ground) other() *operator {
	g.t.Helper()
	dir := filepath.Join(scratch(g.t), "other")
	require.NoError(g.t, os.CopyFS(dir, os.DirFS(g.dir)))
	require.NoError(g.t, os.RemoveAll(filepath.Join(dir, ".etcdrill/operator.etcd")))
	return g.operatorAt(dir, "admin2")
}

// A second run is refused with the user, the host and the start time of the first.
func TestSecondOperatorIsRefused(t *testing.T) {
	testenv.Slow(t)
	for name, second := range map[string]func(g *ground) *operator{
		"same host":  (*ground).operator,
		"other host": (*ground).other,
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				first := g.operator()
				_, finish := g.hold(first, AddMember{Host: hosts[3]})
				op := second(g)
				var waited time.Duration
				began := time.Now()
				_, err := op.do(AddMember{Host: hosts[4]})
				waited = time.Since(began)
				var r *Refusal
				require.ErrorAs(g.t, err, &r, op.story())
				require.Equal(g.t, "lock", r.Safeguard)
				require.False(g.t, r.Changed)
				for _, word := range []string{"vonng", "admin", "since 2000-01-01T00:00:", "addMember " + hosts[3]} {
					require.Contains(g.t, r.Found, word)
				}
				require.Less(g.t, waited, 20*time.Second)
				require.NoError(g.t, finish())
				require.Equal(g.t, votersText(1, 2, 3, 4), g.roles())
				if name == "same host" { // the other host's inventory is now out of date
					g.must(AddMember{Host: hosts[4]})
				}
			})
		})
	}
}

// The lock of a run that was killed on this admin host is taken over immediately. A run on
// another admin host waits until the lock expires.
func TestTakeover(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		kill, _ := g.hold(g.operator(), AddMember{Host: hosts[3]})
		kill()
		require.Len(g.t, g.etcd().keys, 1, "the lock of the dead")
		op := g.operator()
		_, err := op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err)
		require.NotContains(g.t, op.story(), "the lock of", "it did not wait")
		require.Empty(g.t, g.etcd().keys)
		require.Empty(g.t, g.etcd().leases)
	})
	bubble(t, 3, func(g *ground) {
		g.up()
		kill, _ := g.hold(g.operator(), AddMember{Host: hosts[3]})
		kill()
		op := g.other()
		began := time.Now()
		op.Runner.Point = func(p Point) {
			if p.N == 1 {
				g.w.mu.Lock()
				defer g.w.mu.Unlock()
				for _, le := range g.w.clusters[g.onlyID()].leases {
					require.Greater(g.t, time.Until(le.due), LockTTL/2, "its own lease was kept while it waited")
				}
			}
		}
		_, err := op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err, op.story())
		require.Contains(g.t, op.story(), "which expires in")
		require.Greater(g.t, time.Since(began), LockTTL-2*time.Second)
	})
}

// After the admin host has rebooted, a run takes over the earlier run's lock using the lock
// file.
func TestTakeoverAfterBoot(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		kill, _ := g.hold(g.operator(), g.create())
		kill()
		require.NotEmpty(g.t, g.w.machines[hosts[0]].claim.Token)
		other := g.other()
		_, err := other.do(g.create())
		require.ErrorIs(g.t, err, ErrRefused, "another admin host cannot know")
		require.ErrorContains(g.t, err, "vonng@admin")
		op := g.operator()
		op.Site.Self.BootID = "another boot"
		_, err = op.do(g.create())
		require.NoError(g.t, err, op.story())
		for _, h := range hosts[:3] {
			require.Empty(g.t, g.w.machines[h].claim.Token)
		}
	})
}

// A run that loses its lock stops before its next change.
func TestLockLost(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		op := g.operator()
		n := 0
		op.Runner.Point = func(p Point) {
			if p.Title == "add to the inventory" && p.State == Answered {
				g.w.mu.Lock()
				for id := range g.w.clusters[g.onlyID()].leases {
					g.w.clusters[g.onlyID()].revoke(id)
				}
				g.w.mu.Unlock()
				n = len(g.w.sent)
			}
		}
		_, err := op.do(AddMember{Host: hosts[3]})
		require.ErrorIs(g.t, err, ErrLockLost)
		require.Len(g.t, g.w.sent, n, "nothing was changed without it")
	})
}

// etcdctl make-mirror copies the lock's key without its lease, so it never expires.
func TestLockWithoutALease(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		c := g.etcd()
		g.w.mu.Lock()
		err := c.put(&pb.PutRequest{Key: []byte(LockKey), Value: []byte(`{"user":"dba"}`)})
		g.w.mu.Unlock()
		require.NoError(g.t, err)
		r := g.refused(g.operator(), AddMember{Host: hosts[3]}, "lock")
		require.False(g.t, r.Changed)
		require.Contains(g.t, r.Hint, "etcdctl del "+LockKey)
	})
}

// A single is a procedure with one step.
type single Step

func (p single) String() string { return p.Title }

func (p single) Plan(v View) (Plan, error) {
	return Plan{Stages: []Stage{{p.Title, []Step{Step(p)}}}}.ifOpen(v), nil
}

// The wait just before a membership change can outlast the lock, so the lock is checked after
// the wait.
func TestLockLostWhileWaiting(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		op := g.operator()
		asked, waited := 0, false
		slow := Safeguard{Name: "slow", Passing: Electing, Holds: func(View) error {
			if asked++; asked != 3 { // calls: before the first change, before the step, before its change
				return nil
			}
			waited = true
			g.w.mu.Lock()
			defer g.w.mu.Unlock()
			for id := range g.w.clusters[g.onlyID()].leases {
				g.w.clusters[g.onlyID()].revoke(id)
			}
			return errors.New("not yet")
		}}
		_, err := op.do(single{Title: "add as learner", Act: AddLearner{hosts[3]}, Until: isListed(hosts[3]), Needs: []Safeguard{slow}})
		require.True(g.t, waited)
		require.ErrorIs(g.t, err, ErrLockLost, op.story())
		require.Equal(g.t, votersText(1, 2, 3), g.roles())
	})
}

// The lock cannot be acquired while an alarm is active. A run that started during an alarm
// acquires the lock as soon as the alarm is cleared, so that it excludes the next run.
func TestLockAfterAnAlarm(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.lead(hosts[0])
		g.corrupt(hosts[1])
		g.alarm(hosts[1])
		time.Sleep(time.Second)
		op := g.operator()
		met := false
		op.Runner.Point = func(p Point) {
			if p.Title == "add as learner" && p.State == Began {
				met = true
				second := g.other()
				_, err := second.do(MoveLeadership{From: hosts[0]})
				var r *Refusal
				require.ErrorAs(g.t, err, &r, second.story())
				require.Equal(g.t, "lock", r.Safeguard)
			}
		}
		_, err := op.do(replace(2, 4))
		require.NoError(g.t, err, op.story())
		require.True(g.t, met)
		require.Empty(g.t, g.etcd().keys)
	})
}

func (g *ground) onlyID() uint64 {
	for id, c := range g.w.clusters {
		if len(c.procs) > 0 {
			return id
		}
	}
	return 0
}

// The lock is renewed for as long as the run takes.
func TestLockIsKept(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.transfer = 100 * time.Second
		done := make(chan error)
		op := g.operator()
		go func() {
			_, err := op.do(AddMember{Host: hosts[3]})
			done <- err
		}()
		time.Sleep(50 * time.Second)
		g.w.mu.Lock()
		c := g.w.clusters[g.onlyID()]
		require.Len(g.t, c.keys, 1)
		require.Contains(g.t, c.keys, LockKey)
		require.Contains(g.t, string(c.keys[LockKey].Value), "addMember")
		g.w.mu.Unlock()
		require.NoError(g.t, <-done)
		require.NotContains(g.t, op.story(), "lost")
		require.Empty(g.t, g.etcd().keys)
	})
}

// The write probe detects, before any change, a voter that responds but cannot write.
func TestProbe(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		before := g.dump()
		g.w.peril = func(where, what string) fault {
			return fault{drop: what == "put" && strings.Contains(where, hosts[1]) && hostPart(where) != g.leaderLocked()}
		}
		g.lead(hosts[0])
		time.Sleep(time.Second)
		op := g.operator()
		_, err := op.do(AddMember{Host: hosts[3]})
		var r *Refusal
		require.ErrorAs(g.t, err, &r, op.story())
		require.Equal(g.t, "probe-write", r.Safeguard)
		require.Contains(g.t, r.Found, hosts[1])
		g.w.peril = nil
		require.Equal(g.t, before, g.dump())
	})
}

// A write that a voter forwards to a leader that has just failed is lost. The probe retries
// the write, and the run continues.
func TestProbeWaits(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.lead(hosts[0])
		time.Sleep(time.Second)
		began := time.Now()
		g.w.peril = func(where, what string) fault {
			return fault{drop: what == "put" && strings.Contains(where, hosts[1]) && time.Since(began) < 7*time.Second}
		}
		op := g.operator()
		_, err := op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err, op.story())
		require.Contains(g.t, op.story(), "retrying the write")
	})
}

// leaderLocked is like leader, but the caller must hold g.w.mu.
func (g *ground) leaderLocked() string {
	c := g.w.clusters[g.onlyID()]
	if e := c.members[c.leader]; e != nil {
		return hostPart(e.peerURL)
	}
	return ""
}

// Neither a dry run nor a refused run takes the lock.
func TestRefusalTakesNoLock(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.refusal(g.operator(), AddMember{Host: hosts[0]}, "no-member-yet")
		_, _, err := g.operator().Runner.Explain(context.Background(), AddMember{Host: hosts[3]})
		require.NoError(g.t, err)
		require.Empty(g.t, g.etcd().keys)
	})
}

// If the response to a claim is lost, the host is still released.
func TestClaimUnheard(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.w.peril = func(where, what string) fault {
			return fault{lost: where == hosts[1] && what == host.Claim{}.String()}
		}
		_, err := g.operator().do(g.create())
		require.ErrorIs(g.t, err, host.ErrUnknown)
		for _, h := range hosts[:3] {
			require.Empty(g.t, g.w.machines[h].claim.Token, h)
		}
	})
}

// After Ctrl-C, the run waits for the change in flight and only briefly for the lock to be
// released. One unresponsive host does not prevent the release of the other hosts.
func TestReleaseInAHurry(t *testing.T) {
	for name, c := range map[string]struct {
		p    func(g *ground) Procedure
		what string
	}{
		"cluster": {func(*ground) Procedure { return AddMember{Host: hosts[3]} }, "add"},
		"hosts":   {func(g *ground) Procedure { return g.create() }, "write /etc/etcd/etcd.conf"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				if name == "cluster" {
					g.up()
				}
				ctx, stop := context.WithCancel(context.Background())
				defer stop()
				var stopped time.Time
				g.w.peril = func(where, what string) fault {
					if what == c.what && stopped.IsZero() && where != hosts[1] && where != hosts[2] {
						stopped = time.Now()
						stop()
					}
					return fault{drop: !stopped.IsZero() && (name == "cluster" || where == hosts[0])}
				}
				_, err := g.operator().doCtx(ctx, c.p(g))
				require.ErrorIs(g.t, err, ErrUndecided)
				require.LessOrEqual(g.t, time.Since(stopped), StandardDeadlines()[Acting]+hurried)
				for _, h := range hosts[1:3] {
					require.Empty(g.t, g.w.machines[h].claim.Token, h)
				}
			})
		})
	}
}
