package engine_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// Each procedure is killed at a sample of its kill points (all of them with -exhaustive) and
// then run again. The final state must equal that of an uninterrupted run. It is also interrupted
// at those points, and given up.
func TestKillSweep(t *testing.T) {
	testenv.Slow(t)
	for _, c := range fake.Sweeps() {
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, c.Hosts, func(g *fake.Rig) {
				c.Prepare(g)
				whole := g.Clone(filepath.Join(fake.TempDir(g.T), "whole"))
				points := whole.Count(c.Procedure(whole)(), c.Waive...)
				whole.Settle()
				want := whole.Dump()
				for _, n := range fake.SweepPoints(g, points) {
					sweepWayBack(g, n, c.Procedure, c.Waive)
					cut := g.Clone(filepath.Join(fake.TempDir(g.T), fmt.Sprint(n)))
					p, op := c.Procedure(cut), cut.Operator()
					op.Runner.Waive = c.Waive
					died, at, err := op.DieAt(n, p())
					require.NoError(g.T, err, "point %d\n%s", n, op.Transcript())
					require.True(g.T, died, "point %d was not reached", n)
					again := cut.Operator()
					again.Runner.Waive = c.Waive
					_, err = again.Do(p())
					require.NoError(g.T, err, "killed at %+v, then\n%s", at, again.Transcript())
					require.False(g.T, slices.ContainsFunc(slices.Concat(op.Consent, again.Consent), namesUnknownEtcd), "killed at %+v", at)
					cut.Settle()
					require.Equal(g.T, want, cut.Dump(), "killed at %+v", at)
					empty, err := cut.Operator().Do(p())
					require.NoError(g.T, err)
					require.True(g.T, empty.Plan.Empty(), "killed at %+v, run again, and there is still something to do", at)
					require.Empty(g.T, cut.World.CutOff, "killed at %+v", at)
					require.NoError(g.T, os.RemoveAll(cut.Dir))
				}
			})
		})
	}
}

// sweepWayBack follows the last lines of a run that is interrupted at point n. A run that was killed
// there prints nothing, so the next run has to know the way back to where the first began.
func sweepWayBack(g *fake.Rig, n int, procedure func(*fake.Rig) func() plan.Procedure, waive []string) {
	try := func(isKilledFirst bool) advice.Command {
		cut := g.Clone(filepath.Join(fake.TempDir(g.T), "back"))
		defer func() { require.NoError(g.T, os.RemoveAll(cut.Dir)) }()
		operator := func() *fake.Operator {
			op := cut.Operator()
			op.Runner.Waive = waive
			return op
		}
		start, p, at := cut.Baseline(), procedure(cut), n
		if isKilledFirst {
			_, _, err := operator().DieAt(n, p())
			require.NoError(g.T, err)
			cut.Settle()
			at = 1
		}
		ending := operator().InterruptAt(at, p())
		if ending != "" {
			cut.GiveUp(fmt.Sprintf("at point %d, killed first: %t\n%s", n, isKilledFirst, ending), start)
		}
		return fake.GiveUpCommand(ending)
	}
	if try(false).Calls(advice.TargetMigrate, advice.TargetRemoveMember, advice.TargetUpgrade) {
		try(true)
	}
}
