package sop

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// A member whose data is proven corrupt is removed like a dead member, and its CORRUPT alarm
// is cleared. Its host can then be added again.
func TestRemoveWrong(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name    string
		prepare func(g *ground, wrong string)
		order   string
		says    string
	}{
		{"wrong", func(*ground, string) {}, "remove", "differs from that of 2 of 3 voters"},
		{"and etcd knows", func(g *ground, wrong string) { g.alarm(wrong) }, "remove disarm", "treated as a failed member"},
		{"and large, and etcd knows", func(g *ground, wrong string) { g.etcd().dbSize = 2 * hashable; g.alarm(wrong) }, "remove disarm", "treated as a failed member"},
		{"and leads", func(g *ground, wrong string) { g.lead(wrong); g.alarm(wrong) }, "remove disarm", "treated as a failed member"},
		{"and etcd blames all", func(g *ground, _ string) { g.alarm(hosts[0]); g.alarm(hosts[1]); g.alarm(hosts[2]) }, "remove disarm disarm disarm", ""},
		{"and the alarm names no member", func(g *ground, _ string) { g.etcd().alarms[0] = "CORRUPT" }, "remove disarm", ""},
		{"and is dead", func(g *ground, wrong string) { g.alarm(wrong); g.w.machines[wrong].kill() }, "remove disarm", ""},
		{"and is off", func(g *ground, wrong string) { g.alarm(wrong); g.w.machines[wrong].powerOff() }, "remove disarm", "purgeHost"},
		{"and is gone, and its alarm not", func(g *ground, wrong string) {
			g.alarm(wrong)
			g.killAt(RemoveMember{Host: wrong, Stamp: stampNow()}, "disarm CORRUPT")
		}, "disarm", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			bubble(t, 3, func(g *ground) {
				g.up()
				g.lead(hosts[0])
				from, err := g.look().snapshotFrom("")
				require.NoError(g.t, err)
				g.must(g.snapshot())
				wrong := hostPart(from.PeerURLs[0]) // the source of the last snapshot, and by default of the next
				g.corrupt(wrong)
				c.prepare(g, wrong)
				time.Sleep(6 * time.Second)
				op, p := g.operator(), RemoveMember{Host: wrong, Stamp: stampNow()}
				_, err = op.do(p)
				require.NoError(g.t, err, op.story())
				require.Equal(g.t, c.order, op.order())
				require.Contains(g.t, op.story(), c.says)
				require.NotContains(g.t, op.Site.last().Admin.Snapshot.From, wrong)
				g.settle()
				require.Len(g.t, g.voterHosts(), 2)
				require.Empty(g.t, g.etcd().alarms)
				g.nothingToDo(p)

				if m := g.w.machines[wrong]; !m.on {
					m.powerOn()
					time.Sleep(6 * time.Second)
					g.must(PurgeHost{Host: wrong})
				}
				g.must(AddMember{Host: wrong})
				require.ElementsMatch(g.t, hosts[:3], g.voterHosts())
			})
		})
	}
}

// Without proof of corruption, a member is not removed while the alarm is active. The refusal
// reports what was measured and how to get the proof.
func TestRemoveWrongNeedsProof(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name        string
		prepare     func(g *ground)
		found, hint string
	}{
		{"nothing was compacted", func(*ground) {}, "nothing has been compacted", "compact -keep=N"},
		{"equal hashes", func(g *ground) { g.etcd().compacted = g.etcd().revision }, "written after that revision", "compact -keep=N"},
		{"three hashes", func(g *ground) { g.corrupt(hosts[1]); g.etcd().hashes[g.idOn(hosts[2])] = 8 }, "no majority", "restore FILE"},
		{"another is wrong", func(g *ground) { g.corrupt(hosts[2]) }, "the data of the member on " + hosts[2] + " is corrupt", "removeMember " + hosts[2]},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			bubble(t, 3, func(g *ground) {
				g.up()
				g.alarm(hosts[1])
				c.prepare(g)
				for _, p := range []Procedure{RemoveMember{Host: hosts[1], Stamp: stampNow()}, replace(2, 4)} {
					r := g.refusal(g.operator(), p, "no-alarm")
					require.Contains(g.t, r.Found, c.found)
					require.Contains(g.t, r.Hint, c.hint)
				}
			})
		})
	}
}

// A restarted member hashes a different revision range than the others, so the hashes cannot
// be compared.
func TestRestartedMembersProveNothing(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.corrupt(hosts[1])
		v, err := g.operator().Site.Observe(context.Background(), Scope{Hash: true})
		require.NoError(g.t, err)
		require.ErrorContains(g.t, v.provedWrong(hosts[1]), "2 of 3 voters")
		for i, l := range v.Looks {
			if l.Host == hosts[1] {
				v.Looks[i].HashSince--
			}
		}
		require.NoError(g.t, v.provedWrong(hosts[1]))
		found, hint := v.suspicion(hosts[1])
		require.Contains(g.t, found, hosts[1]+" has")
		require.Contains(g.t, hint, "restart those that have not been restarted")
	})
}

// A voter that dies while another host joins is removed first, because no learner can be
// promoted until then. The learner keeps the data that it has received.
func TestRemoveDeadBesideALearner(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		add, remove := AddMember{Host: hosts[3]}, RemoveMember{Host: hosts[1], Stamp: stampNow()}
		g.killAt(add, "promote to voter")
		learner := g.idOn(hosts[3])
		g.refusal(g.operator(), remove, "nothing-pending")
		g.w.machines[hosts[1]].kill()
		time.Sleep(6 * time.Second)
		require.Contains(g.t, g.refusal(g.operator(), add, "votes").Hint, remove.String())
		g.killAt(remove, "disable the unit")
		g.must(remove)
		g.gone(hosts[1])
		g.must(add)
		require.Equal(g.t, votersText(1, 3, 4), g.roles())
		require.Equal(g.t, learner, g.idOn(hosts[3]))
	})
}
