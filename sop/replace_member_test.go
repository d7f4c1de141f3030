package sop

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
)

func replace(old, fresh int) ReplaceMember {
	return ReplaceMember{Old: hosts[old-1], New: hosts[fresh-1], Stamp: stampNow()}
}

// order returns the run's membership changes and alarm disarms, in order.
func (op *operator) order() string {
	var all []string
	for _, r := range op.records {
		if r.State == Answered && (strings.HasPrefix(r.Title, "add as learner") || strings.HasPrefix(r.Title, "promote") || strings.HasPrefix(r.Title, "remove member") || strings.HasPrefix(r.Title, "disarm")) {
			verb, _, _ := strings.Cut(r.Title, " ")
			all = append(all, verb)
		}
	}
	return strings.Join(all, " ")
}

// corrupt gives the member on a host a different hash than the other members.
func (g *ground) corrupt(name string) {
	c := g.etcd()
	c.revision += 2
	c.before, c.compacted = c.revision-1, c.revision
	for id, e := range c.members {
		if hostPart(e.peerURL) == name {
			c.hashes[id] = 7
		}
	}
}

// alarm raises a CORRUPT alarm for the member on a host.
func (g *ground) alarm(name string) { g.etcd().alarms[g.idOn(name)] = "CORRUPT" }

func TestReplaceMember(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name    string
		prepare func(g *ground)
		order   string
		spare   int
		says    string
	}{
		{"alive", func(*ground) {}, "add promote remove", 1, ""},
		{"leading", func(g *ground) { g.lead(hosts[1]) }, "add promote remove", 1, ""},
		{"dead", func(g *ground) { g.w.machines[hosts[1]].kill() }, "remove add promote", 0, "does not answer: it is removed first"},
		{"off", func(g *ground) { g.w.machines[hosts[1]].powerOff() }, "remove add promote", 0, "purgeHost " + hosts[1]},
		{"corrupt", func(g *ground) { g.corrupt(hosts[1]) }, "remove add promote", 0, "differs from that of 2 of 3 voters"},
		{"corrupt, large and leading", func(g *ground) { g.lead(hosts[1]); g.corrupt(hosts[1]); g.etcd().dbSize = 2 * hashable }, "remove add promote", 0, "differs from that of 2 of 3 voters"},
		{"corrupt, and etcd knows", func(g *ground) { g.corrupt(hosts[1]); g.alarm(hosts[1]) }, "remove disarm add promote", 0, "differs from that of 2 of 3 voters"},
		{"dead, and known to be corrupt", func(g *ground) { g.corrupt(hosts[1]); g.alarm(hosts[1]); g.w.machines[hosts[1]].kill() }, "remove disarm add promote", 0, "does not answer: it is removed first"},
		{"gone, and its alarm not", func(g *ground) {
			g.corrupt(hosts[1])
			g.alarm(hosts[1])
			g.killAt(replace(2, 4), "disarm CORRUPT")
		}, "disarm add promote", 0, ""},
		{"corrupt and leading", func(g *ground) { g.lead(hosts[1]); g.corrupt(hosts[1]) }, "remove add promote", 0, "differs from that of 2 of 3 voters"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			bubble(t, 3, func(g *ground) {
				g.up()
				c.prepare(g)
				time.Sleep(6 * time.Second)
				op := g.operator()
				g.watchOver(op, c.spare)
				op.Runner.Waive = []string{"references-reachable"}
				_, err := op.do(replace(2, 4))
				require.NoError(g.t, err, op.story())
				require.Equal(g.t, c.order, op.order())
				require.Contains(g.t, op.story(), c.says)
				g.settle()
				require.ElementsMatch(g.t, []string{hosts[0], hosts[2], hosts[3]}, g.voterHosts())
				require.NotContains(g.t, g.read(), hosts[1]+":")
				require.Empty(g.t, g.etcd().alarms)
				g.nothingToDo(replace(2, 4))
			})
		})
	}
}

