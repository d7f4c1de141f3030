package procedure_test

import (
	"context"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// afterPowerCut runs a test while all members are stopped, and the Patronis of pg-test wait for etcd.
func afterPowerCut(t *testing.T, name string, test func(s site)) {
	inOutage(t, name, stopAllMembers, func(s site) {
		s.CutPower(s.primary().Patroni.Pg)
		test(s)
	})
}

// pauses counts the pauses of a run, and calls a function at each of its records.
func (s site) pauses(op *fake.Operator, each func(journal.Record)) *int {
	n := new(0)
	op.On = func(r journal.Record) {
		if r.ActKind == plan.ActPausePatroni && r.State == journal.Recorded {
			*n++
		}
		each(r)
	}
	return n
}

// mustRepair requires that the last primary leads again, after so many pauses and without a stop.
func (s site) mustRepair(p plan.Procedure, pauses int) (transcript string) {
	s.T.Helper()
	op := s.Operator()
	made := s.pauses(op, func(r journal.Record) { require.NotEqual(s.T, plan.StepStopPatroni, r.StepID) })
	result := s.MustAs(op, p)
	require.Equal(s.T, s.primary().Name, s.leader(), "it leads when the run ends")
	require.Equal(s.T, pauses, *made, op.Transcript())
	require.Regexp(s.T, "The primary of pg-test is pg-test-2 .*Safe to walk away", oneLine(endingOf(p, result)))
	s.requireAllRows()
	return oneLine(op.Printed(p, result, nil))
}

func (s site) startMembersByHand() {
	for _, h := range fake.Hosts[:3] {
		s.World.Machines[h].Start(time.Now())
	}
	s.awaitQuorum()
}

func TestARepairAfterAPowerCut(t *testing.T) {
	testenv.Slow(t)
	for _, repair := range []plan.Procedure{startAll, startCluster, membership.RepairMember{Hosts: startAll.Hosts}} {
		afterPowerCut(t, repair.String(), func(s site) {
			s.primary().Patroni.On = false
			s.mustRepair(repair, 0)
			require.Zero(s.T, s.replica().Patroni.Restarts)
		})
	}
	afterPowerCut(t, "by hand, the leader key expires", func(s site) {
		s.primary().Patroni.CutOff = true
		s.startMembersByHand()
		s.Settle()
		require.Equal(s.T, "pg-test-2", s.key("/pg/pg-test/leader"), "it outlasts the outage")
		time.Sleep(time.Minute)
		s.World.Tick()
		require.Equal(s.T, s.replica().Name, s.leader())
	})
	afterPowerCut(t, "the members have started at a boot", func(s site) {
		s.primary().Patroni.On = false
		s.startMembersByHand()
		s.mustRepair(startAll, 1)
	})
	afterPowerCut(t, "the choice is no warning", func(s site) {
		pl, v, err := s.Operator().Runner.ExplainFully(s.T.Context(), startAll)
		require.NoError(s.T, err)
		require.Contains(s.T, oneLine(pl.Summary(v)), "note: pg-test: choice: pg-test-2")
		require.NotContains(s.T, s.mustRepair(startAll, 0), "warning: pg-test")
	})
}

// With After=etcd.service, systemd starts Patroni only once that member has a quorum.
func TestPatroniBesideAnActivatingMemberIsStartedAfterTheRepair(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithPostgresOnMembers()
		g.StopEtcd(fake.Hosts[:3]...)
		g.CutPower(pg)
		g.World.Machines[fake.Hosts[0]].Patroni.On = false
		g.World.Machines[fake.Hosts[0]].Start(time.Now())
		time.Sleep(time.Minute)

		pl, v, err := g.Operator().Runner.Explain(g.T.Context(), maintenance.StartMember{Hosts: fake.Hosts[1:3]})
		require.NoError(g.T, err)
		require.Equal(g.T, "activating", view.MemberStateOn(v, fake.Hosts[0]).Unit.Active)
		first := func(id plan.StepID) int {
			return slices.IndexFunc(pl.Steps(), func(s plan.Step) bool { return s.ID == id })
		}
		require.Greater(g.T, first(plan.StepStartPatroni), first(plan.StepStart))
	})
}

func TestPatroniDecidesAmongEqualInstances(t *testing.T) {
	testenv.Slow(t)
	afterPowerCut(t, "the last primary is started", func(s site) {
		s.replica().Patroni.Lacks = 0
		s.primary().Patroni.On = false
		require.Contains(s.T, s.mustRepair(startAll, 0), "choice: left to Patroni")
	})
	afterPowerCut(t, "it promotes nobody", func(s site) {
		s.replica().Patroni.Lacks = 0
		s.primary().Patroni.Broken = true
		s.replica().Patroni.Broken = true
		_, err := s.Operator().Do(startAll)
		require.ErrorContains(s.T, err, "no Patroni of pg-test has taken the leader key")
	})
}

func TestARepairWithoutAPrimaryFails(t *testing.T) {
	testenv.Slow(t)
	inOutage(t, "after a planned outage", func(s site) { s.Must(stopCluster) }, func(s site) {
		s.CutPower(s.primary().Patroni.Pg)
		_, err := s.Operator().Do(startAll)
		require.ErrorAs(s.T, err, new(engine.PostgresError))
		require.Regexp(s.T, "is left paused; to repair it: .*startCluster", oneLine(err.Error()))
	})
}

func TestAPauseTakesThePlaceOfTheLeaderKey(t *testing.T) {
	testenv.Slow(t)
	row := func(name, reason string, change func(s site, c *fake.Cluster)) {
		var cluster *fake.Cluster
		begin := func(s site) {
			cluster = s.Etcd()
			stopAllMembers(s)
		}
		inOutage(t, name, begin, func(s site) {
			s.CutPower(s.primary().Patroni.Pg)
			s.replica().Patroni.Phase = time.Now() // its next loop is far away
			s.primary().Patroni.Phase = time.Now()
			change(s, cluster)
			require.Contains(s.T, s.mustRepair(startAll, 1), reason)
		})
	}
	row("the key is gone", "no instance of pg-test holds the leader key", func(s site, _ *fake.Cluster) { s.dropLeaderKeys() })
	row("the primary's Patroni does not reach etcd", "no instance of pg-test holds the leader key", func(s site, _ *fake.Cluster) {
		s.primary().Patroni.ForgetMembers()
	})
}

// The interrupt comes at any record of the journal, so also while the run waits.
func TestRepairsSurviveAnInterrupt(t *testing.T) {
	testenv.Slow(t)
	sweep := func(s site, repair plan.Procedure) {
		clone := func() site { return site{s.Clone(filepath.Join(fake.TempDir(s.T), "cut"))} }
		counting := clone().admin()
		s.MustAs(counting, repair)
		for _, n := range fake.SweepPoints(s.Rig, len(counting.Records)) {
			cut := clone()
			op := cut.admin()
			ctx, interrupt := context.WithCancel(s.T.Context())
			op.On = func(r journal.Record) {
				if r.Seq == n {
					interrupt()
				}
			}
			_, _ = op.DoCtx(ctx, repair) // lanes race, so it may have ended before
			interrupt()
			cut.LetPatroniLoop(2 * time.Minute)
			cut.MustAs(cut.admin(), repair)
			cut.requireAllRows(op.Transcript())
		}
	}
	forEachRepair(t, sweep)
	afterPowerCut(t, "without a pause", func(s site) {
		s.primary().Patroni.On = false
		sweep(s, startAll)
	})
}
