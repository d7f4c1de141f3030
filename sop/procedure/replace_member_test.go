package procedure_test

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
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// order returns the run's membership changes and alarm disarms, in order.
func order(op *fake.Operator) string {
	var all []string
	for _, r := range op.Records {
		if r.State == journal.Answered && (strings.HasPrefix(r.Title, "add as learner") || strings.HasPrefix(r.Title, "promote") || strings.HasPrefix(r.Title, "remove member") || strings.HasPrefix(r.Title, "disarm")) {
			verb, _, _ := strings.Cut(r.Title, " ")
			all = append(all, verb)
		}
	}
	return strings.Join(all, " ")
}

func TestReplaceMember(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name    string
		prepare func(g *fake.Rig)
		order   string
		spare   int
		says    string
	}{
		{"alive", func(*fake.Rig) {}, "add promote remove", 1, ""},
		{"leading", func(g *fake.Rig) { g.Lead(fake.Hosts[1]) }, "add promote remove", 1, ""},
		{"dead", func(g *fake.Rig) { g.World.Machines[fake.Hosts[1]].Kill() }, "remove add promote", 0, "does not answer: it is removed first"},
		{"off", func(g *fake.Rig) { g.World.Machines[fake.Hosts[1]].PowerOff() }, "remove add promote", 0, "purgeHost " + fake.Hosts[1]},
		{"corrupt", func(g *fake.Rig) { g.Corrupt(fake.Hosts[1]) }, "remove add promote", 0, "differs from that of 2 of 3 voters"},
		{"corrupt, large and leading", func(g *fake.Rig) {
			g.Lead(fake.Hosts[1])
			g.Corrupt(fake.Hosts[1])
			g.Etcd().DBSize = 2 * guard.MaxHashedSize
		}, "remove add promote", 0, "differs from that of 2 of 3 voters"},
		{"corrupt, and etcd knows", func(g *fake.Rig) { g.Corrupt(fake.Hosts[1]); g.Alarm(fake.Hosts[1]) }, "remove disarm add promote", 0, "differs from that of 2 of 3 voters"},
		{"dead, and known to be corrupt", func(g *fake.Rig) {
			g.Corrupt(fake.Hosts[1])
			g.Alarm(fake.Hosts[1])
			g.World.Machines[fake.Hosts[1]].Kill()
		}, "remove disarm add promote", 0, "does not answer: it is removed first"},
		{"gone, and its alarm not", func(g *fake.Rig) {
			g.Corrupt(fake.Hosts[1])
			g.Alarm(fake.Hosts[1])
			g.KillAt(fake.Replace(2, 4), "disarm CORRUPT")
		}, "disarm add promote", 0, ""},
		{"corrupt and leading", func(g *fake.Rig) { g.Lead(fake.Hosts[1]); g.Corrupt(fake.Hosts[1]) }, "remove add promote", 0, "differs from that of 2 of 3 voters"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				c.prepare(g)
				time.Sleep(6 * time.Second)
				op := g.Operator()
				watchOver(g, op, c.spare)
				op.Runner.Waive = []string{"references-reachable"}
				_, err := op.Do(fake.Replace(2, 4))
				require.NoError(g.T, err, op.Transcript())
				require.Equal(g.T, c.order, order(op))
				require.Contains(g.T, op.Transcript(), c.says)
				g.Settle()
				require.ElementsMatch(g.T, []string{fake.Hosts[0], fake.Hosts[2], fake.Hosts[3]}, voterHosts(g))
				require.NotContains(g.T, g.Read(), fake.Hosts[1]+":")
				require.Empty(g.T, g.Etcd().Alarms)
				g.NothingToDo(fake.Replace(2, 4))
			})
		})
	}
}