// Under a CORRUPT alarm etcd serves no client, so PostgreSQL has no leader. A client that gets
// a new endpoint list can be verified only after the alarm is disarmed.
func TestWrongUnderClients(t *testing.T) {
	for _, p := range []Procedure{replace(2, 4), RemoveMember{Host: hosts[1], Stamp: stampNow()}} {
		t.Run(p.String(), func(t *testing.T) {
			t.Parallel()
			bubble(t, 3, func(g *ground) {
				g.withClients(3)
				g.corrupt(hosts[1])
				g.alarm(hosts[1])
				time.Sleep(time.Minute)
				op := g.operator()
				_, err := op.do(p)
				require.NoError(g.t, err, op.story())
				require.NotContains(g.t, g.content(pgHosts[0], config.PatroniPath), hosts[1])
				require.NotContains(g.t, g.content(pgHosts[0], config.VIPManagerPath), hosts[1])
				g.nothingToDo(p)
			})
		})
	}
}

// A member that was dead at the start of the run and responds again before its removal is
// treated like any other voter. It is not removed, because only two voters would remain.
func TestReplaceOneThatComesBack(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		m := g.w.machines[hosts[1]]
		m.kill()
		time.Sleep(6 * time.Second)
		op := g.operator()
		op.on = func(r Record) {
			if r.State == Done && r.Title == "save a snapshot" {
				g.w.mu.Lock()
				m.start(time.Now())
				g.w.mu.Unlock()
				time.Sleep(6 * time.Second)
			}
		}
		_, err := op.do(replace(2, 4))
		var r *Refusal
		require.ErrorAs(g.t, err, &r, op.story())
		require.Equal(g.t, "spare", r.Safeguard)
		require.Contains(g.t, r.Found, "the member answers again")
		require.Equal(g.t, votersText(1, 2, 3), g.roles())

		time.Sleep(HealthInterval) // it connected some time after it was started
		op = g.operator()
		_, err = op.do(replace(2, 4))
		require.NoError(g.t, err, op.story())
		require.Equal(g.t, "add promote remove", op.order())
	})
}

// If the old member dies while its replacement is a learner, it is removed before the learner
// is promoted. The learner keeps the data that it has received.
func TestReplaceOneThatDiesMeanwhile(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.killAt(replace(2, 4), "promote to voter")
		learner := g.idOn(hosts[3])
		g.w.machines[hosts[1]].kill()
		time.Sleep(6 * time.Second)
		op := g.operator()
		_, err := op.do(replace(2, 4))
		require.NoError(g.t, err, op.story())
		require.Equal(g.t, "remove promote", op.order())
		require.Equal(g.t, learner, g.idOn(hosts[3]))
		require.Equal(g.t, votersText(1, 3, 4), g.roles())
	})
}

// A large database is not copied until the voters' hashes have been compared. A small database
// is assumed to be new, and the plan only warns.
func TestReplaceUncompared(t *testing.T) {
	testenv.Slow(t)
	const unknown = "it is unknown whether the voters have the same data"
	bubble(t, 3, func(g *ground) {
		g.up()
		g.revisions(100)
		op := g.operator()
		plan, _, err := op.Runner.Explain(context.Background(), replace(2, 4))
		require.NoError(g.t, err)
		require.Contains(g.t, strings.Join(plan.Warnings, "\n"), unknown+": nothing has been compacted yet")

		c := g.etcd()
		c.dbSize = 2 * hashable
		for _, p := range []Procedure{replace(2, 4), Migrate{Hosts: hosts[3:6], Stamp: stampNow()}} {
			require.Contains(g.t, g.refusal(g.operator(), p, "data-compared").Found, unknown+": nothing has been compacted yet")
		}
		g.must(Compact{Revision: 90})
		c.forgot[g.idOn(hosts[2])] = 2
		r := g.refusal(g.operator(), replace(2, 4), "data-compared")
		require.Contains(g.t, r.Found, "has no cached hash for revision 89")
		require.Equal(g.t, hosts[2], r.Host)

		g.must(Compact{Revision: 95})
		g.must(replace(2, 4))
	})
	bubble(t, 3, func(g *ground) {
		g.up()
		g.etcd().dbSize = 2 * hashable
		op := g.operator()
		op.Runner.Waive = []string{"data-compared"}
		_, err := op.do(replace(2, 4))
		require.NoError(g.t, err, op.story())
	})
}

