package output_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestAPortTestFromBeforeTheStartIsNoFirewall(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.StopEtcd(fake.Hosts[:3]...)
		g.WipeData(fake.Hosts[1])
		time.Sleep(time.Minute)
		p := maintenance.StartMember{Hosts: []string{fake.Hosts[0], fake.Hosts[2]}}
		result := g.Must(p)
		started := view.WithoutScheme(result.View.PeerURL(fake.Hosts[0]))
		for i := range result.View.Hosts {
			result.View.Hosts[i].Facts.Dials = map[string]string{started: "connection refused"}
		}
		text := output.Ending{Procedure: p, Result: result}.Text()
		require.Contains(g.T, text, "removeMember "+fake.Hosts[1])
		require.NotContains(g.T, text, "firewall")
	})
}
