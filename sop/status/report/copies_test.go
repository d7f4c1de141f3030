package report_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// A restored cluster begins at term 1, so the data that the restore set aside has a higher term.
func TestStatusTakesTheReferenceCopyFromTheCurrentCluster(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.World.TracksData = true
		g.UpWith()
		cluster := g.Etcd()
		cluster.Head, cluster.Revision = cluster.Head+1, cluster.Revision+1
		cluster.Writes = append(cluster.Writes, fake.ClientWrite{Revision: cluster.Revision, Index: cluster.Head})
		g.Settle()
		g.Lose(fake.Hosts[:2]...)
		g.Settle()
		v, err := diagnose.Examine(g.T.Context(), g.Operator().Site)
		require.NoError(t, err)
		v.Survey.SetAside = []copies.Copy{{Kind: copies.SetAside, Host: fake.Hosts[0], Path: "/data/etcd/old", Cluster: 7, Term: 90, Last: 900, Commit: 900}}
		relations := map[string]string{}
		for _, c := range report.ReportOf(v).Copies {
			relations[c.Host] = c.Relation
		}
		require.Equal(t, "unrelated", relations[fake.Hosts[0]])
		require.Equal(t, "reference", relations[fake.Hosts[2]])
	})
}
