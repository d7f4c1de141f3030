package engine_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// stopAndStart is a user's procedure that stops each member, makes a directory on its host, and starts it.
type stopAndStart struct{ since time.Time }

func (stopAndStart) String() string { return "stopAndStart" }

func (p stopAndStart) Plan(v view.View) (pl plan.Plan, err error) {
	for _, h := range fake.Hosts[:3] {
		done := plan.All(guard.UnitStartedAfter(h, p.since), guard.MemberComesUp(h), guard.HasLeader)
		if done(v) != nil {
			pl.Stages = append(pl.Stages, plan.Stage{Title: h, Steps: []plan.Step{
				step.StopUnit(v, h),
				step.MakeDir(h, step.DataDirectory(v, h, "/srv/etcd")),
				step.StartUnit(v, h),
				step.WaitUntilAnswers(h, done),
			}})
		}
	}
	return pl, nil
}

var voterFaults = map[string]func(*fake.Machine){
	"crash":     (*fake.Machine).PowerOff,
	"partition": func(m *fake.Machine) { m.Partitioned = true },
}

// otherVoter returns a voter other than the one on a host.
func otherVoter(g *fake.Rig, name string) *fake.Machine {
	return g.World.Machines[fake.Hosts[(slices.Index(fake.Hosts, name)+1)%3]]
}

func requireQuorum(g *fake.Rig, op *fake.Operator, situation string) {
	g.T.Helper()
	g.Settle()
	require.True(g.T, g.Look().Linear, "%s\n%s", situation, op.Transcript())
	for _, h := range fake.Hosts[:3] {
		require.False(g.T, g.World.Machines[h].File(host.LockPath).Exists, "the lock of %s is released", h)
	}
}

// Another voter fails after an action of a procedure that interrupts members. The two that are left must serve
// when the run has ended. It fails at a sample of the actions (all with -exhaustive), and at each from the one
// before the first stop to the first start.
func TestRunUndoesItsOwnStop(t *testing.T) {
	testenv.Slow(t)
	type sweep struct {
		prepare   func(*fake.Rig)
		procedure func(*fake.Rig) plan.Procedure
	}
	sweeps := map[string]sweep{"a user's procedure": {
		(*fake.Rig).UpWith,
		func(*fake.Rig) plan.Procedure { return stopAndStart{time.Now()} },
	}}
	builtIn := []string{
		"restart", "upgrade", "reload and restart", "roll out a name",
		"roll out the data directory", "roll out the WAL directory",
	}
	for _, c := range fake.Sweeps() {
		if slices.Contains(builtIn, c.Name) {
			sweeps[c.Name] = sweep{c.Prepare, func(g *fake.Rig) plan.Procedure { return c.Procedure(g)() }}
		}
	}
	require.Len(t, sweeps, len(builtIn)+1)
	for name, c := range sweeps {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				c.prepare(g)
				g.Settle()
				// run injects a fault after the nth action, and returns the actions.
				run := func(n int, kind string) (actions []engine.Point) {
					cut := g.Clone(filepath.Join(fake.TempDir(g.T), "cut"))
					op := cut.Operator()
					op.Runner.Point = func(pt engine.Point) {
						if pt.State != journal.Answered {
							return
						}
						if actions = append(actions, pt); len(actions) == n {
							voterFaults[kind](otherVoter(cut, pt.Host))
						}
					}
					_, _ = op.Do(c.procedure(cut))
					requireQuorum(cut, op, fmt.Sprintf("%s after action %d", kind, n))
					return actions
				}
				actions := run(0, "no fault")
				first := func(kind plan.ActKind) int {
					return slices.IndexFunc(actions, func(pt engine.Point) bool { return pt.ActKind == kind })
				}
				points := fake.SweepPoints(g, len(actions))
				for n := max(first(plan.ActStopEtcd), 1); n <= first(plan.ActStartEtcd)+1; n++ {
					points = append(points, n)
				}
				slices.Sort(points)
				for _, n := range slices.Compact(points) {
					for kind := range voterFaults {
						run(n, kind)
					}
				}
			})
		})
	}
}

// afterOwnStop prepares a move of the data, and returns an operator that calls do once its first member is stopped.
func afterOwnStop(g *fake.Rig, do func(stopped string)) *fake.Operator {
	g.UpWith()
	g.Ask("etcd_data: /srv/etcd")
	op, isFirst := g.Operator(), true
	op.Runner.Point = func(pt engine.Point) {
		if pt.ActKind == plan.ActCopyData && pt.State == journal.Answered && isFirst {
			isFirst = false
			do(pt.Host)
		}
	}
	return op
}

func TestOwnStopIsUndoneWithoutAQuorum(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		op := afterOwnStop(g, func(h string) { otherVoter(g, h).Partitioned = true })
		before := configurations(g)
		require.Contains(t, g.Refused(op, fake.RollOut(), "member-returns").Found, "and the member serves")
		requireQuorum(g, op, "the stop is undone")
		require.Equal(t, before, configurations(g))
	})
}

func TestOwnStopYieldsToAnotherRun(t *testing.T) {
	testenv.Slow(t)
	for want, otherRun := range map[string]func(g *fake.Rig, h string){
		host.ErrClaimed.Error(): func(g *fake.Rig, h string) {
			g.OnHost(h, host.Claim{Owner: "a colleague", Token: "other"})
		},
		observe.ErrLockLost.Error(): func(g *fake.Rig, _ string) {
			for id := range g.Etcd().Leases {
				g.Etcd().Revoke(id)
			}
			time.Sleep(plan.LockTTL / 2) // its renewal fails
		},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			var stopped string
			op := afterOwnStop(g, func(h string) {
				stopped = h
				otherRun(g, h)
				otherVoter(g, h).Partitioned = true
			})
			_, err := op.Do(fake.RollOut())
			require.ErrorContains(t, err, want)
			require.False(t, g.World.Machines[stopped].Unit().Runs())
		})
	}
}

func TestRefusedRerunUndoesTheStopOfAKilledRun(t *testing.T) {
	testenv.Slow(t)
	for kind, inject := range voterFaults {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.Ask("etcd_data: /srv/etcd")
			g.KillAt(fake.RollOut(), "record the state of the data")
			at := slices.IndexFunc(fake.Hosts[:3], func(h string) bool { return !g.World.Machines[h].Unit().Runs() })
			inject(otherVoter(g, fake.Hosts[at]))
			g.Settle()
			op := g.Operator()
			_, err := op.Do(fake.RollOut())
			require.Error(t, err)
			requireQuorum(g, op, kind)
		})
	}
}

func TestUndoneStopDoesNotWaitForAQuorumThatCannotCome(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		op.Runner.Point = func(pt engine.Point) {
			if pt.ActKind == plan.ActStopEtcd && pt.State == journal.Answered {
				g.World.Machines[fake.Hosts[0]].PowerOff()
				g.World.Machines[fake.Hosts[2]].PowerOff()
			}
		}
		require.Contains(t, g.Refused(op, patching(false), "member-returns").Found, "too few other voters")
		require.True(t, g.World.Machines[fake.Hosts[1]].Unit().Runs())
	})
}
