package diagnose_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func destroy(g *fake.Rig) { g.Must(lifecycle.DestroyCluster{Clean: new(true), Stamp: fake.StampNow()}) }

func remove(g *fake.Rig, name string) {
	g.Must(membership.RemoveMember{Host: name, Stamp: fake.StampNow()})
}

// Each history begins with a cluster on the first hosts. Then that inventory is used again, with the admin
// host's records and without them.
func TestAMovedClusterIsFound(t *testing.T) {
	testenv.Slow(t)
	h := fake.Hosts
	answersOn := func(hosts ...string) string {
		return "to " + strings.Join(hosts, ", ") + ` \(from \S+, where it answers`
	}
	for name, c := range map[string]struct {
		members int
		history func(g *fake.Rig)
		says    string // a pattern; empty if the cluster has not moved, or is gone
	}{
		"migrated": {3, func(g *fake.Rig) { g.Must(fake.To(4, 5, 6)) }, answersOn(h[3:6]...)},
		"migrated twice": {1, func(g *fake.Rig) {
			g.Must(fake.To(2))
			g.Must(fake.To(4, 5, 6))
		}, answersOn(h[3:6]...)},
		"added and removed": {1, func(g *fake.Rig) {
			g.Must(membership.AddMember{Host: h[1]})
			g.Waive = []string{"spare"}
			remove(g, h[0])
			require.Equal(g.T, fake.ClientURLs(2), g.Env(h[0]))
		}, answersOn(h[1])},
		"the host had no etcdctl.sh": {1, func(g *fake.Rig) {
			delete(g.World.Machines[h[0]].Files, config.EnvPath)
			g.Must(fake.To(2))
		}, answersOn(h[1])},
		"an old host was down, and has its data": {3, func(g *fake.Rig) {
			g.World.Machines[h[2]].PowerOff()
			g.Settle()
			g.Waive = []string{"spare", "references-reachable"}
			remove(g, h[2])
			g.Must(fake.To(4, 5, 6))
			g.World.Machines[h[2]].PowerOn()
			g.Settle()
		}, answersOn(h[3:6]...)},
		"stopped there": {1, func(g *fake.Rig) {
			g.Must(fake.To(2))
			g.StopEtcd(h[1])
		}, "to " + h[1] + " .*, where etcd is installed but does not answer"},
		"the new host is off": {1, func(g *fake.Rig) {
			g.Must(fake.To(2))
			g.World.Machines[h[1]].PowerOff()
		}, "to " + h[1] + " .*, which cannot be asked"},
		"destroyed there": {1, func(g *fake.Rig) {
			g.Must(fake.To(2))
			destroy(g)
		}, ""},
		"moved back and destroyed": {1, func(g *fake.Rig) {
			g.Must(fake.To(2))
			g.Must(fake.To(1))
			destroy(g)
			g.World.Machines[h[1]].PowerOff()
		}, ""},
		"destroyed with a member that is off now": {1, func(g *fake.Rig) {
			g.Must(membership.AddMember{Host: h[1]})
			destroy(g)
			g.World.Machines[h[1]].PowerOff()
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, c.members, func(g *fake.Rig) {
				g.UpWith()
				g.Must(g.Snapshot())
				old := g.Read()
				c.history(g)
				g.Write(old)
				g.Waive = nil
				for range 2 {
					requireMove(g, c.says)
					require.NoError(g.T, os.RemoveAll(filepath.Join(g.Dir, ".etcdrill")))
				}
				if c.says == "" {
					g.Must(g.Create())
				}
			})
		})
	}
}

func requireMove(g *fake.Rig, says string) {
	g.T.Helper()
	for _, op := range []*fake.Operator{g.Operator(), g.Plain()} {
		_, text := g.Status(op)
		if says == "" {
			require.NotContains(g.T, text, "cluster-moved")
			continue
		}
		require.Contains(g.T, text, "cluster-moved")
		require.Regexp(g.T, says, text)
		require.NotRegexp(g.T, "createCluster|restore|addMember", text)
	}
	if says != "" {
		create := g.Create()
		create.Clean = new(true)
		require.Regexp(g.T, says, g.Refusal(g.Operator(), create, "moved-away").Found)
		require.Regexp(g.T, says, g.Refusal(g.Operator(), g.Restore(time.Now()), "moved-away").Found)
	}
}

func TestTheRecordFindsAClusterWhoseOldHostWasPurged(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		g.Must(g.Snapshot())
		old := g.Read()
		g.Must(fake.To(2))
		g.Must(lifecycle.PurgeHost{Host: fake.Hosts[0]})
		g.Write(old)
		requireMove(g, "to "+fake.Hosts[1])
	})
}

// In each case an etcdctl.sh in the inventory names a host outside it.
func TestNoMoveIsReportedWithoutOne(t *testing.T) {
	testenv.Slow(t)
	h := fake.Hosts
	layEnv := func(g *fake.Rig, env config.ClientEnv) {
		g.World.Machines[h[0]].Lay(config.EnvPath, "root", "root", 0o644, string(env.Render()))
		g.World.Machines[h[3]].PowerOff()
	}
	replaceFirst := func(g *fake.Rig, stopped ...string) {
		g.UpWith()
		old := g.Read()
		g.Must(fake.Replace(1, 4))
		g.Write(old)
		g.StopEtcd(stopped...)
	}
	for name, c := range map[string]struct {
		members int
		history func(g *fake.Rig)
	}{
		"a quorum of the hosts has its data":       {3, func(g *fake.Rig) { replaceFirst(g, h[1], h[2]) }},
		"the new member needs one that has stayed": {2, func(g *fake.Rig) { replaceFirst(g, h[1]) }},
		"no member runs, and one has stayed":       {2, func(g *fake.Rig) { replaceFirst(g, h[1], h[3]) }},
		"the host is a client of another cluster": {1, func(g *fake.Rig) {
			layEnv(g, config.ClientEnv{Endpoints: fake.ClientURLs(4), CertFile: config.InfraCertPath})
		}},
		"the host has a member of another cluster": {1, func(g *fake.Rig) {
			endpoints := append(fake.ClientURLs(4), "https://"+h[0]+":12379")
			layEnv(g, config.ClientEnv{Endpoints: endpoints, CertFile: config.ServerCertPath})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, c.members, func(g *fake.Rig) {
				c.history(g)
				requireMove(g, "")
			})
		})
	}
}
