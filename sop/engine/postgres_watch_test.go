package engine_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// afterStep returns an operator in whose run something happens once a step is done on a host.
func afterStep(g *fake.Rig, id plan.StepID, name string, happen func()) *fake.Operator {
	op := g.Operator()
	op.On = func(r journal.Record) {
		if r.StepID == id && r.State == journal.Done && r.Host == name {
			g.World.Mu.Lock()
			defer g.World.Mu.Unlock()
			happen()
		}
	}
	return op
}

func afterRestartOn(g *fake.Rig, name string, happen func()) *fake.Operator {
	return afterStep(g, plan.StepRestart, name, happen)
}

func endingOf(op *fake.Operator, p plan.Procedure) (string, error) {
	result, err := op.Do(p)
	text := output.Ending{Procedure: p, Result: result, Err: err, Now: time.Now(), Command: p.String()}.Text()
	return strings.Join(strings.Fields(text), " "), err
}

func setLeaderKey(c *fake.Cluster, name string) {
	const key = "/pg/pg-test/leader"
	c.Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(name)}
}

func TestRollingChangeEndsWhenPostgresChanges(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name   string
		member int // whose restart has the effect; the first has the primary
		effect func(m *fake.Machine)
		want   string
	}{
		{"the primary restarts", 0, (*fake.Machine).RestartPostgres, "the primary of pg-test on 10.10.10.11 has restarted"},
		{"a replica restarts", 1, (*fake.Machine).RestartPostgres, "the replica of pg-test on 10.10.10.12 has restarted"},
		{"the last member's replica restarts", 2, (*fake.Machine).RestartPostgres, "on 10.10.10.13 has restarted"},
		{"Patroni stops", 0, func(m *fake.Machine) { m.Patroni.On = false }, "patroni.service is inactive"},
		{"Patroni hangs", 0, func(m *fake.Machine) { m.Patroni.Silent = true }, "no longer answers"},
		{"the primary is demoted", 0, func(m *fake.Machine) { m.Patroni.Pg.Leader = "" }, "is now a replica"},
		{"a replica is promoted", 1, func(m *fake.Machine) { m.Patroni.Pg.Leader = m.Name }, "is now the primary"},
		{"the timeline changes", 0, func(m *fake.Machine) { m.Patroni.Pg.Timeline++ }, "from timeline 1 to 2"},
		{"the leader key changes", 0, func(m *fake.Machine) { setLeaderKey(m.W.Machines[fake.Hosts[2]].Proc.C, "far") },
			"was pg-test-1, and is now far"},
	} {
		t.Run(c.name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithPostgresOnMembers()
				setLeaderKey(g.Etcd(), "pg-test-1")
				name, restart := fake.Hosts[c.member], maintenance.Restart{Since: time.Now()}
				idle := fake.Dependent("postgresql.service", "PartOf=etcd.service")
				idle.Runs = false
				exporter := fake.Dependent("etcd_exporter.service", requiresEtcd)
				g.World.Machines[name].DependOnEtcd(idle, exporter) // those announce nothing
				ending, err := endingOf(afterRestartOn(g, name, func() { c.effect(g.World.Machines[name]) }), restart)
				require.ErrorAs(g.T, err, new(engine.PostgresChangedError))
				require.Contains(g.T, ending, c.want)
				require.Contains(g.T, ending, "NOT safe to walk away")
				require.Len(g.T, restartsOf(g), c.member+1)
				require.Len(g.T, g.Look().LivingVoters(), 3, "the member at hand is finished")

				g.Must(restart)
				require.Len(g.T, restartsOf(g), 3)
			})
		})
	}
}

func TestRestartOnAnUntouchedHostIsAWarning(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		op := afterRestartOn(g, fake.Hosts[1], g.World.Machines[fake.PgHosts[1]].RestartPostgres)
		ending, err := endingOf(op, maintenance.Restart{Since: time.Now()})
		require.NoError(g.T, err)
		require.Contains(g.T, ending, "Warning: the replica of pg-test on "+fake.PgHosts[1]+" has restarted")
		require.Contains(g.T, ending, "Safe to walk away")
	})
}

