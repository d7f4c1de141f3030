package engine_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A second run is refused with the user, the host and the start time of the first.
func TestSecondOperatorIsRefused(t *testing.T) {
	testenv.Slow(t)
	for name, second := range map[string]func(g *fake.Rig) *fake.Operator{
		"same host":  (*fake.Rig).Operator,
		"other host": (*fake.Rig).Other,
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				first := g.Operator()
				_, finish := g.Hold(first, membership.AddMember{Host: fake.Hosts[3]})
				op := second(g)
				var waited time.Duration
				began := time.Now()
				_, err := op.Do(membership.AddMember{Host: fake.Hosts[4]})
				waited = time.Since(began)
				var r *plan.Refusal
				require.ErrorAs(g.T, err, &r, op.Transcript())
				require.Equal(g.T, "lock", r.Safeguard)
				require.False(g.T, r.Changed)
				for _, word := range []string{"vonng", "admin", "since 2000-01-01T00:00:", "addMember " + fake.Hosts[3]} {
					require.Contains(g.T, r.Found, word)
				}
				require.Less(g.T, waited, 20*time.Second)
				require.NoError(g.T, finish())
				require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
				if name == "same host" { // the other host's inventory is now out of date
					g.Must(membership.AddMember{Host: fake.Hosts[4]})
				}
			})
		})
	}
}

// The lock of a run that was killed on this admin host is taken over immediately. A run on
// another admin host waits until the lock expires.
func TestTakeover(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		kill, _ := g.Hold(g.Operator(), membership.AddMember{Host: fake.Hosts[3]})
		kill()
		require.Len(g.T, g.Etcd().Keys, 2, "the killed run's lock and its probe write")
		for key, kv := range g.Etcd().Keys {
			require.NotZero(g.T, kv.Lease, key)
		}
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		require.NotContains(g.T, op.Transcript(), "the lock of", "it did not wait")
		require.Empty(g.T, g.Etcd().Keys)
		require.Empty(g.T, g.Etcd().Leases)
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		kill, _ := g.Hold(g.Operator(), membership.AddMember{Host: fake.Hosts[3]})
		kill()
		op := g.Other()
		began := time.Now()
		op.Runner.Point = func(p engine.Point) {
			if p.N == 1 {
				g.World.Mu.Lock()
				defer g.World.Mu.Unlock()
				for _, le := range g.World.Clusters[g.OnlyID()].Leases {
					require.Greater(g.T, time.Until(le.Due), plan.LockTTL/2, "its own lease was kept while it waited")
				}
			}
		}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Contains(g.T, op.Transcript(), "which expires in")
		require.Greater(g.T, time.Since(began), plan.LockTTL-2*time.Second)
	})
}

// After the admin host has rebooted, a run takes over the earlier run's lock using the lock
// file.
func TestTakeoverAfterBoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		kill, _ := g.Hold(g.Operator(), g.Create())
		kill()
		require.NotEmpty(g.T, g.World.Machines[fake.Hosts[0]].Claim.Token)
		other := g.Other()
		_, err := other.Do(g.Create())
		require.ErrorIs(g.T, err, plan.ErrRefused, "another admin host cannot know")
		require.ErrorContains(g.T, err, "vonng@admin")
		op := g.Operator()
		op.Site.Self.BootID = "another boot"
		_, err = op.Do(g.Create())
		require.NoError(g.T, err, op.Transcript())
		for _, h := range fake.Hosts[:3] {
			require.Empty(g.T, g.World.Machines[h].Claim.Token)
		}
	})
}

// A run that loses its lock stops before its next change.
func TestLockLost(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		n := 0
		op.Runner.Point = func(p engine.Point) {
			if p.Title == "add to the inventory" && p.State == journal.Answered {
				g.World.Mu.Lock()
				for id := range g.World.Clusters[g.OnlyID()].Leases {
					g.World.Clusters[g.OnlyID()].Revoke(id)
				}
				g.World.Mu.Unlock()
				n = len(g.World.Sent)
			}
		}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.ErrorIs(g.T, err, observe.ErrLockLost)
		require.Len(g.T, g.World.Sent, n, "nothing was changed without it")
	})
}

