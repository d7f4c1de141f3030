package observe_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// inventoryOf returns the inventory text of a group with these hosts.
func inventoryOf(group, cluster string, names ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "    %s:\n      hosts:\n", group)
	for i, h := range names {
		fmt.Fprintf(&b, "        %q: { etcd_seq: %d }\n", h, i+1)
	}
	fmt.Fprintf(&b, "      vars: { etcd_cluster: %s }\n", cluster)
	return b.String()
}

// members returns the entries of roles, sorted by host.
func members(g *fake.Rig) []string { return strings.Split(g.Roles(), ", ") }

// If hosts are given by name, the advertised URLs and the certificates use the name, and the
// listen URLs use an IP address.
func TestHostsByName(t *testing.T) {
	testenv.Slow(t)
	names := []string{"db-1.example", "db-2.example", "db-3.example", "db-4.example"}
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		for i, n := range names {
			m := g.World.Machine(n)
			m.Addrs = map[string]bool{fmt.Sprintf("10.10.10.%d", 11+i): true, fmt.Sprintf("192.0.2.%d", 11+i): true}
		}
		g.World.Machine(names[2]).Addrs = map[string]bool{"192.0.2.99": true, "198.51.100.7": true} // the name resolves to neither
		g.Write("all:\n  children:\n" + inventoryOf("etcd", "etcd", names[:3]...))
		resolve := func(op *fake.Operator) *fake.Operator {
			op.Site.Resolve = func(_ context.Context, name string) ([]string, error) {
				for i, n := range names {
					if n == name {
						return []string{"203.0.113.1", fmt.Sprintf("10.10.10.%d", 11+i)}, nil
					}
				}
				return nil, fmt.Errorf("no such host %s", name)
			}
			return op
		}
		op := resolve(g.Operator())
		_, err := op.Do(g.Create())
		require.NoError(g.T, err, op.Transcript())
		settle := resolve(g.Operator())
		g.Settle()
		_, err = settle.Do(membership.AddMember{Host: names[3]})
		require.NoError(g.T, err, settle.Transcript())
		require.Equal(g.T, []string{"db-1.example etcd-1 voter", "db-2.example etcd-2 voter", "db-3.example etcd-3 voter", "db-4.example etcd-4 voter"}, members(g))
		require.Contains(g.T, g.Read(), "db-4.example")
		for i, n := range names {
			c, err := config.ParseMember(g.World.Machines[n].File(config.ConfPath).Content)
			require.NoError(g.T, err)
			require.Equal(g.T, "https://"+n+":2380", c.PeerURL)
			require.Equal(g.T, "https://"+n+":2379", c.ClientURL)
			if i == 2 {
				require.Empty(g.T, c.ListenPeer, "all addresses")
				require.Contains(g.T, string(g.World.Machines[n].File(config.ConfPath).Content), `listen-client-urls: "https://0.0.0.0:2379"`)
				continue
			}
			require.Equal(g.T, []string{fmt.Sprintf("https://10.10.10.%d:2380", 11+i)}, c.ListenPeer)
			require.Equal(g.T, []string{fmt.Sprintf("https://10.10.10.%d:2379", 11+i), "https://127.0.0.1:2379"}, c.ListenClient)
			p, err := pki.DirAt(g.Dir + "/files/pki").LoadPair(fmt.Sprintf("etcd-%d", i+1))
			require.NoError(g.T, err)
			require.True(g.T, pki.IssuedTo(p.CertPEM, n))
		}
		last := resolve(g.Operator())
		_, err = last.Do(membership.RemoveMember{Host: names[0], Stamp: fake.StampNow()})
		require.NoError(g.T, err, last.Transcript())
		require.Len(g.T, members(g), 3)
		v, err := resolve(g.Operator()).Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Empty(g.T, report.ReportOf(v).Findings)
	})
}

