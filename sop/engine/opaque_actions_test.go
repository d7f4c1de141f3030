package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

func commandOn(name string, args ...string) plan.Act {
	return plan.On{Host: name, Act: host.Command{Args: args}}
}

func rebootOn(name string) plan.Act {
	return plan.On{Host: name, Act: host.Command{Args: []string{"reboot"}, TakesDown: true}}
}

func TestRulesOfACommand(t *testing.T) {
	const a, b, c = viewtest.A, viewtest.B, viewtest.C
	voters := viewtest.Voters
	row := func(situation string, site *viewtest.Site, all acts, name string, isRefused bool, changes ...func(*plan.Plan)) {
		v := site.View()
		require.Equal(t, isRefused, objection(initialPlanOf(t, v, all, changes...), v, name) != nil, situation)
	}
	patch := commandOn(b, "patch")
	row("a command", voters(3), acts{patch}, safeguard.Quorum, false)
	row("a reboot", voters(3), acts{rebootOn(b)}, safeguard.Votes, false)
	row("a reboot while a voter is down", voters(3).Stop(c), acts{rebootOn(b)}, safeguard.Votes, true)
	row("a reboot while the plan has stopped another", voters(3), acts{stopOn(c), rebootOn(b)}, safeguard.Votes, true)
	row("two reboots at once", voters(3), acts{rebootOn(b), rebootOn(c)}, safeguard.Votes, true, inParallel)
	row("another command while a voter is down", voters(3).Stop(c), acts{patch}, safeguard.Votes, false)
	row("a command without a quorum", voters(3).Stop(b, c), acts{patch}, safeguard.Quorum, true)
	row("in a plan for an outage", voters(3).Stop(b, c), acts{patch}, safeguard.Quorum, false, withoutCluster)
	row("on one of two voters", voters(2).Stop(b), acts{patch}, safeguard.Quorum, false)
	row("a built-in action without a quorum", voters(3).Stop(b, c), acts{startOn(b)}, safeguard.Quorum, false)

	call := plan.CallEtcd{Summary: "call", Func: func(context.Context, *clientv3.Client) error { return nil }}
	row("a function", voters(3), acts{call}, safeguard.Quorum, false)
	row("a function without a quorum", voters(3).Stop(b, c), acts{call}, safeguard.Quorum, true)
	row("after a start of the cluster", voters(3).Stop(b, c), acts{call}, safeguard.Quorum, false, withoutCluster)
	row("a wrong password", voters(3).Deny(a, b, c), acts{call}, safeguard.Auth, true)
	row("a mistyped host", voters(3), acts{commandOn(viewtest.E, "patch")}, safeguard.KnownHost, true)
	row("a host that is down", voters(3).Lose(b), acts{patch}, safeguard.Reachable, true)
	other := voters(3).Edit(viewtest.OnAdminHost(func(a *view.AdminView) { a.ClusterID = 7 }))
	row("another cluster than the recorded one", other, acts{patch}, guard.ClusterIDAsRecorded().Name, true)
	forced := voters(3).Edit(viewtest.ConfLine(b, "force-new-cluster: true"))
	row("a reboot into force-new-cluster", forced, acts{rebootOn(b)}, safeguard.SafeSettings, true)
	row("a reboot of a member without data", voters(3).Stop(a).Wipe(a), acts{rebootOn(a)}, safeguard.MemberData, true)
	dependent := voters(3).Edit(viewtest.UnitOn(b, func(u *host.Unit) {
		u.Dependents = []host.Dependent{fake.Dependent(config.PatroniUnit, requiresEtcd)}
	}))
	row("Patroni goes down with the member", dependent, acts{rebootOn(b)}, safeguard.DependentUnits, true)
	row("the member stays up", dependent, acts{patch}, safeguard.DependentUnits, false)
}

func TestPlanOfOpaqueActions(t *testing.T) {
	v := viewtest.Voters(3).View()
	call := plan.CallEtcd{Summary: "write a key", Func: func(context.Context, *clientv3.Client) error { return nil }}
	pl := initialPlanOf(t, v, acts{commandOn(viewtest.B, "echo", "a b"), rebootOn(viewtest.B), call}, func(p *plan.Plan) {
		p.ReadOnly = true
		p.Stages[0].Steps[0].Host = ""
		step.Batched(p.Stages[0].Steps...)
	})
	require.Equal(t, []string{
		"etcdrill does not know what your own commands and functions do",
		"etcdrill does not know what this command does, except that it takes the member down: run reboot on " + viewtest.B,
	}, pl.WarningTexts())
	require.False(t, pl.ReadOnly, "it takes the lock")
	require.Equal(t, viewtest.B, pl.Steps()[0].Host)
	require.False(t, pl.Steps()[0].Batched)

	invalid := acts{commandOn(viewtest.B), commandOn("", "true"), plan.CallEtcd{Summary: "nothing"}, plan.CallEtcd{Func: call.Func}}
	for _, a := range invalid {
		_, err := rules.InitialPlan(ownProcedure(func(view.View) plan.Plan { return withActs(plan.Plan{}, acts{a}) }), v)
		require.ErrorContains(t, err, "the plan is invalid")
	}
}