// etcdctl make-mirror copies the lock's key without its lease, so it never expires.
func TestLockWithoutALease(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := g.Etcd()
		g.World.Mu.Lock()
		err := c.Put(&pb.PutRequest{Key: []byte(view.LockKey), Value: []byte(`{"user":"dba"}`)})
		g.World.Mu.Unlock()
		require.NoError(g.T, err)
		r := g.Refused(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "lock")
		require.False(g.T, r.Changed)
		require.Contains(g.T, r.Hint.String(), "etcdctl del "+view.LockKey)
	})
}

// A single is a procedure with one step.
type single plan.Step

func (p single) String() string { return p.Title }

func (p single) Plan(v view.View) (plan.Plan, error) {
	return step.UnlessDone(plan.Plan{Stages: []plan.Stage{{Title: p.Title, Steps: []plan.Step{plan.Step(p)}}}}, v), nil
}

// The wait just before a membership change can outlast the lock, so the lock is checked after
// the wait.
func TestLockLostWhileWaiting(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		asked, waited := 0, false
		slow := plan.Safeguard{Name: "slow", WaitsUpTo: plan.Electing, Holds: func(view.View) error {
			if asked++; asked != 3 { // calls: before the first change, before the step, before its change
				return nil
			}
			waited = true
			g.World.Mu.Lock()
			defer g.World.Mu.Unlock()
			for id := range g.World.Clusters[g.OnlyID()].Leases {
				g.World.Clusters[g.OnlyID()].Revoke(id)
			}
			return errors.New("not yet")
		}}
		_, err := op.Do(single{Title: "add as learner", Act: plan.AddLearner{Host: fake.Hosts[3]}, Until: guard.MemberListed(fake.Hosts[3]), Needs: []plan.Safeguard{slow}})
		require.True(g.T, waited)
		require.ErrorIs(g.T, err, observe.ErrLockLost, op.Transcript())
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
	})
}

// The lock cannot be acquired while an alarm is active. A run that started during an alarm
// acquires the lock as soon as the alarm is cleared, so that it excludes the next run.
func TestLockAfterAnAlarm(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		g.Corrupt(fake.Hosts[1])
		g.Alarm(fake.Hosts[1])
		time.Sleep(time.Second)
		op := g.Operator()
		met := false
		op.Runner.Point = func(p engine.Point) {
			if p.Title == "add as learner" && p.State == journal.Began {
				met = true
				second := g.Other()
				_, err := second.Do(maintenance.MoveLeadership{From: fake.Hosts[0]})
				var r *plan.Refusal
				require.ErrorAs(g.T, err, &r, second.Transcript())
				require.Equal(g.T, "lock", r.Safeguard)
			}
		}
		_, err := op.Do(fake.Replace(2, 4))
		require.NoError(g.T, err, op.Transcript())
		require.True(g.T, met)
		require.Empty(g.T, g.Etcd().Keys)
	})
}