// Hosts can be IPv6 addresses in any spelling.
func TestHostsByIPv6(t *testing.T) {
	testenv.Slow(t)
	names := []string{"fd00:0::11", "fd00::12", "fd00::13"}
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.World.Machines["fd00::11"] = g.World.Machine(names[0])
		g.Write("all:\n  children:\n" + inventoryOf("etcd", "etcd", names...))
		g.Must(g.Create())
		g.Settle()
		g.Must(membership.AddMember{Host: "fd00::14"})
		require.Equal(g.T, []string{"fd00::11 etcd-1 voter", "fd00::12 etcd-2 voter", "fd00::13 etcd-3 voter", "fd00::14 etcd-4 voter"}, members(g))
		env := string(g.World.Machines["fd00::14"].File(config.EnvPath).Content)
		require.Contains(g.T, env, `ETCDCTL_ENDPOINTS="https://[fd00::11]:2379,https://[fd00::12]:2379,https://[fd00::13]:2379,https://[fd00::14]:2379"`)
		conf := string(g.World.Machines["fd00::14"].File(config.ConfPath).Content)
		require.Contains(g.T, conf, `listen-peer-urls: "https://[fd00::14]:2380"`)
		require.Contains(g.T, conf, "etcd-1=https://[fd00::11]:2380")
		for _, p := range []plan.Procedure{
			membership.RemoveMember{Host: "fd00::11", Stamp: fake.StampNow()}, membership.ReplaceMember{Old: "fd00::11", New: "fd00::15", Stamp: fake.StampNow()},
			membership.RemoveMember{Host: "FD00::14", Stamp: fake.StampNow()},
		} {
			require.Contains(g.T, g.Refusal(g.Operator(), p, "valid-host").Found, " is spelled ")
		}
		g.Refusal(g.Operator(), membership.Migrate{Hosts: []string{"fd00::11", "fd00::15", "fd00::16"}, Stamp: fake.StampNow()}, "valid-hosts")
		g.Must(membership.RemoveMember{Host: "fd00::12", Stamp: fake.StampNow()})
		require.Len(g.T, members(g), 3)
		require.NotContains(g.T, g.Read(), "fd00::12")
		require.Contains(g.T, g.Read(), "fd00:0::11")
	})
}

// The newest snapshot may belong to another group or to an earlier cluster, so status prints
// its cluster ID if it differs.
func TestStatusNamesTheSnapshotsCluster(t *testing.T) {
	r := report.Report{ClusterID: "1f", Snapshot: &view.Saved{ClusterID: 0x1f}}
	require.Contains(t, r.Text(), "\nsnapshot: ")
	r.Snapshot.ClusterID = 0x2a
	require.Contains(t, r.Text(), "\nsnapshot of cluster 2a: ")
}

// Two clusters in one inventory do not affect each other.
func TestSeveralGroups(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write("all:\n  children:\n" + inventoryOf("etcd", "etcd", fake.Hosts[0]) + inventoryOf("etcd-b", "etcd-b", fake.Hosts[1], fake.Hosts[2], fake.Hosts[3]))
		in := func(group string) *fake.Operator {
			op := g.Operator()
			op.Site.Group = group
			return op
		}
		run := func(group string, p plan.Procedure) {
			g.T.Helper()
			op := in(group)
			_, err := op.Do(p)
			require.NoError(g.T, err, op.Transcript())
			g.Settle()
		}
		run("etcd", g.Create())
		run("etcd-b", g.Create())
		before, err := os.ReadFile(g.Dir + "/.etcdrill/cluster-id.etcd")
		require.NoError(g.T, err)
		first := g.World.Machines[fake.Hosts[0]].Dump(func(_ *fake.Machine, p string, n *fake.Node) string { return p + string(n.Content) })
		run("etcd-b", membership.AddMember{Host: fake.Hosts[4]})
		run("etcd-b", membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()})
		v, err := in("etcd-b").Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Empty(g.T, report.ReportOf(v).Findings)
		require.Len(g.T, v.Voters(), 3)
		m, ok := v.At(fake.Hosts[4])
		require.True(g.T, ok)
		require.Equal(g.T, "etcd-b-4", m.Name)
		require.Equal(g.T, first, g.World.Machines[fake.Hosts[0]].Dump(func(_ *fake.Machine, p string, n *fake.Node) string { return p + string(n.Content) }))
		after, err := os.ReadFile(g.Dir + "/.etcdrill/cluster-id.etcd")
		require.NoError(g.T, err)
		require.Equal(g.T, before, after)

		// A host of the other cluster is refused.
		op := in("etcd")
		_, err = op.Do(membership.AddMember{Host: fake.Hosts[3]}) // its etcd_seq is unused in this group
		require.ErrorIs(g.T, err, plan.ErrRefused)
		require.ErrorContains(g.T, err, "cluster ID mismatch")
		// A removal from one cluster is not recorded for the other.
		v, err = in("etcd").Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Empty(g.T, v.Admin.Removed)
	})
}
