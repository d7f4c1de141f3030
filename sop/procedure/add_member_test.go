package procedure_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestGrowOneByOne(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		for n := 2; n <= 5; n++ {
			op := g.Operator()
			_, err := op.Do(membership.AddMember{Host: fake.Hosts[n-1]})
			require.NoError(g.T, err, op.Transcript())
			seqs := []int{1, 2, 3, 4, 5}[:n]
			require.Equal(g.T, fake.VotersText(seqs...), g.Roles())
			g.ReferencesName(seqs...)
			require.Equal(g.T, n == 2, strings.Contains(op.Transcript(), "tolerates no failure"), "only from one to two: %s", op.Transcript())
			g.NothingToDo(membership.AddMember{Host: fake.Hosts[n-1]})
			_, dropIn := g.World.Machines[fake.Hosts[n-1]].Files[config.JoinDropInPath]
			require.False(g.T, dropIn, "the drop-in is for the time of the join")
		}
		require.Equal(g.T, fake.InventoryText(5, "", ""), withComments(g.Read(), 5))
	})
}

// An addMember can be rolled back at each of its stages, even if the new member is dead.
func TestGiveUpAnAdd(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, at := range []string{"add to the inventory", "write etcd.conf", "start etcd", "promote to voter"} {
		for _, dead := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, dead %v", at, dead), func(t *testing.T) {
				fake.InFakeTime(t, 3, func(g *fake.Rig) {
					g.UpWith()
					before := g.Read()
					op := g.Operator()
					op.Runner.Point = func(p engine.Point) {
						if p.Title == at && p.State == journal.Began {
							op.Dead.Store(true)
							fake.Abandon(op)
							panic(fake.KilledAt{Point: p})
						}
					}
					require.Panics(g.T, func() { _, _ = op.Do(membership.AddMember{Host: fake.Hosts[3]}) })
					time.Sleep(time.Second)
					require.Contains(g.T, g.Roles(), fake.Hosts[3])
					if dead {
						g.World.Machines[fake.Hosts[3]].PowerOff()
					}
					p := membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()}
					g.Must(p)
					require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
					g.ReferencesName(1, 2, 3)
					require.Equal(g.T, before, g.Read())
					g.NothingToDo(p)
				})
			})
		}
	}
}

// A new member that raised NOSPACE itself can be removed, although the cluster accepts no
// leases or puts under that alarm.
func TestGiveUpUnderTheNewcomersAlarm(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		op.Runner.Point = func(p engine.Point) {
			if p.Title == "promote to voter" {
				op.Dead.Store(true)
				fake.Abandon(op)
				panic(fake.KilledAt{Point: p})
			}
		}
		require.Panics(g.T, func() { _, _ = op.Do(membership.AddMember{Host: fake.Hosts[3]}) })
		time.Sleep(15 * time.Second)
		c := g.Etcd()
		for id, e := range c.Members {
			if e.Learner {
				c.Alarms[id] = "NOSPACE"
			}
		}
		g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "no-alarm")
		g.Must(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
		for _, h := range fake.Hosts[:4] {
			require.Empty(g.T, g.World.Machines[h].Claim.Token)
		}
	})
}

// A removed host can be added again without cleanup. Its old data stays set aside.
func TestAddAgain(t *testing.T) {
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		g.Must(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Contains(g.T, g.Roles(), fake.Hosts[3])
		require.Equal(g.T, "enabled", g.World.Machines[fake.Hosts[3]].Unit().Enabled)
	})
}

// etcd would promote a learner that died after catching up. etcdrill refuses to.
func TestDeadLearnerIsNotPromoted(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		answers, m := 0, g.World.Machines[fake.Hosts[3]]
		g.World.Hazards = func(where, what string) fake.Fault {
			if what == "status" && view.HostOfURL(where) == m.Name {
				if answers++; answers == 3 {
					m.Proc.End(false)
					m.Failed = true
				}
			}
			return fake.Fault{}
		}
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r, op.Transcript())
		require.Equal(g.T, "learner-alive", r.Safeguard)
		require.True(g.T, r.Changed)
		require.Contains(g.T, g.Roles(), fake.Hosts[3]+" etcd-4 learner")
		require.NotContains(g.T, strings.Join(g.World.Sent, "\n"), "promote")
		// Check that the model, like etcd, would have promoted the dead learner.
		c := g.Etcd()
		for id, e := range c.Members {
			if e.Learner {
				require.NoError(g.T, c.Promote(id), "the model is as careless as etcd")
			}
		}
	})
}

// etcd promotes a learner that has 90% of a long log. etcdrill waits until the lag is at most
// MaxLag entries.
func TestLagIsAbsolute(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := g.Etcd()
		c.Head += 1_000_000
		g.World.Lag, g.World.LagTime = 90_000, time.Minute
		var behind uint64
		g.World.Hazards = func(_, what string) fake.Fault {
			if what == "promote" {
				for id, e := range c.Members {
					if e.Learner {
						behind = c.Head - c.Applied[id]
					}
				}
			}
			return fake.Fault{}
		}
		began := time.Now()
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		require.LessOrEqual(g.T, behind, uint64(plan.MaxLag))
		require.Greater(g.T, time.Since(began), 50*time.Second)
		require.Contains(g.T, op.Transcript(), "entries behind the leader")
	})
}

// A learner that takes longer to join than the unit's start timeout is not killed.
func TestLongJoin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Transfer = 110 * time.Second
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
		require.Zero(g.T, g.World.Machines[fake.Hosts[3]].Exit)
	})
	// The run waits as long as the transfer of a large database takes.
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Etcd().DBSize = 4 << 30
		g.World.Transfer = 5 * time.Minute
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
	})
	// Control case: without the drop-in, the model kills the learner.
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Transfer = 110 * time.Second
		m := g.World.Machines[fake.Hosts[3]]
		op := g.Operator()
		op.Runner.Point = func(p engine.Point) {
			if p.Title == "start etcd" && p.State == journal.Began {
				delete(m.Files, config.JoinDropInPath)
				m.Reload()
			}
		}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.Error(g.T, err)
	})
}

// The run waits until the voters have been up for etcd's health interval, reports the wait,
// and sends the request only once.
func TestWaitsForHealthInterval(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Must(g.Create()) // without waiting for it to settle
		n := 0
		g.World.Hazards = func(_, what string) fake.Fault {
			if what == "add" {
				n++
			}
			return fake.Fault{}
		}
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, 1, n, "etcd was asked once, when it was ready\n%s", op.Transcript())
		require.Contains(g.T, op.Transcript(), "only after all voters have been connected")
	})
}

func TestLearnerWithASmallQuotaIsNotSafeToLeave(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		add := membership.AddMember{Host: fake.Hosts[3]}
		g.KillAt(add, "promote to voter")
		g.AddSettings("quota-backend-bytes: 1024\n", add.Host)
		ending := strings.Join(strings.Fields(g.Ending(membership.AddMember{Host: fake.Hosts[4]})), " ")
		require.Regexp(g.T, "NOT safe to walk away: .*"+add.Host+" has a quota of 1.0 KiB", ending)
	})
}