// Under a CORRUPT alarm etcd serves no client, so PostgreSQL has no leader. A client that gets
// a new endpoint list can be verified only after the alarm is disarmed.
func TestWrongUnderClients(t *testing.T) {
	for _, p := range []plan.Procedure{fake.Replace(2, 4), membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}} {
		t.Run(p.String(), func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				g.Corrupt(fake.Hosts[1])
				g.Alarm(fake.Hosts[1])
				time.Sleep(time.Minute)
				op := g.Operator()
				_, err := op.Do(p)
				require.NoError(g.T, err, op.Transcript())
				require.NotContains(g.T, g.Content(fake.PgHosts[0], config.PatroniPath), fake.Hosts[1])
				require.NotContains(g.T, g.Content(fake.PgHosts[0], config.VIPManagerPath), fake.Hosts[1])
				g.NothingToDo(p)
			})
		})
	}
}

// A member that was dead at the start of the run and responds again before its removal is
// treated like any other voter. It is not removed, because only two voters would remain.
func TestReplaceOneThatComesBack(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		m := g.World.Machines[fake.Hosts[1]]
		m.Kill()
		time.Sleep(6 * time.Second)
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.State == journal.Done && r.Title == "save a snapshot" {
				g.World.Mu.Lock()
				m.Start(time.Now())
				g.World.Mu.Unlock()
				time.Sleep(6 * time.Second)
			}
		}
		_, err := op.Do(fake.Replace(2, 4))
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r, op.Transcript())
		require.Equal(g.T, "spare", r.Safeguard)
		require.Contains(g.T, r.Found, "the member answers again")
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())

		time.Sleep(plan.HealthInterval) // it connected some time after it was started
		op = g.Operator()
		_, err = op.Do(fake.Replace(2, 4))
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, "add promote remove", order(op))
	})
}

// If the old member dies while its replacement is a learner, it is removed before the learner
// is promoted. The learner keeps the data that it has received.
func TestReplaceOneThatDiesMeanwhile(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.KillAt(fake.Replace(2, 4), "promote to voter")
		learner := g.IDOn(fake.Hosts[3])
		g.World.Machines[fake.Hosts[1]].Kill()
		time.Sleep(6 * time.Second)
		op := g.Operator()
		_, err := op.Do(fake.Replace(2, 4))
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, "remove promote", order(op))
		require.Equal(g.T, learner, g.IDOn(fake.Hosts[3]))
		require.Equal(g.T, fake.VotersText(1, 3, 4), g.Roles())
	})
}

// A large database is not copied until the voters' hashes have been compared. A small database
// is assumed to be new, and the plan only warns.
func TestReplaceUncompared(t *testing.T) {
	testenv.Slow(t)
	const unknown = "it is unknown whether the voters have the same data"
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Revisions(100)
		op := g.Operator()
		pl, _, err := op.Runner.Explain(context.Background(), fake.Replace(2, 4))
		require.NoError(g.T, err)
		require.Contains(g.T, strings.Join(pl.WarningTexts(), "\n"), unknown+": nothing has been compacted yet")

		c := g.Etcd()
		c.DBSize = 2 * guard.MaxHashedSize
		for _, p := range []plan.Procedure{fake.Replace(2, 4), membership.Migrate{Hosts: fake.Hosts[3:6], Stamp: fake.StampNow()}} {
			require.Contains(g.T, g.Refusal(g.Operator(), p, "data-compared").Found, unknown+": nothing has been compacted yet")
		}
		g.Must(maintenance.Compact{Revision: 90})
		c.Forgot[g.IDOn(fake.Hosts[2])] = 2
		r := g.Refusal(g.Operator(), fake.Replace(2, 4), "data-compared")
		require.Contains(g.T, r.Found, "has no cached hash for revision 89")
		require.Equal(g.T, fake.Hosts[2], r.Host)

		g.Must(maintenance.Compact{Revision: 95})
		g.Must(fake.Replace(2, 4))
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Etcd().DBSize = 2 * guard.MaxHashedSize
		op := g.Operator()
		op.Runner.Waive = []string{"data-compared"}
		_, err := op.Do(fake.Replace(2, 4))
		require.NoError(g.T, err, op.Transcript())
	})
}

// Facts that were requested before a wait are still available after it.
func TestReplaceUncomparedAfterAWait(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := g.Etcd()
		c.DBSize, c.Head = 2*guard.MaxHashedSize, 1<<20
		began := time.Now()
		g.Lie(fake.Hosts[2], func(r *pb.StatusResponse) {
			if time.Since(began) < 20*time.Second {
				r.RaftAppliedIndex = 1
			}
		})
		op := g.Operator()
		g.Refusal(op, fake.Replace(2, 4), "data-compared")
		require.Contains(g.T, op.Transcript(), "entries behind")
	})
}

