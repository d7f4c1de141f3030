package sop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Members that ail: they answer, and are no help to anybody.

// cutOff takes a member's peers away from it. Its clients still get there.
func (g *ground) cutOff(name string) {
	g.w.machines[name].apart = true
	time.Sleep(5 * time.Second)
}

// hang has a member's disk hang: it says what it knew, names the leader, and what
// needs a quorum's word never comes back.
func (g *ground) hang(name string) {
	leader := g.etcd().leader
	g.w.machines[name].apart = true
	g.lie(name, func(r *pb.StatusResponse) { r.Leader = leader })
}

func (g *ground) stall(name string) {
	g.hang(name)
	time.Sleep(5 * time.Second)
}

// What a member has that is cut off, or whose disk hangs, is of then. Neither the
// snapshot that was asked for nor the one before a change is taken from it.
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

// Two that answer are no quorum when one of them is cut off.
func TestSnapshotWithoutQuorum(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.machines[hosts[1]].powerOff()
		g.cutOff(hosts[2])
		r := g.refusal(g.operator(), Snapshot{File: g.file(), Since: time.Now()}, "quorum")
		require.Contains(g.t, r.Found, "2 of 3 voters answer, but they do not form a quorum")
	})
}

// A member that is cut off, or whose disk hangs, can be taken out: that it takes no
// write, and is far behind, is why it is to go.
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

// Of five voters two are dead. Neither waits for the other to answer, or to go.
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

// That another voter is dead is found before the references of a living one are
// changed, and not after.
func TestRemoveLivingBesideADead(t *testing.T) {
	bubble(t, 7, func(g *ground) {
		g.up()
		g.w.machines[hosts[2]].kill()
		time.Sleep(5 * time.Second)
		g.refusal(g.operator(), RemoveMember{Host: hosts[3], Stamp: stampNow()}, "voters-answer")
	})
}

// A member that is cut off is as good as dead: it is told, nobody joins beside it, and
// its removal lowers nothing.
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

// A voter whose disk hangs in the middle of a run answers as ever. Neither is another
// restarted beside it, nor a newcomer promoted, nor does one go that still helps.
func TestDiskHangsMeanwhile(t *testing.T) {
	for _, c := range []struct {
		title, host string // of the step after which it hangs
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
			g.w.transfer = 3 * time.Second // for the newcomer to have the database
			cluster := g.etcd()
			g.w.peril = func(string, string) fault { // others write all the time
				cluster.head++
				return fault{}
			}
			op := g.operator()
			op.Runner.Waive = []string{"spare"} // of three one goes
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

// A member that let a look wait in vain once, and since then answers late, is not
// taken for dead: neither by who looks at everything nor, after a while, by a poll.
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
