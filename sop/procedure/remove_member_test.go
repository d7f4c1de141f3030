package procedure_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestShrink(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 5, func(g *fake.Rig) {
		g.UpWith()
		remove := func(n int) membership.RemoveMember {
			return membership.RemoveMember{Host: fake.Hosts[n-1], Stamp: fake.StampNow()}
		}
		for n := 5; n > 3; n-- {
			g.Must(remove(n))
			g.ReferencesName([]int{1, 2, 3, 4}[:n-1]...)
			g.NothingToDo(remove(n))
		}
		for n := 3; n > 1; n-- {
			r := g.Refusal(g.Operator(), remove(n), "spare")
			require.NotEmpty(g.T, r.Risk, "it can be waived by name")
			op := g.Operator()
			op.Runner.Waive = []string{"spare"}
			_, err := op.Do(remove(n))
			require.NoError(g.T, err, op.Transcript())
			require.Contains(g.T, op.Transcript(), "waived spare")
		}
		require.Equal(g.T, fake.VotersText(1), g.Roles())
		op := g.Operator()
		op.Runner.Waive = []string{"spare", "votes"}
		g.Refusal(op, remove(1), "votes")
	})
}

func TestRemoveMember(t *testing.T) {
	for _, c := range []struct {
		name   string
		leader string
	}{{"follower", fake.Hosts[0]}, {"leader", fake.Hosts[2]}} {
		t.Run(c.name, func(t *testing.T) {
			fake.InFakeTime(t, 4, func(g *fake.Rig) {
				g.UpWith()
				g.Lead(c.leader)
				p := membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}
				g.Must(p)
				require.Equal(g.T, fake.VotersText(1, 2, 4), g.Roles())
				g.ReferencesName(1, 2, 4)
				gone(g, fake.Hosts[2])
				require.Equal(g.T, c.name == "leader", slices.ContainsFunc(g.World.Sent, func(s string) bool { return strings.HasPrefix(s, "move at") }))
				g.NothingToDo(p)
			})
		})
	}
}

// The endpoint lists are updated first, then the leadership is transferred, then the member is
// removed. Its etcd is stopped after the removal is committed.
func TestRemoveMemberOrder(t *testing.T) {
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[2])
		from := len(g.World.Sent)
		g.Must(membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()})
		var order []string
		for _, s := range g.World.Sent[from:] {
			for _, key := range []string{"write /etc/profile.d/etcdctl.sh on " + fake.Hosts[0], "move at", "remove at", "systemctl stop", "set aside", "remove /etc/etcd/etcd.conf"} {
				if strings.HasPrefix(s, key) {
					order = append(order, key)
				}
			}
		}
		require.Equal(g.T, []string{"write /etc/profile.d/etcdctl.sh on " + fake.Hosts[0], "move at", "remove at", "systemctl stop", "remove /etc/etcd/etcd.conf", "set aside"}, order)
	})
}

func TestRemoveDeadMember(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].PowerOff()
		p := membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}
		g.Must(p)
		require.Equal(g.T, fake.VotersText(1, 3), g.Roles())
		g.ReferencesName(1, 3)
		g.NothingToDo(p)
		// When the host is back, its peers make the member stop, and the host can be cleaned
		// up.
		g.World.Machines[fake.Hosts[1]].PowerOn()
		time.Sleep(5 * time.Second)
		g.Must(p)
		gone(g, fake.Hosts[1])
		g.NothingToDo(p)
	})
}

// A member's host under an alias is not mistaken for a former member's host, even if it has
// data that was set aside earlier.
func TestRemoveByAnotherName(t *testing.T) {
	testenv.Slow(t)
	for _, runs := range []bool{true, false} {
		fake.InFakeTime(t, 5, func(g *fake.Rig) {
			g.UpWith()
			g.Must(membership.RemoveMember{Host: fake.Hosts[4], Stamp: fake.StampNow()})
			g.Must(membership.AddMember{Host: fake.Hosts[4]})
			g.Settle()
			if !runs {
				g.World.Machines[fake.Hosts[4]].Kill()
				time.Sleep(6 * time.Second)
			}
			for _, p := range []plan.Procedure{membership.RemoveMember{Host: "node-5", Stamp: fake.StampNow()}, membership.ReplaceMember{Old: "node-5", New: fake.Hosts[5], Stamp: fake.StampNow()}} {
				r := g.Refusal(operatorKnowing(g, "node-5", fake.Hosts[4]), p, "no-member")
				require.Contains(t, r.Hint.String(), "removeMember "+fake.Hosts[4])
			}
		})
	}
}