// A CORRUPT alarm for the replaced member does not block the run. An alarm for any other
// member does, and so does an alarm that could not be disarmed afterwards.
func TestReplaceUnderAnAlarm(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Etcd().Alarms[0] = "CORRUPT"
		g.Refusal(g.Operator(), fake.Replace(2, 4), "no-alarm")
		g.Etcd().Alarms = map[uint64]string{}
		g.Alarm(fake.Hosts[2])
		g.Refusal(g.Operator(), fake.Replace(2, 4), "no-alarm")
		g.Etcd().Alarms = map[uint64]string{}
		g.Alarm(fake.Hosts[1])
		g.World.Hazards = func(_, what string) (f fake.Fault) {
			if what == "hash" {
				f.Err = errors.New("no hash")
			}
			return f
		}
		g.World.Machines[fake.Hosts[1]].Kill()
		time.Sleep(6 * time.Second)
		r := g.Refusal(g.Operator(), fake.Replace(2, 4), "alarm-cause")
		require.Contains(g.T, r.Found, "it is unknown whether")
	})
}

// No member is removed as corrupt without proof. The run refuses if no majority agrees on a
// hash, or if the member belongs to the majority.
func TestReplaceCorruptNeedsProof(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) { // a different member is corrupt
		g.UpWith()
		g.Corrupt(fake.Hosts[2])
		g.Refusal(g.Operator(), fake.Replace(2, 4), "same-hash")
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) { // three members, three hashes
		g.UpWith()
		g.Corrupt(fake.Hosts[1])
		c := g.Etcd()
		for id, e := range c.Members {
			if view.HostOfURL(e.PeerURL) == fake.Hosts[2] {
				c.Hashes[id] = 8
			}
		}
		g.Refusal(g.Operator(), fake.Replace(2, 4), "same-hash")
	})
	fake.InFakeTime(t, 4, func(g *fake.Rig) { // two against two
		g.UpWith()
		g.Corrupt(fake.Hosts[1])
		c := g.Etcd()
		for id, e := range c.Members {
			if view.HostOfURL(e.PeerURL) == fake.Hosts[2] {
				c.Hashes[id] = 7
			}
		}
		g.Refusal(g.Operator(), fake.Replace(2, 5), "same-hash")
	})
}

func TestReplaceRefused(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		require.Contains(g.T, g.Refusal(g.Operator(), fake.Replace(2, 2), "valid-host").Hint.String(), "removeMember "+fake.Hosts[1]+", then addMember "+fake.Hosts[1])
		g.Refusal(g.Operator(), fake.Replace(5, 4), "known-host")
		g.Refusal(g.Operator(), fake.Replace(2, 3), "no-member-yet")
		g.Refusal(g.Operator(), membership.ReplaceMember{Old: "", New: fake.Hosts[3]}, "valid-host")
		c := g.Etcd()
		_, err := c.AddLearner(c.Leader, "https://"+fake.Hosts[5]+":2380", time.Now())
		require.NoError(t, err)
		g.Refusal(g.Operator(), fake.Replace(2, 4), "nothing-pending")
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) { // two are dead
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].Kill()
		g.World.Machines[fake.Hosts[2]].Kill()
		time.Sleep(6 * time.Second)
		g.Refusal(g.Operator(), fake.Replace(2, 4), "quorum")
	})
	fake.InFakeTime(t, 5, func(g *fake.Rig) { // a different member is dead
		g.UpWith()
		g.World.Machines[fake.Hosts[2]].Kill()
		time.Sleep(6 * time.Second)
		g.Refusal(g.Operator(), fake.Replace(2, 6), "voters-answer")
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) { // it reports another cluster's ID
		g.UpWith()
		g.Lie(fake.Hosts[1], func(r *pb.StatusResponse) { r.Header.ClusterId = 0xbad })
		g.Refusal(g.Operator(), fake.Replace(2, 4), "one-cluster")
	})
}
