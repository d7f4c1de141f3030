package predict_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
)

func TestRemedyIsWithheldIfAHostWouldRefuseALaterCommand(t *testing.T) {
	t.Parallel()
	for safeguard, prepare := range map[string]func(m *fake.Machine){
		"disk":     func(m *fake.Machine) { m.Free = 1 << 20 },
		"no-proxy": func(m *fake.Machine) { m.Env = []string{"HTTPS_PROXY=http://proxy:3128"} },
	} {
		t.Run(safeguard, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Must(g.Snapshot())
				prepare(g.World.Machines[fake.Hosts[2]])
				g.WipeData(fake.Hosts[2])
				v := g.Examine()
				at, r := predict.LaterRefusal(v, remedy.RebuildMembers(v))
				require.NotNil(g.T, r)
				require.Equal(g.T, []string{"addMember", safeguard}, []string{string(remedy.RebuildMembers(v)[at].Target), r.Safeguard})
				require.Empty(g.T, fake.Due(v)[0].Commands(), "not even the removal")
				require.Contains(g.T, fake.Due(v)[0].Instructions().String(), "safeguard "+safeguard)

				g.WipeData(fake.Hosts[1])
				d := fake.Due(g.Examine())[0]
				require.Equal(g.T, health.MajorityLost, d.Rule.ID)
				require.Empty(g.T, d.Commands())
				require.Regexp(g.T, "stopMember .*, then restore .*safeguard "+safeguard+" would refuse", d.Instructions().String())
			})
		})
	}
}
