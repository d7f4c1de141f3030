package engine_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestOneMachineUnderTwoNamesIsRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		machines := g.World.Machines
		third := machines[fake.Hosts[2]]
		machines[fake.Hosts[2]] = machines[fake.Hosts[1]]
		g.Refusal(g.Operator(), g.Create(), safeguard.ValidHosts)

		machines[fake.Hosts[2]] = third
		g.UpWith()
		machines[fake.Hosts[4]] = machines[fake.Hosts[3]]
		for _, p := range []plan.Procedure{membership.AddMember{Host: fake.Hosts[3] + "," + fake.Hosts[4]}, fake.To(4, 5, 6)} {
			r := g.Refusal(g.Operator(), p, safeguard.ValidHosts)
			require.Contains(t, r.Found, fake.Hosts[3]+" and "+fake.Hosts[4])
		}
	})
}

func TestHostThatIsOffIsNotToldToInstallEtcd(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		check := func(p plan.Procedure) {
			pl, v, err := g.Operator().Runner.Explain(g.T.Context(), p)
			require.NoError(t, err)
			needs := pl.Needs
			for _, s := range pl.Steps() {
				needs = append(needs, s.Needs...)
			}
			for _, s := range needs {
				for _, r := range plan.RefusalsIn(s.Holds(v)) {
					require.NotContains(t, r.Hint.String(), "install", "%s: %s", p, s.Name)
				}
			}
			r := g.Refusal(g.Operator(), p, safeguard.Reachable)
			require.Contains(t, r.Hint.String(), "check that the host is up")
		}
		g.UpWith()
		g.World.Machines[fake.Hosts[3]].PowerOff()
		check(membership.AddMember{Host: fake.Hosts[3]})
		check(fake.Replace(1, 4))
	})
}
