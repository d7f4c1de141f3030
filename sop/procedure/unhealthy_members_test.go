package procedure_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These tests cover unhealthy members that still respond but do not contribute to the quorum.

// cutOff partitions a member from its peers. Clients can still reach it.
func cutOff(g *fake.Rig, name string) {
	g.World.Machines[name].Partitioned = true
	time.Sleep(5 * time.Second)
}

// hang simulates a hung disk. The member reports its last known status, including the leader,
// but requests that need a quorum never return.
func hang(g *fake.Rig, name string) {
	leader := g.Etcd().Leader
	g.World.Machines[name].Partitioned = true
	g.Lie(name, func(r *pb.StatusResponse) { r.Leader = leader })
}

func stall(g *fake.Rig, name string) {
	hang(g, name)
	time.Sleep(5 * time.Second)
}

// A member that is partitioned, or whose disk hangs, has stale data. Neither a requested
// snapshot nor the automatic one before a change is taken from it.
func TestSnapshotIsOfNow(t *testing.T) {
	testenv.Slow(t)
	for _, ail := range []func(g *fake.Rig, name string){cutOff, stall} {
		for i := range 3 {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Lead(fake.Hosts[(i+1)%3])
				ail(g, fake.Hosts[i])
				res := g.Must(backup.Snapshot{File: g.File(), Since: time.Now()})
				require.NotContains(g.T, res.View.Admin.Snapshot.From, fake.Hosts[i])
			})
		}
	}
}

// Two responding voters are not a quorum if one of them is partitioned.
func TestSnapshotWithoutQuorum(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].PowerOff()
		cutOff(g, fake.Hosts[2])
		r := g.Refusal(g.Operator(), backup.Snapshot{File: g.File(), Since: time.Now()}, "quorum")
		require.Contains(g.T, r.Found, "2 of 3 voters answer, but they do not form a quorum")
	})
}

// A member that is partitioned, or whose disk hangs, can be removed. It accepts no writes and
// is far behind, but that is the reason for the removal and must not block it.
func TestRemoveUnhealthyMember(t *testing.T) {
	for _, ail := range []func(g *fake.Rig, name string){cutOff, stall} {
		fake.InFakeTime(t, 4, func(g *fake.Rig) {
			g.UpWith()
			g.Lead(fake.Hosts[1])
			ail(g, fake.Hosts[0])
			g.Etcd().Head += 10_000
			time.Sleep(time.Second)
			g.Must(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
			require.Equal(g.T, fake.VotersText(2, 3, 4), g.Roles())
			gone(g, fake.Hosts[0])
		})
	}
}

// Two of five voters are dead. Removing one does not require the other to respond or to be
// removed first.
func TestRemoveOneOfTwoDead(t *testing.T) {
	fake.InFakeTime(t, 5, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[2]].Kill()
		g.World.Machines[fake.Hosts[3]].Kill()
		time.Sleep(5 * time.Second)
		g.Must(membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()})
		g.Must(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
		require.Equal(g.T, fake.VotersText(1, 2, 5), g.Roles())
	})
}

// The removal of a live voter detects another, dead voter before it changes the endpoint
// lists.
func TestRemoveLivingBesideADead(t *testing.T) {
	fake.InFakeTime(t, 7, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[2]].Kill()
		time.Sleep(5 * time.Second)
		g.Refusal(g.Operator(), membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()}, "voters-answer")
	})
}

// A partitioned member is treated as dead: the status reports it, adding a member is refused,
// and removing it does not lower the fault tolerance.
func TestCutOffIsAsGoodAsDead(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[1])
		cutOff(g, fake.Hosts[0])
		v := g.Look()
		require.Equal(g.T, view.Votes{Voters: 3, Dead: 1}, v.Votes())
		require.Regexp(g.T, `it\s+is\s+partitioned\s+from\s+them`, report.ReportOf(v).Text())
		r := g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "one-cluster")
		require.Equal(g.T, fake.Hosts[0], r.Host)
		require.Contains(g.T, r.Hint.String(), "removeMember "+fake.Hosts[0])
		g.Must(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, fake.VotersText(2, 3, 4), g.Roles())
	})
}

// A voter whose disk hangs during a run still responds. The run must not go on to restart
// another voter, promote a new member or remove a healthy voter.
func TestDiskHangsMeanwhile(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		title, host string // the step after which the disk hangs
		procedure   func() plan.Procedure
		never       string
		safeguard   string
	}{
		{"wait until the member answers", fake.Hosts[1], func() plan.Procedure { return maintenance.Restart{Since: time.Now(), Soak: 5 * time.Second} }, "systemctl restart etcd.service on " + fake.Hosts[2], "voters-keep-up"},
		{"start etcd", fake.Hosts[3], func() plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }, "promote at", "voters-keep-up"},
		{"save a snapshot", "", func() plan.Procedure { return membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()} }, "remove at", "probe-write"},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.Lead(fake.Hosts[0])
			time.Sleep(time.Second)
			g.World.Transfer = 3 * time.Second // time to send the database to the new member
			cluster := g.Etcd()
			g.World.Hazards = func(string, string) fake.Fault { // other clients write continuously
				cluster.Head++
				return fake.Fault{}
			}
			op := g.Operator()
			op.Runner.Waive = []string{"spare"} // one of three voters is removed
			op.On = func(r journal.Record) {
				if r.State == journal.Done && r.Title == c.title && r.Host == c.host {
					hang(g, fake.Hosts[1])
				}
			}
			from := len(g.World.Sent)
			_, err := op.Do(c.procedure())
			var r *plan.Refusal
			require.ErrorAs(g.T, err, &r, op.Transcript())
			require.Equal(g.T, c.safeguard, r.Safeguard, op.Transcript())
			for _, s := range g.World.Sent[from:] {
				require.NotContains(g.T, s, c.never)
			}
		})
	}
}

// A member that timed out once and then responds slowly is not considered dead. A full
// observation sees it at once, and a poll sees it after a while.
func TestSlowIsNotDead(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		v := g.Look()
		slow, missed := v.Looks[2].Endpoint, false
		g.World.Hazards = func(where, what string) fake.Fault {
			if where != slow || what != "status" {
				return fake.Fault{}
			}
			defer func() { missed = true }()
			return fake.Fault{Drop: !missed, Late: 700 * time.Millisecond}
		}
		site := g.Operator().Site
		answers := func(s view.Scope) bool {
			v, err := site.Observe(g.T.Context(), s)
			require.NoError(g.T, err)
			return v.Looks[2].Answers()
		}
		require.False(g.T, answers(view.Scope{AllHosts: true}))
		require.True(g.T, answers(view.Scope{AllHosts: true}))

		missed = false
		require.False(g.T, answers(view.Scope{}))
		began := time.Now()
		for !answers(view.Scope{}) {
			require.Less(g.T, time.Since(began), 10*time.Second)
			time.Sleep(100 * time.Millisecond)
		}
		for range 20 {
			time.Sleep(100 * time.Millisecond)
			require.True(g.T, answers(view.Scope{}))
		}
	})
}
