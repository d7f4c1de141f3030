package sop

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTakingDownWarnsOfDataInAnotherDirectory(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		for _, p := range []Procedure{DestroyCluster{Stamp: stampNow()}, PurgeCluster{Since: time.Now()}, g.create(), g.restore(time.Now())} {
			for data, warned := range map[string]bool{"/data/etcd": false, "/srv/etcd": true} {
				g.beside("group_vars/etcd.yml", "etcd_data: "+data+"\n")
				plan, _, err := g.operator().Runner.Explain(g.t.Context(), p)
				require.NoError(g.t, err, p)
				require.Equal(g.t, warned, strings.Contains(strings.Join(plan.Warnings, "\n"), "has its data in /data/etcd, and the inventory says"), "%s with %s", p, data)
			}
		}
	})
}
