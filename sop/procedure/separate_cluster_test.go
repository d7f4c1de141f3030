package procedure_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withCopyOfCluster runs f on three members. The fourth host has left them, and serves their data under
// their cluster ID, at a higher term. The inventory still lists it.
func withCopyOfCluster(t *testing.T, f func(g *fake.Rig)) {
	t.Helper()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.World.TracksData = true
		g.UpWith()
		g.Lead(fake.Hosts[0])
		production, id, m := g.Etcd(), g.IDOn(fake.Hosts[3]), g.World.Machines[fake.Hosts[3]]
		production.Head++
		production.Revision++
		production.Writes = append(production.Writes, fake.ClientWrite{Revision: production.Revision, Index: production.Head})
		g.Settle()
		g.StopEtcd(m.Name)
		require.NoError(g.T, production.Remove(production.Leader, id, time.Now()))
		g.Settle()
		g.Look()
		m.Partitioned = true // its old peers would tell it to exit
		m.ForceNew = true
		g.OnHost(m.Name, host.Systemctl{Verb: host.Start, Unit: config.UnitName})
		g.Settle()
		for range 5 {
			m.Proc.C.NextTerm()
		}
		v := g.Look()
		require.Equal(g.T, v.LookAt(fake.Hosts[0]).ClusterID, v.LookAt(m.Name).ClusterID)
		require.Greater(g.T, v.LookAt(m.Name).Term, v.LookAt(fake.Hosts[0]).Term)
		f(g)
	})
}

func TestACopyOnAnotherHostIsNotTheCluster(t *testing.T) {
	testenv.Slow(t)
	withCopyOfCluster(t, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", ""))
		name := fake.Hosts[3]
		v, err := g.Operator().Site.Observe(g.T.Context(), view.Scope{Subjects: []string{name}})
		require.NoError(g.T, err)
		require.Len(g.T, v.LivingVoters(), 3)
		g.Refusal(g.Operator(), membership.AddMember{Host: name}, "blank-host")

		g.StopEtcd(fake.Hosts[:3]...)
		onCopy := []plan.Procedure{membership.AddMember{Host: name}, fake.Replace(1, 4), fake.To(4), membership.RemoveMember{Host: name}}
		for _, p := range onCopy {
			require.Contains(g.T, g.Refusal(g.Operator(), p, "quorum").Found, "only an etcd on "+name, p.String())
		}
	})
}

func TestACopyInTheInventoryIsNotTheCluster(t *testing.T) {
	testenv.Slow(t)
	withCopyOfCluster(t, func(g *fake.Rig) {
		require.Len(g.T, g.Examine().LivingVoters(), 3)
		g.Must(g.Snapshot())
		require.Len(g.T, g.Look().Admin.Snapshot.Members, 3)
		for _, p := range []plan.Procedure{membership.AddMember{Host: fake.Hosts[3]}, membership.RemoveMember{Host: fake.Hosts[0]}} {
			require.Contains(g.T, g.Refusal(g.Operator(), p, "one-cluster").Found, "separate cluster")
		}

		g.StopEtcd(fake.Hosts[1:3]...)
		require.Equal(g.T, fake.Hosts[3], g.Refusal(g.Operator(), g.Restore(time.Now()), "living-quorum").Host)
		require.NoError(g.T, os.Remove(g.File()))
		g.Refusal(g.Operator(), g.Snapshot(), "quorum")

		g.StopEtcd(fake.Hosts[0])
		_, text := g.Status(g.Operator())
		require.Contains(g.T, text, "split-cluster", "the stopped members' data contradicts the only etcd that answers")
	})
}

// The old hosts vouch for the new ones, so the command that has moved the cluster corrects an outdated inventory.
func TestMigrateCorrectsAnInventoryFromBeforeTheMove(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		old := g.Read()
		g.Must(fake.To(2))
		g.Write(old)
		require.NoError(g.T, os.RemoveAll(filepath.Join(g.Dir, ".etcdrill")))
		g.Must(fake.To(2))
		require.Contains(g.T, g.Read(), fake.Hosts[1])
		require.NotContains(g.T, g.Read(), fake.Hosts[0])
	})
}