// patching stops the second member, runs a command that creates markerFile, and starts the member.
func patching(takesDown bool) plan.Procedure {
	h := fake.Hosts[1]
	return markingProcedure{func(v view.View) plan.Plan {
		isMarked := guard.HasContent(h, markerFile, nil)
		stop := step.StopUnit(v, h)
		stop.Until = plan.AnyOf(isMarked, stop.Until)
		touch := host.Command{Args: []string{"touch", markerFile}, TakesDown: takesDown}
		return plan.Plan{Stages: []plan.Stage{{Title: "patch", Steps: []plan.Step{
			stop,
			step.OnHost(plan.StepWaitMember, "patch", h, touch, isMarked),
			maintenance.StartMemberStep(v, h),
		}}}}
	}}
}

func TestOutcomesOfACommand(t *testing.T) {
	testenv.Slow(t)
	const touch, start = "run touch " + markerFile, "systemctl start etcd.service"
	const await, restart = "wait until no command runs", "systemctl restart etcd.service"
	for situation, c := range map[string]struct {
		fault fake.Fault
		fails bool
		sent  []string
	}{
		"it succeeds":                      {sent: []string{await, touch, start}},
		"its connection breaks":            {fault: fake.Fault{Lost: true}, sent: []string{await, touch, start}},
		"it breaks, and nothing is to see": {fault: fake.Fault{Drop: true}, fails: true, sent: []string{await, await, restart}},
		"it fails":                         {fault: fake.Fault{Err: errors.New("exit status 1")}, fails: true, sent: []string{await, await, restart}},
	} {
		for _, takesDown := range []bool{false, true} {
			t.Run(fmt.Sprint(situation, takesDown), func(t *testing.T) {
				fake.InFakeTime(t, 3, func(g *fake.Rig) {
					g.UpWith()
					g.World.Hazards = func(_, what string) fake.Fault {
						if what == touch {
							return c.fault
						}
						return fake.Fault{}
					}
					before, op := len(g.World.Sent), g.Operator()
					_, err := op.Do(patching(takesDown))
					require.Equal(t, c.fails, err != nil, "%v\n%s", err, op.Transcript())
					var sent []string
					for _, act := range g.Acts(before) {
						if act = strings.TrimSuffix(act, " on "+fake.Hosts[1]); slices.Contains([]string{touch, start, await, restart}, act) {
							sent = append(sent, act)
						}
					}
					require.Equal(t, c.sent, sent)
					require.True(t, g.Look().AllMembersServe())
					require.NoFileExists(t, rollbackRecord(g))
				})
			})
		}
	}
}

func TestNoCommandBeginsWhileTheStopCostsTheQuorum(t *testing.T) {
	testenv.Slow(t)
	for kind, inject := range voterFaults {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			op := g.Operator()
			op.Runner.Point = func(pt engine.Point) {
				if pt.ActKind == plan.ActStopEtcd && pt.State == journal.Answered {
					inject(otherVoter(g, pt.Host))
				}
			}
			g.Refused(op, patching(false), safeguard.MemberReturns)
			requireQuorum(g, op, kind)
			require.False(t, g.World.Machines[fake.Hosts[1]].File(markerFile).Exists)
		})
	}
}

func TestFunctionRunsUnderTheLockAndNotInADryRun(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		pending := errors.New("the key is not written")
		write := plan.CallEtcd{Summary: "write a key", Func: func(ctx context.Context, c *clientv3.Client) error {
			defer c.Close()
			lock, err := c.Get(ctx, view.LockKey)
			require.NoError(t, err)
			require.Len(t, lock.Kvs, 1)
			_, pending = c.Put(ctx, "/mine", "1")
			return pending
		}}
		p := ownProcedure(func(view.View) plan.Plan {
			s := plan.Step{ID: plan.StepWaitMember, Title: "write", Act: write, Until: func(view.View) error { return pending }}
			return plan.Plan{Stages: []plan.Stage{{Title: "write", Steps: []plan.Step{s}}}}
		})
		op := g.Operator()
		_, _, err := op.Runner.ExplainFully(g.T.Context(), p)
		require.NoError(t, err)
		_, err = op.Runner.Preflight(g.T.Context(), p)
		require.NoError(t, err)
		require.NotContains(t, g.Etcd().Keys, "/mine")

		g.MustAs(op, p)
		require.Contains(t, g.Etcd().Keys, "/mine")
		require.True(t, slices.ContainsFunc(op.Records, func(r journal.Record) bool {
			return r.State == journal.Recorded && r.ActKind == plan.ActCallEtcd && r.Act == write.Summary
		}))
	})
}

