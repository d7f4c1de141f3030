package step_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

func mask(g *fake.Rig, name string) {
	g.T.Helper()
	require.NoError(g.T, perform.ApplyOnHost(g.T.Context(), g.Operator().Site, name, host.Systemctl{Verb: host.Mask, Unit: config.UnitName}, view.View{}))
}

func TestHostThatTheFirstReleaseMasked(t *testing.T) {
	testenv.Slow(t)
	h := fake.Hosts[3]
	for name, next := range map[string]plan.Procedure{"add": membership.AddMember{Host: h}, "remove": membership.RemoveMember{Host: h, Stamp: "20260101T000000Z"}} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 4, func(g *fake.Rig) {
				g.UpWith()
				g.Must(membership.RemoveMember{Host: h, Stamp: fake.StampNow()})
				m := g.World.Machines[h]
				m.Files[config.ConfPath] = m.Files[config.KeptPath(config.ConfPath)]
				delete(m.Files, config.KeptPath(config.ConfPath))
				mask(g, h)
				g.Must(next)
				require.False(t, m.Masked())
				g.NothingToDo(next)
			})
		})
	}
}

func TestAdministratorsMaskStays(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		p := membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()}
		g.Must(p)
		mask(g, p.Host)
		g.NothingToDo(p)
	})
}

func TestRemovalSaysWhereTheDataIs(t *testing.T) {
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		p := membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()}
		text := strings.Join(strings.Fields(output.Ending{Procedure: p, Result: g.Must(p)}.Text()), " ")
		require.Contains(t, text, "Data set aside on "+p.Host+": /data/etcd/.removed-"+p.Stamp)
		require.Contains(t, text, "Pigsty's etcd-rm.yml would delete")
	})
}

func TestDataSetAsideIsNamedOnAHostThatStaysAClient(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		old := fake.Hosts[0]
		g.Write(fake.WithPostgres(3, []string{old}, nil))
		op, p := g.Operator(), membership.Migrate{Hosts: fake.Hosts[1:4], Stamp: fake.StampNow()}
		res, err := op.Do(p)
		require.NoError(t, err)
		require.Contains(t, op.Printed(p, res, nil), "Data set aside on "+old)
	})
}
