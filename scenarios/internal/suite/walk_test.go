package suite

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

// The same seed gives the same random walk.
func TestDraw(t *testing.T) {
	for n := range 50 {
		s := WalkScenario(7, n)
		require.NoError(t, s.Check(), "%s", s.Source())
		require.Equal(t, s.Source(), WalkScenario(7, n).Source())
		require.NotEmpty(t, s.Strikes)
	}
	require.NotEqual(t, WalkScenario(7, 1).Source(), WalkScenario(8, 1).Source())
	met := map[string]bool{}
	for n := range 200 {
		s := WalkScenario(7, n)
		members, blank := []string{fake.Host10, fake.Host11, fake.Host12}, []string{}
		for i := range s.Start.Spares {
			blank = append(blank, rig.BuiltInHost(3+i))
		}
		commands := slices.Concat(s.Start.Before, []string{s.Procedure}, s.Ending.Then[1:])
		require.Equal(t, scenario.SameAgain, s.Ending.Then[0])
		require.GreaterOrEqual(t, len(commands), 2)
		for _, c := range commands {
			words := strings.Fields(c)
			met[words[0]] = true
			var joins, leaves []string
			switch words[0] {
			case "addMember":
				joins = words[1:]
			case "removeMember":
				leaves = words[1:2]
			case "replaceMember":
				leaves, joins = words[1:2], words[2:]
			case "migrate":
				leaves, joins = slices.Clone(members), strings.Split(words[1], ",")
			case "upgrade":
				require.Equal(t, "3.6.18", s.Start.Etcd)
				blank = nil // the spare hosts' etcd is now too old
			}
			require.Subset(t, members, leaves, commands)
			require.Subset(t, blank, joins, commands)
			gone := func(from []string) func(string) bool { return func(h string) bool { return slices.Contains(from, h) } }
			members, blank = append(slices.DeleteFunc(members, gone(leaves)), joins...), slices.DeleteFunc(blank, gone(joins))
		}
	}
	require.Subset(t, slices.Collect(maps.Keys(met)), []string{"addMember", "removeMember", "replaceMember", "migrate", "upgrade", "restart", "defrag", "moveLeader", "rotateCerts"})
	swarms := 0
	for _, row := range Rows() {
		if len(row.Swarm) == 0 {
			continue
		}
		swarms++
		s := scenario.ExpandSwarm(row, 7, scenario.EmbeddedSupports)
		require.NoError(t, s.Check(), "%s", s.Source())
		require.NotEmpty(t, s.Strikes)
		require.Equal(t, s.Source(), scenario.ExpandSwarm(row, 7, scenario.EmbeddedSupports).Source())
		require.NotEqual(t, s.Source(), scenario.ExpandSwarm(row, 8, scenario.EmbeddedSupports).Source())
		// Faults that were already drawn are not drawn again, so shrinking uses the same ones.
		require.Equal(t, s.Source(), scenario.ExpandSwarm(s, 8, scenario.EmbeddedSupports).Source())
	}
	require.Positive(t, swarms)
	require.Equal(t, WalkScenario(7, 1).Source(), scenario.ExpandSwarm(WalkScenario(7, 1), 8, scenario.EmbeddedSupports).Source(), "a walk's own are drawn by number")
}

// A swarm draws only faults that the container lab supports. One unsupported fault would skip
// the whole scenario.
func TestSwarmsOnMachines(t *testing.T) {
	row := scenario.Scenario{Name: "swarm", Procedure: "migrate 10.10.10.13,10.10.10.14,10.10.10.15", Swarm: scenario.StepNames(moveStepsToStrike())}
	kinds := map[string]bool{}
	for seed := range int64(100) {
		for _, k := range scenario.ExpandSwarm(row, seed, scenario.ContainerSupports).Strikes {
			kinds[k.Fault.Kind()] = true
		}
	}
	require.ElementsMatch(t, []string{"kill", "pause", "isolation", "cut", "crash", "reply lost", "operator kill"}, slices.Collect(maps.Keys(kinds)))
}