func TestRestartOfASilentPatroniIsNoticed(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		silent := g.World.Machines[fake.Hosts[1]].Patroni
		silent.Silent = true
		_, err := afterRestartOn(g, fake.Hosts[1], func() { silent.Restarts++ }).Do(maintenance.Restart{Since: time.Now()})
		require.ErrorContains(g.T, err, "and so may have its PostgreSQL")
	})
}

func TestComparisonDoesNotEndARepair(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		g.StopEtcd(fake.Hosts[0])
		op := afterRestartOn(g, fake.Hosts[0], g.World.Machines[fake.Hosts[0]].RestartPostgres)
		ending, err := endingOf(op, membership.RepairMember{Hosts: fake.Hosts[:1], Since: time.Now()})
		require.NoError(g.T, err)
		require.Contains(g.T, ending, "Warning: the primary of pg-test")
	})
}

func TestDefragIsRefusedIfItTakesTheVIPDown(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		g.Waste(500<<20, fake.Hosts[:3]...)
		primary := g.World.Machines[fake.Hosts[0]]
		primary.Programs[config.VIPManagerBin] = "5.2.0"
		g.Refusal(g.Operator(), maintenance.Defragment{}, "vip-stays-up")
		_, status := g.Status(g.Operator())
		require.Contains(g.T, status, "vip-manager 5.2.0 is newer than 5.1")
		primary.Programs[config.VIPManagerBin] = "5.0.0"
		g.Must(maintenance.Defragment{})
	})
}

func TestStopClusterWatchesTheVIP(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		version          string
		isAtRisk, isLost bool
	}{{"2.2.1", true, false}, {"2.3.0", false, false}, {"4.2.0", false, false}, {"5.0.0", true, false}, {"5.0.0", true, true}, {"", true, false}} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.WithPostgresOnMembers()
			for key, value := range map[string]string{"/pg/pg-test/initialize": "7000000000000000001", "/pg/pg-test/config": "{}"} {
				g.Etcd().Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
			}
			primary := g.World.Machines[fake.Hosts[0]]
			primary.Programs[config.VIPManagerBin] = c.version
			op := afterStep(g, plan.StepStop, primary.Name, func() { primary.Addrs[fake.VIP] = !c.isLost })
			pl, v, err := op.Runner.Explain(g.T.Context(), lifecycle.StopCluster{})
			require.NoError(g.T, err)
			require.Equal(g.T, !c.isAtRisk, strings.Contains(pl.Text(v), "stop the leader"), c)
			require.Equal(g.T, c.isAtRisk, strings.Contains(pl.Text(v), "the VIP of pg-test can go down"), c)

			ending, err := endingOf(op, lifecycle.StopCluster{})
			require.NoError(g.T, err)
			require.Equal(g.T, c.isLost, strings.Contains(ending, "the VIP "+fake.VIP+" of pg-test is down"), ending)
			require.Equal(g.T, c.isLost, strings.Contains(ending, "NOT safe"), ending)
			_, status := g.Status(g.Operator())
			require.Equal(g.T, c.isAtRisk, strings.Contains(status, "The VIP of pg-test can go down"), status)
		})
	}
}

func restartsOf(g *fake.Rig) []string {
	return slices.DeleteFunc(slices.Clone(g.World.Sent), func(sent string) bool {
		return !strings.Contains(sent, "restart etcd.service")
	})
}