// A cluster can confirm reads and commit no write. A procedure that stops it locks the hosts instead, unless
// another run holds the key. Any other procedure is refused, or takes the key once writes succeed again.
func TestLockInAClusterThatCommitsNothing(t *testing.T) {
	testenv.Slow(t)
	commitNothing := func(g *fake.Rig, until time.Time) {
		g.World.Mu.Lock()
		defer g.World.Mu.Unlock()
		g.World.Hazards = func(_, what string) fake.Fault {
			return fake.Fault{Drop: slices.Contains([]string{"grant", "put", "revoke"}, what) && time.Now().Before(until)}
		}
	}
	addMember := membership.AddMember{Host: fake.Hosts[3]}
	t.Run("a stop of all members", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			commitNothing(g, time.Now().Add(time.Hour))
			_, finish := g.Hold(g.Operator(), lifecycle.StopCluster{})
			g.Refused(g.Other(), lifecycle.StopCluster{}, "lock")
			require.NoError(g.T, finish())
			for _, h := range fake.Hosts[:3] {
				require.Empty(g.T, g.World.Machines[h].Claim.Token, h)
			}
		})
	})
	t.Run("another run holds the key", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			kill, _ := g.Hold(g.Operator(), addMember)
			defer kill()
			commitNothing(g, time.Now().Add(time.Hour))
			r := g.Refused(g.Other(), lifecycle.StopCluster{}, "lock")
			require.Contains(g.T, r.Found, addMember.String())
			require.Contains(g.T, r.Hint.String(), "cannot expire")
		})
	})
	t.Run("a change of members", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			commitNothing(g, time.Now().Add(time.Hour))
			require.False(g.T, g.Refused(g.Operator(), addMember, "probe-write").Changed)
		})
	})
	t.Run("a stop of all members, and writes succeed again", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			commitNothing(g, time.Now().Add(time.Hour))
			_, finish := g.Hold(g.Operator(), lifecycle.StopCluster{})
			commitNothing(g, time.Now())
			r := g.Refused(g.Other(), addMember, "lock")
			require.False(g.T, r.Changed)
			require.Contains(g.T, r.Found, lifecycle.StopCluster{}.String())
			require.NoError(g.T, finish())
		})
	})
	t.Run("writes succeed again", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			commitNothing(g, time.Now().Add(45*time.Second))
			_, finish := g.Hold(g.Operator(), addMember)
			g.Refused(g.Other(), membership.AddMember{Host: fake.Hosts[4]}, "lock")
			require.NoError(g.T, finish())
			require.Empty(g.T, g.Etcd().Keys)
		})
	})
}

// One lost request does not move the lock to the hosts, where a run that gets the key would not see it.
func TestLockKeyIsTakenAfterALostRequest(t *testing.T) {
	for _, call := range []string{"grant", "put"} {
		t.Run(call, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				var wasLost atomic.Bool
				g.World.Hazards = func(_, what string) fake.Fault {
					return fake.Fault{Drop: what == call && !wasLost.Swap(true)}
				}
				_, finish := g.Hold(g.Operator(), lifecycle.StopCluster{})
				require.True(g.T, wasLost.Load())
				g.Refused(g.Other(), membership.AddMember{Host: fake.Hosts[3]}, "lock")
				require.NoError(g.T, finish())
			})
		})
	}
}

// A run that began without a quorum has locked only the hosts. It still excludes others when the quorum is back.
func TestHostLocksExcludeARunThatGetsTheKey(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		repair, addMember := maintenance.StartMember{Hosts: fake.Hosts[1:3]}, membership.AddMember{Host: fake.Hosts[3]}
		g.StopEtcd(repair.Hosts...)
		_, finish := g.Hold(g.Operator(), repair)
		for _, name := range repair.Hosts {
			g.OnHost(name, host.Systemctl{Verb: host.Start, Unit: config.UnitName})
		}
		g.Settle()
		require.Contains(g.T, g.Refused(g.Other(), addMember, "lock").Found, repair.String())
		require.NoError(g.T, finish())
		g.MustAs(g.Other(), addMember)
	})
}

// The lock is renewed for as long as the run takes.
func TestLockIsKept(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Transfer = 100 * time.Second
		done := make(chan error)
		op := g.Operator()
		go func() {
			_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
			done <- err
		}()
		time.Sleep(50 * time.Second)
		g.World.Mu.Lock()
		c := g.World.Clusters[g.OnlyID()]
		require.Len(g.T, c.Keys, 1)
		require.Contains(g.T, c.Keys, view.LockKey)
		require.Contains(g.T, string(c.Keys[view.LockKey].Value), "addMember")
		g.World.Mu.Unlock()
		require.NoError(g.T, <-done)
		require.NotContains(g.T, op.Transcript(), "lost")
		require.Empty(g.T, g.Etcd().Keys)
	})
}

