package procedure_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestCreateCluster(t *testing.T) {
	for _, n := range []int{1, 3, 5} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			fake.InFakeTime(t, n, func(g *fake.Rig) {
				seqs := []int{1, 2, 3, 4, 5}[:n]
				p := g.Create()
				g.Must(p)
				require.Equal(g.T, fake.VotersText(seqs...), g.Roles())
				g.ReferencesName(seqs...)
				require.Equal(g.T, p.Token, g.Conf(fake.Hosts[0]).Token)
				require.Empty(g.T, g.Etcd().Keys, "lock and probes are gone")
				for _, h := range fake.Hosts[:n] {
					require.Empty(g.T, g.World.Machines[h].Claim.Token, "the lock of %s", h)
				}
				g.NothingToDo(g.Create())
			})
		})
	}
}

// With -clean=true, an admin host that has never seen the cluster also rebuilds it.
func TestCreateCleanFromAnotherAdminHost(t *testing.T) {
	yes := true
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		first := g.OnlyID()
		require.NoError(t, g.Operator().Site.StateDir().ForgetCluster())
		p := g.Create()
		p.Clean = &yes
		op := g.Operator()
		_, err := op.Do(p)
		require.NoError(t, err, op.Transcript())
		require.Len(t, op.Consent, 1)
		require.NotEqual(t, first, g.OnlyID())
	})
}

// A user may add -clean=true when rerunning an interrupted createCluster. The rerun finishes
// that cluster, although its token is from the earlier run.
func TestCreateCleanFinishesACreationThatWasCutOff(t *testing.T) {
	yes := true
	for _, title := range []string{"start etcd", "set initial-cluster-state to existing"} {
		t.Run(title, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				first := g.Create()
				g.KillAt(first, title)
				p := g.Create()
				p.Clean = &yes
				op := g.Operator()
				_, err := op.Do(p)
				require.NoError(t, err, op.Transcript())
				require.Empty(t, op.Consent, "nothing is set aside")
				require.Equal(t, view.ExpectedClusterID(g.Look(), first.Token), g.OnlyID())
			})
		})
	}
}

// A host that is unreachable during one observation is still a wanted member. Its steps are
// not skipped, and the error names the host.
func TestCreateDoesNotPassOverASilentHost(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		op := g.Operator()
		g.World.Hazards = func(where, what string) fake.Fault {
			if where == fake.Hosts[2] && strings.HasPrefix(what, "systemctl start") {
				g.World.Machines[fake.Hosts[2]].Reach = false // while the other two elect a leader
				return fake.Fault{Drop: true}
			}
			return fake.Fault{}
		}
		_, err := op.Do(g.Create())
		require.ErrorContains(g.T, err, fake.Hosts[2])
		require.NotContains(g.T, op.Transcript(), "set initial-cluster-state", "two of three are no cluster as wanted\n%s", op.Transcript())
		require.Contains(g.T, op.Transcript(), "done      wait until the member answers "+fake.Hosts[0], "they do answer\n%s", op.Transcript())
		g.World.Hazards = nil
		g.World.Machines[fake.Hosts[2]].Reach = true
		g.Must(g.Create())
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
	})
}

// A cluster whose disks are not mounted, for example after a power loss, still exists. It is
// neither ignored nor replaced without confirmation.
func TestCreateWhereTheDisksAreNotMounted(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lose(fake.Hosts[:3]...)
		time.Sleep(2 * time.Second)
		g.Write(fake.InventoryText(3, "", "        etcd_safeguard: true\n"))
		g.Refusal(g.Operator(), g.Create(), "etcd_safeguard")
		g.Refusal(g.Operator(), lifecycle.DestroyCluster{Stamp: fake.StampNow()}, "etcd_safeguard")
		g.Write(fake.InventoryText(3, "", ""))
		op := g.Operator()
		_, err := op.Do(g.Create())
		require.NoError(t, err, op.Transcript())
		require.Len(t, op.Consent, 1)
		require.Contains(t, strings.Join(op.Consent[0].Lines(), "\n"), "NO DATA: "+fake.Hosts[0]+" is set up for a member")
	})
}

// A short-lived certificate passes the preflight check as long as half of its validity
// remains.
func TestShortLivedCertificates(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "        cert_validity: 30d\n"))
		g.UpWith()
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		time.Sleep(16 * 24 * time.Hour)
		g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[4]}, "certificates")
		g.Must(rotation.RotateCerts{Since: time.Now()})
		g.Must(maintenance.Restart{Since: time.Now()})
	})
}

// An outdated inventory does not create a cluster on the former members' hosts. The admin host
// remembers the cluster, which now runs on other hosts.
func TestCreateWhereTheClusterHasMovedAway(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		old := g.Read()
		g.Must(fake.To(4, 5, 6))
		g.Write(old)
		r := g.Refusal(g.Operator(), g.Create(), "moved-away")
		require.Contains(g.T, r.Hint.String(), fake.Hosts[3])
		require.Equal(g.T, fake.VotersText(4, 5, 6), g.Roles())
		g.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		require.Equal(g.T, fake.VotersText(4, 5, 6), g.Roles(), "it is only forgotten")
		g.Refusal(g.Operator(), g.Create(), "moved-away")
		g.Waive = []string{"moved-away"}
		g.Must(g.Create())
	})
}

func TestRebuildWarnsOfANewName(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Write(strings.Replace(g.Read(), "etcd_seq: 2", "etcd_seq: 4", 1))
		p := g.Create()
		p.Clean = new(true)
		pl, err := p.Plan(g.LookAtHosts())
		require.NoError(t, err)
		require.Contains(t, pl.WarningTexts(), "the member on "+fake.Hosts[1]+" is renamed from etcd-2 to etcd-4; "+
			"to keep its name, set etcd_member_name in the inventory")
	})
}
