package diagnose_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

func TestStatusFailsWhileAPostgresClusterUsesBothAPIs(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.World.Machines[fake.Hosts[2]].Kill() // it may serve the v2 API when it is back
		g.Settle()
		mixed := func() []diagnose.Diagnosed {
			return slices.DeleteFunc(fake.Due(g.Examine()), func(d diagnose.Diagnosed) bool {
				return !strings.Contains(d.Message, "both APIs")
			})
		}
		require.Empty(g.T, mixed())

		g.World.Machines[fake.PgHosts[0]].Replace(config.PatroniPath, "etcd3:", "etcd:")
		found := mixed()
		require.Len(g.T, found, 1)
		require.Contains(g.T, found[0].Message, "v2 on "+fake.PgHosts[0]+", and v3 on "+fake.PgHosts[1])
		pause := found[0].Instructions().Commands()[0]
		require.Equal(g.T, fake.PgHosts[0], pause.Host)
		require.Regexp(g.T, "^patronictl -c "+config.PatroniPath+` pause \S+ --wait$`, pause.Shell)

		g.World.Machines[fake.PgHosts[1]].Replace(config.PatroniPath, "etcd3:", "etcd:")
		require.Empty(g.T, mixed())
		text := report.ReportOf(g.Examine()).Text()
		require.Equal(g.T, 1, strings.Count(text, "patronictl"), text)
	})
}
