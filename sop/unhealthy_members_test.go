package sop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// These tests cover unhealthy members that still respond but do not contribute to the quorum.

// cutOff partitions a member from its peers. Clients can still reach it.
func (g *ground) cutOff(name string) {
	g.w.machines[name].apart = true
	time.Sleep(5 * time.Second)
}

// hang simulates a hung disk. The member reports its last known status, including the leader,
// but requests that need a quorum never return.
func (g *ground) hang(name string) {
	leader := g.etcd().leader
	g.w.machines[name].apart = true
	g.lie(name, func(r *pb.StatusResponse) { r.Leader = leader })
}

func (g *ground) stall(name string) {
	g.hang(name)
	time.Sleep(5 * time.Second)
}

// A member that is partitioned, or whose disk hangs, has stale data. Neither a requested
// snapshot nor the automatic one before a change is taken from it.
func TestSnapshotIsOfNow(t *testing.T) {
	for _, ail := range []func(g *ground, name string){(*ground).cutOff, (*ground).stall} {
		for i := range 3 {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.lead(hosts[(i+1)%3])
				ail(g, hosts[i])
				res := g.must(Snapshot{File: g.file(), Since: time.Now()})
				require.NotContains(g.t, res.View.Admin.Snapshot.From, hosts[i])
			})
		}
	}
}

// Two responding voters are not a quorum if one of them is partitioned.
func TestSnapshotWithoutQuorum(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.machines[hosts[1]].powerOff()
		g.cutOff(hosts[2])
		r := g.refusal(g.operator(), Snapshot{File: g.file(), Since: time.Now()}, "quorum")
		require.Contains(g.t, r.Found, "2 of 3 voters answer, but they do not form a quorum")
	})
}

// A member that is partitioned, or whose disk hangs, can be removed. It accepts no writes and
// is far behind, but that is the reason for the removal and must not block it.
func TestRemoveWhatAils(t *testing.T) {
	for _, ail := range []func(g *ground, name string){(*ground).cutOff, (*ground).stall} {
		bubble(t, 4, func(g *ground) {
			g.up()
			g.lead(hosts[1])
			ail(g, hosts[0])
			g.etcd().head += 10_000
			time.Sleep(time.Second)
			g.must(RemoveMember{Host: hosts[0], Stamp: stampNow()})
			require.Equal(g.t, votersText(2, 3, 4), g.roles())
			g.gone(hosts[0])
		})
	}
}

// Two of five voters are dead. Removing one does not require the other to respond or to be
// removed first.
func TestRemoveOneOfTwoDead(t *testing.T) {
	bubble(t, 5, func(g *ground) {
		g.up()
		g.w.machines[hosts[2]].kill()
		g.w.machines[hosts[3]].kill()
		time.Sleep(5 * time.Second)
		g.must(RemoveMember{Host: hosts[2], Stamp: stampNow()})
		g.must(RemoveMember{Host: hosts[3], Stamp: stampNow()})
		require.Equal(g.t, votersText(1, 2, 5), g.roles())
	})
}

// The removal of a live voter detects another, dead voter before it changes the endpoint
// lists.
func TestRemoveLivingBesideADead(t *testing.T) {
	bubble(t, 7, func(g *ground) {
		g.up()
		g.w.machines[hosts[2]].kill()
		time.Sleep(5 * time.Second)
		g.refusal(g.operator(), RemoveMember{Host: hosts[3], Stamp: stampNow()}, "voters-answer")
	})
}

// A partitioned member is treated as dead: the status reports it, adding a member is refused,
// and removing it does not lower the fault tolerance.
func TestCutOffIsAsGoodAsDead(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.lead(hosts[1])
		g.cutOff(hosts[0])
		v := g.look()
		require.Equal(g.t, Votes{Voters: 3, Dead: 1}, v.Votes())
		require.Contains(g.t, ReportOf(v).Text(), "it is partitioned from them")
		r := g.refusal(g.operator(), AddMember{Host: hosts[3]}, "one-cluster")
		require.Equal(g.t, hosts[0], r.Host)
		require.Contains(g.t, r.Hint, "removeMember "+hosts[0])
		g.must(RemoveMember{Host: hosts[0], Stamp: stampNow()})
		g.must(AddMember{Host: hosts[3]})
		require.Equal(g.t, votersText(2, 3, 4), g.roles())
	})
}

// A voter whose disk hangs during a run still responds. The run must not go on to restart
// another voter, promote a new member or remove a healthy voter.
func TestDiskHangsMeanwhile(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		title, host string // the step after which the disk hangs
		procedure   func() Procedure
		never       string
		safeguard   string
	}{
		{"wait until the member answers", hosts[1], func() Procedure { return Restart{Since: time.Now(), Soak: 5 * time.Second} }, "systemctl restart etcd.service on " + hosts[2], "voters-keep-up"},
		{"start etcd", hosts[3], func() Procedure { return AddMember{Host: hosts[3]} }, "promote at", "voters-keep-up"},
		{"save a snapshot", "", func() Procedure { return RemoveMember{Host: hosts[2], Stamp: stampNow()} }, "remove at", "probe-write"},
	} {
		bubble(t, 3, func(g *ground) {
			g.up()
			g.lead(hosts[0])
			time.Sleep(time.Second)
			g.w.transfer = 3 * time.Second // time to send the database to the new member
			cluster := g.etcd()
			g.w.peril = func(string, string) fault { // other clients write continuously
				cluster.head++
				return fault{}
			}
			op := g.operator()
			op.Runner.Waive = []string{"spare"} // one of three voters is removed
			op.on = func(r Record) {
				if r.State == Done && r.Title == c.title && r.Host == c.host {
					g.hang(hosts[1])
				}
			}
			from := len(g.w.sent)
			_, err := op.do(c.procedure())
			var r *Refusal
			require.ErrorAs(g.t, err, &r, op.story())
			require.Equal(g.t, c.safeguard, r.Safeguard, op.story())
			for _, s := range g.w.sent[from:] {
				require.NotContains(g.t, s, c.never)
			}
		})
	}
}

// A member that timed out once and then responds slowly is not considered dead. A full
// observation sees it at once, and a poll sees it after a while.
func TestSlowIsNotDead(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		v := g.look()
		slow, missed := v.Looks[2].Endpoint, false
		g.w.peril = func(where, what string) fault {
			if where != slow || what != "status" {
				return fault{}
			}
			defer func() { missed = true }()
			return fault{drop: !missed, late: 700 * time.Millisecond}
		}
		site := g.operator().Site
		answers := func(s Scope) bool {
			v, err := site.Observe(g.t.Context(), s)
			require.NoError(g.t, err)
			return v.Looks[2].Answers()
		}
		require.False(g.t, answers(Scope{AllHosts: true}))
		require.True(g.t, answers(Scope{AllHosts: true}))

		missed = false
		require.False(g.t, answers(Scope{}))
		began := time.Now()
		for !answers(Scope{}) {
			require.Less(g.t, time.Since(began), 10*time.Second)
			time.Sleep(100 * time.Millisecond)
		}
		for range 20 {
			time.Sleep(100 * time.Millisecond)
			require.True(g.t, answers(Scope{}))
		}
	})
}