// A disk that is mounted inside the data directory is reported before any change. It can be
// unmounted only after etcd has stopped. Rerunning the command then completes the removal.
func TestRemoveWithADiskInTheData(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[3]].Mounts["/data/etcd/member/wal"] = true
		remove := membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()}
		op := g.Operator()
		_, err := op.Do(remove)
		require.ErrorContains(g.T, err, "Device or resource busy")
		require.Contains(g.T, op.Transcript(), "on "+fake.Hosts[3]+" a disk is mounted at /data/etcd/member/wal, so /data/etcd cannot be emptied")
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
		delete(g.World.Machines[fake.Hosts[3]].Mounts, "/data/etcd/member/wal")
		g.Must(remove)
		gone(g, fake.Hosts[3])
	})
}

// A member's host that is also an infra host keeps its etcdctl environment when the member is
// removed.
func TestRemoveFromAnInfraHost(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(strings.Replace(fake.InventoryText(3, "", ""), "  children:\n", "  children:\n    infra: { hosts: { "+fake.Hosts[0]+": { infra_seq: 1 } } }\n", 1))
		g.UpWith()
		op := g.Operator()
		op.Runner.Waive = []string{"spare"}
		_, err := op.Do(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
		require.NoError(g.T, err, op.Transcript())
		env := g.Env(fake.Hosts[0])
		require.NotEmpty(g.T, env)
		require.NotContains(g.T, strings.Join(env, " "), fake.Hosts[0])
	})
}

// A member whose data is proven corrupt is removed like a dead member, and its CORRUPT alarm
// is cleared. Its host can then be added again.
func TestRemoveCorruptMember(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name    string
		prepare func(g *fake.Rig, wrong string)
		order   string
		says    string
	}{
		{"wrong", func(*fake.Rig, string) {}, "remove", "differs from that of 2 of 3 voters"},
		{"and etcd knows", func(g *fake.Rig, wrong string) { g.Alarm(wrong) }, "remove disarm", "treated as a failed member"},
		{"and large, and etcd knows", func(g *fake.Rig, wrong string) { g.Etcd().DBSize = 2 * guard.MaxHashedSize; g.Alarm(wrong) }, "remove disarm", "treated as a failed member"},
		{"and leads", func(g *fake.Rig, wrong string) { g.Lead(wrong); g.Alarm(wrong) }, "remove disarm", "treated as a failed member"},
		{"and etcd blames all", func(g *fake.Rig, _ string) { g.Alarm(fake.Hosts[0]); g.Alarm(fake.Hosts[1]); g.Alarm(fake.Hosts[2]) }, "remove disarm disarm disarm", ""},
		{"and the alarm names no member", func(g *fake.Rig, _ string) { g.Etcd().Alarms[0] = "CORRUPT" }, "remove disarm", ""},
		{"and is dead", func(g *fake.Rig, wrong string) { g.Alarm(wrong); g.World.Machines[wrong].Kill() }, "remove disarm", ""},
		{"and is off", func(g *fake.Rig, wrong string) { g.Alarm(wrong); g.World.Machines[wrong].PowerOff() }, "remove disarm", "purgeHost"},
		{"and is gone, and its alarm not", func(g *fake.Rig, wrong string) {
			g.Alarm(wrong)
			g.KillAt(membership.RemoveMember{Host: wrong, Stamp: fake.StampNow()}, "disarm CORRUPT")
		}, "disarm", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Lead(fake.Hosts[0])
				from, err := step.BestSnapshotSource(g.Look(), "")
				require.NoError(g.T, err)
				g.Must(g.Snapshot())
				wrong := view.HostOfURL(from.PeerURLs[0]) // the source of the last snapshot, and by default of the next
				g.Corrupt(wrong)
				c.prepare(g, wrong)
				time.Sleep(6 * time.Second)
				op, p := g.Operator(), membership.RemoveMember{Host: wrong, Stamp: fake.StampNow()}
				_, err = op.Do(p)
				require.NoError(g.T, err, op.Transcript())
				require.Equal(g.T, c.order, order(op))
				require.Contains(g.T, op.Transcript(), c.says)
				require.NotContains(g.T, op.Site.LastObservation().Admin.Snapshot.From, wrong)
				g.Settle()
				require.Len(g.T, voterHosts(g), 2)
				require.Empty(g.T, g.Etcd().Alarms)
				g.NothingToDo(p)

				if m := g.World.Machines[wrong]; !m.On {
					m.PowerOn()
					time.Sleep(6 * time.Second)
					g.Must(lifecycle.PurgeHost{Host: wrong})
				}
				g.Must(membership.AddMember{Host: wrong})
				require.ElementsMatch(g.T, fake.Hosts[:3], voterHosts(g))
			})
		})
	}
}

