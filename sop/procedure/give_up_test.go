package procedure_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The user has listed the fourth and the sixth host. The run lists the fifth, and does not get to the sixth.
func TestGiveUpKeepsTheUsersInventoryEntries(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		before := strings.Replace(fake.InventoryText(6, "", ""), "        "+fake.Hosts[4]+": { etcd_seq: 5 } # host 5\n", "", 1)
		g.Write(before)
		g.KillAtNth(membership.AddMember{Host: strings.Join(fake.Hosts[3:6], ",")}, "promote to voter", 2)
		require.Contains(t, g.Read(), fake.Hosts[4])
		untouched := g.World.Machines[fake.Hosts[5]].UnitFiles()

		g.Waive = []string{safeguard.InventoryAgrees}
		g.KillAtNth(fake.To(1, 2, 3), "remove the unit file", 2)
		g.Must(fake.To(1, 2, 3))
		require.Equal(t, fake.VotersText(1, 2, 3), g.Roles())
		require.Equal(t, before, g.Read())
		require.Equal(t, untouched, g.World.Machines[fake.Hosts[5]].UnitFiles())
	})
}

func TestGiveUpKeepsAVoterThatSomebodyElseHasAdded(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		for _, p := range []plan.Procedure{
			membership.AddMember{Host: fake.Hosts[4] + "," + fake.Hosts[5]}, fake.Replace(1, 5), fake.To(2, 3, 5),
		} {
			_, v, err := g.Operator().Runner.Explain(g.T.Context(), p)
			require.NoError(t, err)
			began := "migrate " + strings.Join(fake.Hosts[:3], ",")
			v.Admin.UnfinishedRun = view.UnfinishedRun{Procedure: p.String(), GiveUp: began}
			resumed, err := p.Plan(v)
			require.NoError(t, err)
			require.Equal(t, began+","+fake.Hosts[3], resumed.GiveUp.String(), "%s", p)
		}
	})
}