func TestWaiverExcusesOnlyTheFailoverOfItsOwnCluster(t *testing.T) {
	for _, ownFailsOver := range []bool{true, false} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			failing, next := g.WithPostgresOnMembers(), fake.Hosts[1]
			other := g.Postgres("pg-other", "10.10.10.4", fake.PgHosts...)
			if !ownFailsOver {
				failing, next = other, fake.PgHosts[1]
			}
			g.Write(fake.WithPostgres(3, nil, map[string][]string{"pg-test": fake.Hosts[:3], "pg-other": fake.PgHosts}))
			g.World.Machines[fake.Hosts[0]].DependOnEtcd(fake.Dependent(config.PatroniUnit, requiresEtcd))
			g.Waive = []string{safeguard.DependentUnits}
			op := afterRestartOn(g, fake.Hosts[0], func() { failing.Leader = next })
			_, err := op.Do(maintenance.Restart{Since: time.Now()})
			require.Equal(g.T, ownFailsOver, err == nil, "%v", err)
		})
	}
}

func TestOwnProcedureIsNotEndedWhileItsMemberIsStopped(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		name, since := fake.Hosts[0], time.Now()
		stopAndStart := ownProcedure(func(v view.View) plan.Plan {
			var steps []plan.Step
			for _, h := range fake.Hosts[:2] {
				stop := step.StopUnit(v, h)
				stop.Until = plan.AnyOf(guard.UnitStartedAfter(h, since), stop.Until)
				steps = append(steps, stop, step.StartUnit(v, h), step.WaitUntilAnswers(h, guard.MemberAnswers(h)))
			}
			return plan.Plan{Stages: []plan.Stage{{Title: "cycle", Steps: steps}}}
		})
		second := g.World.Machines[fake.Hosts[1]].Proc
		_, err := afterStep(g, plan.StepStop, name, g.World.Machines[name].RestartPostgres).Do(stopAndStart)
		require.ErrorAs(g.T, err, new(engine.PostgresChangedError))
		require.Len(g.T, g.Look().LivingVoters(), 3)
		require.Same(g.T, second, g.World.Machines[fake.Hosts[1]].Proc)
	})
}

// The stop of etcd in an own procedure is announced by the waiver, like a restart.
func TestWaivedStopIsOnlyAWarning(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		m := g.World.Machines[fake.Hosts[1]]
		m.DependOnEtcd(fake.Dependent(config.PatroniUnit, requiresEtcd))
		g.Waive = []string{safeguard.DependentUnits}
		stop := ownProcedure(func(v view.View) plan.Plan {
			return plan.Plan{Stages: []plan.Stage{{Title: "stop", Steps: []plan.Step{step.StopUnit(v, m.Name)}}}}
		})
		result, err := afterStep(g, plan.StepStop, m.Name, m.RestartPostgres).Do(stop)
		require.NoError(g.T, err)
		require.Len(g.T, result.PostgresChanges, 1)
	})
}

func TestRollingChangeWatchesAClusterWithoutAPrimary(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers().Leader = "elsewhere"
		m := g.World.Machines[fake.Hosts[1]]
		_, err := afterRestartOn(g, m.Name, m.RestartPostgres).Do(maintenance.Restart{Since: time.Now()})
		require.ErrorAs(g.T, err, new(engine.PostgresChangedError))
	})
}

func TestAnEarlierStopDoesNotEndTheComparison(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		setLeaderKey(g.Etcd(), "pg-test-1")
		g.Etcd().Keys["/pg/pg-test/initialize"] = &mvccpb.KeyValue{Key: []byte("/pg/pg-test/initialize"), Value: []byte("7000000000000000001")}
		held := g.World.Machines[fake.Hosts[2]]
		held.StopPatroni()
		record := view.Fence{By: "restart", Stopped: true, Units: []string{config.PatroniUnit}}.Record()
		held.Lay(view.FenceRecordPath(config.PatroniUnit), "root", "root", 0o644, string(record))
		op := afterRestartOn(g, fake.Hosts[0], g.World.Machines[fake.Hosts[0]].RestartPostgres)
		result, err := op.Do(maintenance.Restart{Since: time.Now()})
		require.True(g.T, result.View.ReadsPostgresData)
		require.ErrorAs(g.T, err, new(engine.PostgresChangedError))
	})
}