// Facts that were requested before a wait are still available after it.
func TestReplaceUncomparedAfterAWait(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		c := g.etcd()
		c.dbSize, c.head = 2*hashable, 1<<20
		began := time.Now()
		g.lie(hosts[2], func(r *pb.StatusResponse) {
			if time.Since(began) < 20*time.Second {
				r.RaftAppliedIndex = 1
			}
		})
		op := g.operator()
		g.refusal(op, replace(2, 4), "data-compared")
		require.Contains(g.t, op.story(), "entries behind")
	})
}

// A CORRUPT alarm for the replaced member does not block the run. An alarm for any other
// member does, and so does an alarm that could not be disarmed afterwards.
func TestReplaceUnderAnAlarm(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.etcd().alarms[0] = "CORRUPT"
		g.refusal(g.operator(), replace(2, 4), "no-alarm")
		g.etcd().alarms = map[uint64]string{}
		g.alarm(hosts[2])
		g.refusal(g.operator(), replace(2, 4), "no-alarm")
		g.etcd().alarms = map[uint64]string{}
		g.alarm(hosts[1])
		g.w.peril = func(_, what string) (f fault) {
			if what == "hash" {
				f.err = errors.New("no hash")
			}
			return f
		}
		g.w.machines[hosts[1]].kill()
		time.Sleep(6 * time.Second)
		r := g.refusal(g.operator(), replace(2, 4), "alarm-cause")
		require.Contains(g.t, r.Found, "it is unknown whether")
	})
}

// No member is removed as corrupt without proof. The run refuses if no majority agrees on a
// hash, or if the member belongs to the majority.
func TestReplaceCorruptNeedsProof(t *testing.T) {
	bubble(t, 3, func(g *ground) { // a different member is corrupt
		g.up()
		g.corrupt(hosts[2])
		g.refusal(g.operator(), replace(2, 4), "same-hash")
	})
	bubble(t, 3, func(g *ground) { // three members, three hashes
		g.up()
		g.corrupt(hosts[1])
		c := g.etcd()
		for id, e := range c.members {
			if hostPart(e.peerURL) == hosts[2] {
				c.hashes[id] = 8
			}
		}
		g.refusal(g.operator(), replace(2, 4), "same-hash")
	})
	bubble(t, 4, func(g *ground) { // two against two
		g.up()
		g.corrupt(hosts[1])
		c := g.etcd()
		for id, e := range c.members {
			if hostPart(e.peerURL) == hosts[2] {
				c.hashes[id] = 7
			}
		}
		g.refusal(g.operator(), replace(2, 5), "same-hash")
	})
}

func TestReplaceRefused(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		require.Contains(g.t, g.refusal(g.operator(), replace(2, 2), "valid-host").Hint, "removeMember "+hosts[1]+", then addMember "+hosts[1])
		g.refusal(g.operator(), replace(5, 4), "known-host")
		g.refusal(g.operator(), replace(2, 3), "no-member-yet")
		g.refusal(g.operator(), ReplaceMember{Old: "", New: hosts[3]}, "valid-host")
		c := g.etcd()
		_, err := c.addLearner(c.leader, "https://"+hosts[5]+":2380", time.Now())
		require.NoError(t, err)
		g.refusal(g.operator(), replace(2, 4), "nothing-pending")
	})
	bubble(t, 3, func(g *ground) { // two are dead
		g.up()
		g.w.machines[hosts[1]].kill()
		g.w.machines[hosts[2]].kill()
		time.Sleep(6 * time.Second)
		g.refusal(g.operator(), replace(2, 4), "quorum")
	})
	bubble(t, 5, func(g *ground) { // a different member is dead
		g.up()
		g.w.machines[hosts[2]].kill()
		time.Sleep(6 * time.Second)
		g.refusal(g.operator(), replace(2, 6), "voters-answer")
	})
	bubble(t, 3, func(g *ground) { // it reports another cluster's ID
		g.up()
		g.lie(hosts[1], func(r *pb.StatusResponse) { r.Header.ClusterId = 0xbad })
		g.refusal(g.operator(), replace(2, 4), "one-cluster")
	})
}