// Without proof of corruption, a member is not removed while the alarm is active. The refusal
// reports what was measured and how to get the proof.
func TestRemoveCorruptMemberNeedsProof(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name        string
		prepare     func(g *fake.Rig)
		found, hint string
	}{
		{"nothing was compacted", func(*fake.Rig) {}, "nothing has been compacted", "compact -keep=N"},
		{"equal hashes", func(g *fake.Rig) { g.Etcd().Compacted = g.Etcd().Revision }, "written after that revision", "compact -keep=N"},
		{"three hashes", func(g *fake.Rig) { g.Corrupt(fake.Hosts[1]); g.Etcd().Hashes[g.IDOn(fake.Hosts[2])] = 8 }, "no majority", "restore FILE"},
		{"another is wrong", func(g *fake.Rig) { g.Corrupt(fake.Hosts[2]) }, "the data of the member on " + fake.Hosts[2] + " is corrupt", "removeMember " + fake.Hosts[2]},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Alarm(fake.Hosts[1])
				c.prepare(g)
				for _, p := range []plan.Procedure{membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}, fake.Replace(2, 4)} {
					r := g.Refusal(g.Operator(), p, "no-alarm")
					require.Contains(g.T, r.Found, c.found)
					require.Contains(g.T, r.Hint.String(), c.hint)
				}
			})
		})
	}
}

// A restarted member hashes a different revision range than the others, so the hashes cannot
// be compared.
func TestRestartedMembersProveNothing(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Corrupt(fake.Hosts[1])
		v, err := g.Operator().Site.Observe(context.Background(), view.Scope{Hash: true})
		require.NoError(g.T, err)
		require.ErrorContains(g.T, view.DivergenceEvidence(v, fake.Hosts[1]), "2 of 3 voters")
		for i, l := range v.Looks {
			if l.Host == fake.Hosts[1] {
				v.Looks[i].HashSince--
			}
		}
		require.NoError(g.T, view.DivergenceEvidence(v, fake.Hosts[1]))
		found, hint := membership.DescribeHashes(v, fake.Hosts[1])
		require.Contains(g.T, found, fake.Hosts[1]+" has")
		require.Contains(g.T, hint.String(), "restart those that have not been restarted")
	})
}

// A voter that dies while another host joins is removed first, because no learner can be
// promoted until then. The learner keeps the data that it has received.
func TestRemoveDeadBesideALearner(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		add, remove := membership.AddMember{Host: fake.Hosts[3]}, membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}
		g.KillAt(add, "promote to voter")
		learner := g.IDOn(fake.Hosts[3])
		g.Refusal(g.Operator(), remove, "nothing-pending")
		g.World.Machines[fake.Hosts[1]].Kill()
		time.Sleep(6 * time.Second)
		require.Contains(g.T, g.Refusal(g.Operator(), add, "votes").Hint.String(), remove.String())
		g.KillAt(remove, "disable the unit")
		g.Must(remove)
		gone(g, fake.Hosts[1])
		g.Must(add)
		require.Equal(g.T, fake.VotersText(1, 3, 4), g.Roles())
		require.Equal(g.T, learner, g.IDOn(fake.Hosts[3]))
	})
}
