package sop

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

func (g *ground) mask(name string) {
	g.t.Helper()
	require.NoError(g.t, g.operator().Site.onHost(g.t.Context(), name, host.Systemctl{Verb: host.Mask, Unit: config.UnitName}, View{}))
}

func TestHostThatTheFirstReleaseMasked(t *testing.T) {
	testenv.Slow(t)
	h := hosts[3]
	for name, next := range map[string]Procedure{"add": AddMember{Host: h}, "remove": RemoveMember{Host: h, Stamp: "20260101T000000Z"}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 4, func(g *ground) {
				g.up()
				g.must(RemoveMember{Host: h, Stamp: stampNow()})
				m := g.w.machines[h]
				m.files[config.ConfPath] = m.files[config.KeptPath(config.ConfPath)]
				delete(m.files, config.KeptPath(config.ConfPath))
				g.mask(h)
				g.must(next)
				require.False(t, m.masked())
				g.nothingToDo(next)
			})
		})
	}
}

func TestAdministratorsMaskStays(t *testing.T) {
	bubble(t, 4, func(g *ground) {
		g.up()
		p := RemoveMember{Host: hosts[3], Stamp: stampNow()}
		g.must(p)
		g.mask(p.Host)
		g.nothingToDo(p)
	})
}

func TestRemovalSaysWhereTheDataIs(t *testing.T) {
	bubble(t, 4, func(g *ground) {
		g.up()
		p := RemoveMember{Host: hosts[3], Stamp: stampNow()}
		text := strings.Join(strings.Fields(Ending{Procedure: p, Result: g.must(p)}.Text()), " ")
		require.Contains(t, text, "Data set aside on "+p.Host+": /data/etcd/.removed-"+p.Stamp)
		require.Contains(t, text, "Pigsty's etcd-rm.yml deletes")
	})
}
