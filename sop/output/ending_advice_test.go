package output_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

// refusedOnOneLine runs a procedure that must be refused, and returns what it prints without line breaks.
func refusedOnOneLine(g *fake.Rig, p plan.Procedure) string {
	op := g.Operator()
	res, err := op.Do(p)
	require.ErrorIs(g.T, err, plan.ErrRefused)
	return strings.Join(strings.Fields(op.Printed(p, res, err)), " ")
}

func TestHintSaysThatItsCommandWouldBeRefused(t *testing.T) {
	for voters, isRefused := range map[int]bool{3: true, 5: false} {
		fake.InFakeTime(t, voters, func(g *fake.Rig) {
			g.UpWith()
			text := refusedOnOneLine(g, membership.AddMember{Host: fake.Hosts[1]})
			require.Contains(t, text, "etcdrill removeMember "+fake.Hosts[1])
			require.Equal(t, isRefused, strings.Contains(text, "Safeguard spare would refuse removeMember now"), text)
		})
	}
}

func TestRefusalBecauseOfAStoppedVoterAdvisesToStartIt(t *testing.T) {
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		g.StopEtcd(fake.Hosts[1])
		g.Settle()
		for _, p := range []plan.Procedure{
			membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()},
			maintenance.MoveLeadership{To: fake.Hosts[1]},
		} {
			text := refusedOnOneLine(g, p)
			require.Contains(t, text, "Go on: etcdrill startMember "+fake.Hosts[1])
			require.NotContains(t, text, "addMember")
		}
	})
}

func TestDowngradeIsAdvisedByOneMinorVersion(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.7.3")
		g.UpWith()
		require.Regexp(t, `first: etcdrill upgrade 3\.6\.\d+ -downgrade`, refusedOnOneLine(g, maintenance.Upgrade{Version: "3.5.16"}))
	})
}
