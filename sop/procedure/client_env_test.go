package procedure_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// withComments appends the test inventory's comments to the host lines that an edit added.
func withComments(text string, n int) string {
	lines := strings.Split(text, "\n")
	for i, l := range lines {
		for k := range n {
			if strings.TrimSpace(l) == fmt.Sprintf("%s: { etcd_seq: %d }", fake.Hosts[k], k+1) {
				lines[i] = fmt.Sprintf("        %s: { etcd_seq: %d } # host %d", fake.Hosts[k], k+1, k+1)
			}
		}
	}
	return strings.Join(lines, "\n")
}

// gone checks the state of a host whose member was removed.
func gone(g *fake.Rig, name string) {
	g.T.Helper()
	time.Sleep(2 * time.Second)
	m := g.World.Machines[name]
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	g.World.Tick()
	u := m.Unit()
	require.NotContains(g.T, []string{"enabled", "masked"}, u.Enabled)
	require.Nil(g.T, m.Files[config.ConfPath], "it cannot start")
	require.NotNil(g.T, m.Files[config.KeptPath(config.ConfPath)], "its configuration is kept")
	require.False(g.T, u.Runs())
	d := m.DirFacts("/data/etcd")
	require.Empty(g.T, d.Entries)
	require.Len(g.T, d.Aside, 1, "its data is kept")
	require.NotContains(g.T, g.Read(), name)
}

// operatorKnowing creates a run for which alias is another SSH name of the host name.
func operatorKnowing(g *fake.Rig, alias, name string) *fake.Operator {
	op := g.Operator()
	all := op.Site.Hosts
	op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
		if spec.Name == alias {
			spec.Name = name
		}
		return all(spec)
	}
	return op
}

var _ host.Host = (*fake.Host)(nil)

// etcdPIDs returns the PIDs of the first three members.
func etcdPIDs(g *fake.Rig) (all []int) {
	for _, h := range fake.Hosts[:3] {
		all = append(all, g.World.Machines[h].Unit().PID)
	}
	return all
}
