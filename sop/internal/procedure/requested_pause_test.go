package procedure_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

var pauseShop = procedure.PausePatroni{Scope: "shop"}

// withDeadPrimary is an outage of etcd in which the primary's host is silent, and both replicas lack rows.
// A user wants to wait for that host, and has run pausePatroni, which could only stop the replicas' Patronis.
func withDeadPrimary(t *testing.T, name string, test func(s site, primary, replica *fake.Machine)) {
	withDoubtAndSilentPrimary(t, name, func(s site, replica *fake.Machine) {
		replica.Replace(config.PatroniPath, "nofailover: true", "")
		replica.Patroni.Lacks = 8
		s.Must(pauseShop)
		test(s, replica.Patroni.Pg.Machines[0], replica)
	})
}

// requireWaitsFor checks that a cluster has no primary until that of a silent host is back.
func (s site) requireWaitsFor(primary *fake.Machine) {
	s.T.Helper()
	time.Sleep(2 * time.Minute)
	s.World.Tick()
	require.Empty(s.T, primary.Patroni.Pg.Leader)
	primary.Reach = true
	s.MustAs(s.newAdminHost(), startCluster)
	require.Equal(s.T, primary.Name, primary.Patroni.Pg.Leader)
	for _, m := range primary.Patroni.Pg.Machines {
		require.True(s.T, m.Patroni.On, m.Name)
	}
}

func TestARepairGivesUpNoPrimaryAfterPausePatroni(t *testing.T) {
	withDeadPrimary(t, "the host comes back later", func(s site, primary, _ *fake.Machine) {
		op := s.Operator()
		op.Runner.Ask = func(risks []string) error {
			require.Empty(s.T, risks)
			return nil
		}
		res, err := op.Do(startAll)
		require.ErrorContains(s.T, err, "shop is left paused")
		ending := op.Printed(startAll, res, err)
		require.Contains(s.T, ending, "startCluster -waive=postgres-leader:"+primary.Name)
		require.NotRegexp(s.T, `run +(etcdrill )?startMember`, ending, "that command would not end the pause")
		require.Contains(s.T, s.key("/pg/shop/config"), "pause")

		s.StopEtcd(fake.Hosts[:3]...) // a second outage does not end the pause either
		_, _ = s.Operator().Do(startAll)
		s.requireWaitsFor(primary)
	})
	withDeadPrimary(t, "the host is back before the repair", func(s site, primary, _ *fake.Machine) {
		primary.Reach = true
		s.Must(startAll)
		require.Equal(s.T, primary.Name, primary.Patroni.Pg.Leader)
	})
	withDeadPrimary(t, "the host is lost for good", func(s site, primary, replica *fake.Machine) {
		_, _ = s.Operator().Do(startAll)
		_, err := s.Operator().Do(startCluster)
		require.ErrorContains(s.T, err, primary.Name+" cannot be read")

		op := s.Operator()
		op.Runner.Waive = []string{safeguard.OnHost(safeguard.PostgresLeader, primary.Name)}
		s.MustAs(op, startCluster)
		require.Equal(s.T, replica.Name, primary.Patroni.Pg.Leader)
	})
	withDeadPrimary(t, "startCluster ends the wait", func(s site, primary, replica *fake.Machine) {
		s.Must(startCluster)
		require.Equal(s.T, replica.Name, primary.Patroni.Pg.Leader)
	})
	withDeadPrimary(t, "somebody has started a replica's Patroni", func(s site, primary, replica *fake.Machine) {
		replica.Patroni.On = true
		op := s.Operator()
		atFirstStart(op, func() { require.False(s.T, replica.Patroni.On) })
		res, _ := op.Do(startAll)
		require.Equal(s.T, []string{replica.Name}, hostsWithStep(res.Plan, plan.StepStopPatroni))
		s.requireWaitsFor(primary)
	})
	withDeadPrimary(t, "a reboot would start a replica's Patroni", func(s site, _, replica *fake.Machine) {
		record := view.HoldRecordPath(config.PatroniUnit)
		delete(replica.Files, record)
		delete(replica.Files, view.StartBlockPath(config.PatroniUnit))
		_, _ = s.Operator().Do(startAll)
		require.Contains(s.T, replica.Text(record), "pausePatroni")
	})
	withDeadPrimary(t, "a quorum was started by hand", func(s site, primary, _ *fake.Machine) {
		for _, name := range fake.Hosts[:2] {
			s.World.Machines[name].Start(time.Now())
		}
		s.Settle()
		op := s.Operator()
		atFirstStart(op, func() { require.Contains(s.T, s.key("/pg/shop/config"), "pause") })
		res, _ := op.Do(startAll)
		require.Len(s.T, hostsWithStep(res.Plan, plan.StepPausePatroni), 1)
		s.requireWaitsFor(primary)
	})
}

func TestTheWaitForAPrimaryOutlastsAKilledRepair(t *testing.T) {
	rows := map[string]plan.Procedure{
		"the repair is run again":   startAll,
		"pausePatroni is run again": pauseShop,
	}
	for name, next := range rows {
		withDeadPrimary(t, name, func(s site, primary, _ *fake.Machine) {
			op := s.Operator()
			op.Runner.Point = func(at engine.Point) {
				if at.StepID == plan.StepPausePatroni {
					op.Dead.Store(true)
					fake.Abandon(op)
					panic(fake.KilledAt{Point: at})
				}
			}
			require.Panics(s.T, func() { _, _ = op.Do(startAll) })
			_, status := s.Status(s.AsRoot())
			require.Contains(s.T, status, primary.Name+" is down for good")
			require.Contains(s.T, status, "any rows that only "+primary.Name+" has")

			_, _ = s.Operator().Do(next)
			_, err := s.Operator().Do(startCluster)
			require.ErrorContains(s.T, err, primary.Name+" cannot be read")
			s.requireWaitsFor(primary)
		})
	}
}

func TestPausePatroniSaysWhatTheWaitDependsOn(t *testing.T) {
	ending := func(s site) string {
		op := s.Operator()
		res, err := op.Do(pauseShop)
		require.NoError(s.T, err)
		return strings.Join(strings.Fields(op.Printed(pauseShop, res, err)), " ")
	}
	const unstopped = "cannot be stopped"
	withDoubtAndSilentPrimary(t, "only the primary's host is silent", func(s site, replica *fake.Machine) {
		replica.Replace(config.PatroniPath, "nofailover: true", "")
		printed := ending(s)
		require.Contains(s.T, printed, "last primary's rows, bring 10.10.10.41 back")
		require.NotContains(s.T, printed, unstopped)
	})
	withDoubtAndSilentPrimary(t, "a replica's host is silent too", func(s site, replica *fake.Machine) {
		replica.Reach = false
		require.Contains(s.T, ending(s), "10.10.10.41, "+replica.Name+" "+unstopped)
	})
}
