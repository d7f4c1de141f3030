package sop

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRemedyIsWithheldIfAHostWouldRefuseALaterCommand(t *testing.T) {
	t.Parallel()
	for safeguard, prepare := range map[string]func(m *machine){
		"disk":     func(m *machine) { m.free = 1 << 20 },
		"no-proxy": func(m *machine) { m.env = []string{"HTTPS_PROXY=http://proxy:3128"} },
	} {
		t.Run(safeguard, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.must(g.snapshot())
				prepare(g.w.machines[hosts[2]])
				g.wipeData(hosts[2])
				v := g.examine()
				at, r := laterRefusal(v, v.rebuilding())
				require.NotNil(g.t, r)
				require.Equal(g.t, []string{"addMember", safeguard}, []string{string(v.rebuilding()[at].target), r.Safeguard})
				require.Len(g.t, due(v)[0].remedy, 1, "only the removal")

				g.wipeData(hosts[1])
				d := due(g.examine())[0]
				require.Equal(g.t, majorityLost, d.rule.id)
				require.Empty(g.t, d.remedy)
				require.Regexp(g.t, "stopMember .*, then restore .*safeguard "+safeguard+" would refuse", d.manual)
			})
		})
	}
}
