package engine_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// connectClients gives the second member one client that uses the first member too, and one that does not.
func connectClients(g *fake.Rig) {
	g.World.Machines[fake.Hosts[0]].Callers = []string{"10.10.10.51:4000"}
	g.World.Machines[fake.Hosts[1]].Callers = []string{"10.10.10.50:4000", "10.10.10.51:4001"}
}

func TestAClientKeepsItsOnlyMember(t *testing.T) {
	testenv.Slow(t)
	const stamp = "20260102T150405Z"
	for _, p := range []plan.Procedure{
		membership.RemoveMember{Host: fake.Hosts[1], Stamp: stamp},
		membership.ReplaceMember{Old: fake.Hosts[1], New: fake.Hosts[4], Stamp: stamp},
		maintenance.StopMember{Hosts: []string{fake.Hosts[1]}},
	} {
		fake.InFakeTime(t, 4, func(g *fake.Rig) {
			g.UpWith()
			connectClients(g)
			r := g.Refusal(g.Operator(), p, safeguard.StaleClients)
			require.Equal(t, "these clients are connected only to this member: 10.10.10.50 (1 connection)", r.Found)

			op := g.Operator()
			op.Runner.Waive = []string{safeguard.StaleClients}
			g.MustAs(op, p)
		})
	}
}

func TestAClientBlocksNoHarmlessWork(t *testing.T) {
	for name, work := range map[string]func(g *fake.Rig) plan.Procedure{
		"a restart": func(*fake.Rig) plan.Procedure { return maintenance.Restart{Since: time.Now()} },
		"the stop of a member whose client uses another too": func(*fake.Rig) plan.Procedure {
			return maintenance.StopMember{Hosts: []string{fake.Hosts[0]}}
		},
		"the stop of a corrupt member": func(g *fake.Rig) plan.Procedure {
			g.Alarm(fake.Hosts[1])
			return maintenance.StopMember{Hosts: []string{fake.Hosts[1]}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				connectClients(g)
				g.Must(work(g))
			})
		})
	}
}

func TestWhichStopsLast(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		connectClients(g)
		h := fake.Hosts[1]
		row := func(situation string, isRefused bool, all acts) {
			p := ownProcedure(func(view.View) plan.Plan { return withActs(plan.Plan{}, all) })
			pl, v, err := g.Operator().Runner.Explain(g.T.Context(), p)
			require.NoError(t, err)
			require.Equal(t, isRefused, objection(pl, v, safeguard.StaleClients) != nil, situation)
		}
		row("a stop", true, acts{stopOn(h)})
		row("a stop, and then a start", false, acts{stopOn(h), startOn(h)})
		row("a stop, and the start of another member", true, acts{stopOn(h), startOn(fake.Hosts[0])})
		row("a command in between", true, acts{stopOn(h), plan.On{Host: h, Act: host.Command{Args: []string{"fsck", "/dev/sdb"}}}, startOn(h)})
	})
}

func TestEnableAuthKeepsUnknownClients(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.GiveClientsLogin("pg")
		g.World.Machines[fake.Hosts[1]].Callers = []string{"10.10.10.50:4000", fake.PgHosts[0] + ":4001"}
		r := g.Refusal(g.AsRoot(), auth.EnableAuth{}, safeguard.UnknownClients)
		require.Contains(t, r.Found, "10.10.10.50 is connected to "+fake.Hosts[1])
		require.NotContains(t, r.Found, fake.PgHosts[0])

		op := g.AsRoot()
		op.Runner.Waive = []string{safeguard.UnknownClients}
		g.MustAs(op, auth.EnableAuth{})
		g.MustAs(g.AsRoot(), auth.EnableAuth{}) // they have not been locked out by this run
	})
}
