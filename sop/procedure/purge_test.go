package procedure_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// destroyCluster keeps the data and purgeCluster deletes it. After either, a cluster with a
// new ID can be created.
func TestDestroyAndPurgeAndCreateAgain(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		first := g.Etcd().ID
		op := g.Operator()
		_, err := op.Do(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		require.NoError(g.T, err, op.Transcript())
		require.Len(g.T, op.Consent, 1)
		require.Equal(g.T, view.ID(first), op.Consent[0].Code)
		for _, h := range fake.Hosts[:3] {
			d := g.World.Machines[h].DirFacts("/data/etcd")
			require.Empty(g.T, d.Entries)
			require.Len(g.T, d.Aside, 1)
			require.False(g.T, g.World.Machines[h].Unit().Runs())
			require.Equal(g.T, "disabled", g.World.Machines[h].Unit().Enabled)
		}
		g.NothingToDo(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		g.UpWith()
		require.NotEqual(g.T, first, g.Etcd().ID)
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
		op = g.Operator()
		_, err = op.Do(lifecycle.PurgeCluster{})
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, "delete", op.Consent[0].Verb)
		require.Contains(g.T, op.Transcript(), "save a snapshot")
		for _, h := range fake.Hosts[:3] {
			m := g.World.Machines[h]
			require.Empty(g.T, m.Under("/data/etcd"), "what was set aside goes too")
			require.Empty(g.T, m.Under(config.ConfDir))
			require.False(g.T, m.File(config.EnvPath).Exists)
			require.Equal(g.T, "not-found", m.Unit().Load)
		}
		g.NothingToDo(lifecycle.PurgeCluster{})
		g.UpWith()
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
	})
}

func TestPurgeHost(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		g.Refusal(g.Operator(), lifecycle.PurgeHost{Host: fake.Hosts[3]}, "no-member")
		g.Must(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
		op := g.Operator()
		_, err := op.Do(lifecycle.PurgeHost{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.NotEmpty(g.T, op.Consent[0].Code)
		require.Empty(g.T, g.World.Machines[fake.Hosts[3]].Under("/data/etcd"))
		g.NothingToDo(lifecycle.PurgeHost{Host: fake.Hosts[3]})
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
		// Add the host again. It gets an etcd_seq that was never used.
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Contains(g.T, g.Roles(), fake.Hosts[3]+" etcd-5 voter")
	})
}

// A member's host is recognized under an alias, even if no member responds with the member
// list.
func TestPurgeHostByAnotherName(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		killed []string
		hint   string
	}{
		{nil, "removeMember " + fake.Hosts[1]},
		{fake.Hosts[1:2], "removeMember " + fake.Hosts[1]},
		{fake.Hosts[:3], "start etcd"},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			for _, h := range c.killed {
				g.World.Machines[h].Kill()
			}
			r := g.Refusal(operatorKnowing(g, "node-2", fake.Hosts[1]), lifecycle.PurgeHost{Host: "node-2"}, "no-member")
			require.Contains(t, r.Hint.String(), c.hint)
		})
	}
}

// The directory's name may contain glob metacharacters.
func TestDirectoryLikeAPattern(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(fake.TempDir(t), "pigsty [prod]")
		require.NoError(t, os.Mkdir(dir, 0o755))
		g := fake.NewRig(t, dir, 3)
		g.UpWith()
		g.KillAt(membership.AddMember{Host: fake.Hosts[3]}, "remove the join drop-in")
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
	})
}

// A former member whose peers are all gone never learns that it was removed. It keeps
// responding with its old member list.
func TestPurgeAFormerMemberThatAnswers(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		before := g.Look()
		op := g.Operator()
		op.Runner.Waive = []string{"spare"}
		_, err := op.Do(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
		require.NoError(g.T, err, op.Transcript())
		v := g.Look()
		v.Looks = append(slices.Clone(v.Looks), before.LookAt(fake.Hosts[0]))
		require.True(g.T, v.LookAt(fake.Hosts[0]).Answers())
		_, err = lifecycle.PurgeHost{Host: fake.Hosts[0]}.Plan(v)
		require.NoError(g.T, err)
		v.Linear = false
		_, err = lifecycle.PurgeHost{Host: fake.Hosts[0]}.Plan(v)
		require.ErrorContains(g.T, err, "no-member")
	})
}
