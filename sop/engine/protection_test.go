package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestProtectionMovesWithTheCluster(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		g.AskOf(fake.Hosts[0], "etcd_safeguard: true")
		g.Must(fake.To(2))
		g.Refusal(g.Operator(), lifecycle.DestroyCluster{}, safeguard.EtcdSafeguard)
	})
}

func TestLostProtectionIsRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		remove := membership.RemoveMember{Host: fake.Hosts[0]}
		for _, c := range []struct {
			name            string
			all, old, fresh string // the variables of all hosts, of the one that leaves and of the new one
			edit            string
			procedure       plan.Procedure
			lost            string
		}{
			{name: "the only protected host is removed", old: "etcd_safeguard: true", procedure: remove, lost: "etcd_safeguard: true"},
			{name: "so is the only one that may not be cleaned", old: "etcd_clean: no", procedure: remove, lost: "etcd_clean: false"},
			{name: "another host is removed", old: "etcd_safeguard: true", procedure: membership.RemoveMember{Host: fake.Hosts[1]}},
			{name: "the group is protected", all: "etcd_safeguard: true", procedure: remove},
			{name: "nothing is protected", old: "etcd_safeguard: false", procedure: remove},
			{name: "etcdrill writes the new entry", all: "etcd_safeguard: false", old: "etcd_safeguard: true", procedure: fake.Replace(1, 4)},
			{name: "the user writes it", old: "etcd_safeguard: true", edit: "none", procedure: fake.Replace(1, 4), lost: "etcd_safeguard: true"},
			{name: "its host_vars override it", old: "etcd_safeguard: true", fresh: "etcd_safeguard: false", procedure: fake.To(2, 3, 4), lost: "etcd_safeguard: true"},
		} {
			g.Ask(c.all)
			g.AskOf(fake.Hosts[0], c.old)
			g.AskOf(fake.Hosts[3], c.fresh)
			op := g.Operator()
			op.Site.Edit = c.edit
			pl, v, err := op.Runner.Explain(g.T.Context(), c.procedure)
			require.NoError(t, err, c.name)
			text := fmt.Sprint(pl.Objections(v))
			require.Equal(t, c.lost != "", strings.Contains(text, "only hosts that leave have "+c.lost), "%s: %s", c.name, text)
			require.NotContains(t, fmt.Sprint(pl.Objections(v, safeguard.ProtectionKept)), "only hosts that leave", c.name)
		}
	})
}