// The write probe detects, before any change, a voter that responds but cannot write.
func TestProbe(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		before := g.Dump()
		g.World.Hazards = func(where, what string) fake.Fault {
			return fake.Fault{Drop: what == "put" && strings.Contains(where, fake.Hosts[1]) && view.HostOfURL(where) != leaderLocked(g)}
		}
		g.Lead(fake.Hosts[0])
		time.Sleep(time.Second)
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r, op.Transcript())
		require.Equal(g.T, "probe-write", r.Safeguard)
		require.Contains(g.T, r.Found, fake.Hosts[1])
		g.World.Hazards = nil
		require.Equal(g.T, before, g.Dump())
	})
}

// A write that a voter forwards to a leader that has just failed is lost. The probe retries
// the write, and the run continues.
func TestProbeWaits(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		time.Sleep(time.Second)
		began := time.Now()
		g.World.Hazards = func(where, what string) fake.Fault {
			return fake.Fault{Drop: what == "put" && strings.Contains(where, fake.Hosts[1]) && time.Since(began) < 7*time.Second}
		}
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Contains(g.T, op.Transcript(), "retrying the write")
	})
}

// leaderLocked is like leader, but the caller must hold g.w.mu.
func leaderLocked(g *fake.Rig) string {
	c := g.World.Clusters[g.OnlyID()]
	if e := c.Members[c.Leader]; e != nil {
		return view.HostOfURL(e.PeerURL)
	}
	return ""
}

// Neither a dry run nor a refused run takes the lock.
func TestRefusalTakesNoLock(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[0]}, "no-member-yet")
		_, _, err := g.Operator().Runner.Explain(context.Background(), membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		require.Empty(g.T, g.Etcd().Keys)
	})
}

// If the response to a claim is lost, the host is still released.
func TestClaimWithoutAnAnswer(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.World.Hazards = func(where, what string) fake.Fault {
			return fake.Fault{Lost: where == fake.Hosts[1] && what == host.Claim{}.String()}
		}
		_, err := g.Operator().Do(g.Create())
		require.ErrorIs(g.T, err, host.ErrUnknown)
		for _, h := range fake.Hosts[:3] {
			require.Empty(g.T, g.World.Machines[h].Claim.Token, h)
		}
	})
}

// After Ctrl-C, the run waits for the change in flight and only briefly for the lock to be
// released. One unresponsive host does not prevent the release of the other hosts.
func TestReleaseInAHurry(t *testing.T) {
	for name, c := range map[string]struct {
		p    func(g *fake.Rig) plan.Procedure
		what string
	}{
		"cluster": {func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }, "add"},
		"hosts":   {func(g *fake.Rig) plan.Procedure { return g.Create() }, "write /etc/etcd/etcd.conf"},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				if name == "cluster" {
					g.UpWith()
				}
				ctx, stop := context.WithCancel(context.Background())
				defer stop()
				var stopped time.Time
				g.World.Hazards = func(where, what string) fake.Fault {
					if what == c.what && stopped.IsZero() && where != fake.Hosts[1] && where != fake.Hosts[2] {
						stopped = time.Now()
						stop()
					}
					return fake.Fault{Drop: !stopped.IsZero() && (name == "cluster" || where == fake.Hosts[0])}
				}
				_, err := g.Operator().DoCtx(ctx, c.p(g))
				require.ErrorIs(g.T, err, engine.ErrUndecided)
				require.LessOrEqual(g.T, time.Since(stopped), plan.StandardDeadlines()[plan.Acting]+engine.ReleaseTimeout)
				for _, h := range fake.Hosts[1:3] {
					require.Empty(g.T, g.World.Machines[h].Claim.Token, h)
				}
			})
		})
	}
}