func TestCommandsNeedAQuorumBeforeTheFirstChange(t *testing.T) {
	needs := func(site *viewtest.Site, changes ...func(*plan.Plan)) bool {
		pl := initialPlanOf(t, site.View(), acts{commandOn(viewtest.A, "patch"), startOn(viewtest.B)}, changes...)
		return slices.ContainsFunc(pl.Needs, func(s plan.Safeguard) bool { return s.Name == safeguard.Quorum })
	}
	require.True(t, needs(viewtest.Voters(3).Stop(viewtest.B, viewtest.C).Leaderless()))
	require.False(t, needs(viewtest.Voters(3).Stop(viewtest.B, viewtest.C).Leaderless(), firstStepIsDone), "only the start is left")
	require.False(t, needs(viewtest.Voters(3)))
}

func TestLossOfTheQuorumDuringACommandIsReportedAtOnce(t *testing.T) {
	testenv.Slow(t)
	warning := "etcd has lost its quorum, and the member on " + fake.Hosts[1] + " stays stopped"
	for _, losesVoter := range []bool{true, false} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.World.Hazards = func(name, what string) fake.Fault {
				isCommand := strings.HasPrefix(what, "run touch")
				if isCommand && losesVoter {
					otherVoter(g, name).Partitioned = true
				}
				return fake.Fault{Lost: isCommand} // it takes until its timeout
			}
			op := g.Operator()
			_, _ = op.Do(patching(false))
			requireQuorum(g, op, "after the command")
			isWarning := func(r journal.Record) bool { return strings.HasPrefix(r.Detail, warning) }
			at := slices.IndexFunc(op.Records, isWarning)
			require.Equal(t, losesVoter, at >= 0, op.Transcript())
			if losesVoter {
				require.Equal(t, plan.ActCommand, op.Records[at-1].ActKind)
				require.Less(t, op.Records[at].Time.Sub(op.Records[at-1].Time), 15*time.Second)
			}
		})
	}
}

func TestRebootIsCheckedWithTheUnitOnTheDisk(t *testing.T) {
	const b, dropIn = viewtest.B, config.JoinDropInDir + "/forced.conf"
	pl := initialPlanOf(t, viewtest.Voters(3).View(), acts{rebootOn(b), restartOn(b)})
	forced := "[Service]\nExecStart=\nExecStart=/usr/bin/etcd --force-new-cluster\n"
	later := viewtest.Voters(3).Edit(
		viewtest.FileOn(b, dropIn, viewtest.TextFile(forced)),
		viewtest.UnitOn(b, func(u *host.Unit) {
			u.DropIns = []string{dropIn}
			u.Stale = true
		}),
	).View()
	refuses := func(s plan.Step) bool {
		return objection(plan.Plan{Needs: s.Needs}, later, safeguard.SafeSettings) != nil
	}
	require.True(t, refuses(pl.Steps()[0]))
	require.False(t, refuses(pl.Steps()[1]), "a restart uses the unit that is loaded")
}

func TestMemberThatAFailedCommandHasStartedKeepsRunning(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		hasFailed := false
		g.World.Hazards = func(name, what string) fake.Fault {
			if strings.HasPrefix(what, "run touch") {
				hasFailed = true
				return fake.Fault{Err: errors.New("exit status 1")}
			}
			if hasFailed && what == (host.Command{}).String() { // it starts etcd while the rollback waits for it
				g.World.Machines[name].Start(time.Now())
			}
			return fake.Fault{}
		}
		require.Contains(t, g.Refused(g.Operator(), patching(false), safeguard.MemberReturns).Found, "etcd runs again")
		require.Empty(t, restartsSince(g, 0))
	})
}

func TestACommandThatLocksOutNewConnectionsFailsTheRun(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		h := fake.Hosts[1]
		g.World.Hazards = func(name, what string) fake.Fault {
			if strings.HasPrefix(what, "run touch") {
				delete(g.World.Machines[name].Files, view.ServerKey.Path())
			}
			return fake.Fault{}
		}
		touch := step.OnHost(plan.StepWaitMember, "tighten", h, host.Command{Args: []string{"touch", markerFile}}, guard.HasContent(h, markerFile, nil))
		_, err := g.Operator().Do(markingProcedure{func(v view.View) plan.Plan {
			return step.UnlessDone(plan.Plan{Stages: []plan.Stage{{Title: "tighten", Steps: []plan.Step{touch}}}}, v)
		}})
		require.ErrorContains(t, err, "its member accepts no new connection")
	})
}
