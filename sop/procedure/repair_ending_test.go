package procedure_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
)

func TestSafeToWalkAwayAgreesWithStatus(t *testing.T) {
	startOne := maintenance.StartMember{Hosts: fake.Hosts[:1]}
	row := func(name, want string, change func(s site)) {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s site) {
				s.StopEtcd(fake.Hosts[0])
				change(s)
				s.LetPatroniLoop(time.Minute)
				require.Regexp(s.T, want, oneLine(s.Ending(startOne)))
				require.Regexp(s.T, want, oneLine(s.Ending(startOne)), "with nothing to do")
			})
		})
	}
	row("all is well", "^Safe to walk away", func(site) {})
	row("the member's disk is full", "NOT safe to walk away: the goal is reached, but status finds disk-nearly-full", func(s site) {
		s.World.Machines[fake.Hosts[0]].Free = 1
	})
	row("that of another member is", "^Safe to walk away", func(s site) { s.World.Machines[fake.Hosts[1]].Free = 1 })
	row("PostgreSQL is paused without a primary", "NOT safe to walk away", func(s site) {
		s.put("/pg/pg-test/config", `{"pause":true}`)
		s.LetPatroniLoop(time.Minute)
		s.primary().Patroni.Down = true
		s.primary().Patroni.Pg.Leader = ""
		s.primary().Patroni.Pg.Races = true
		delete(s.Etcd().Keys, "/pg/pg-test/leader")
	})
}

func TestTheLastLinesOfARepairNameThePrimaryAndTheReplicas(t *testing.T) {
	afterPowerCut(t, "the plan has not waited for the primary", func(s site) {
		s.replica().Patroni.On = false
		s.replica().Patroni.Disabled = true
		result := s.Must(startAll)
		result.Plan.Stages = nil
		require.Contains(s.T, endingOf(startAll, result), "The primary of pg-test is pg-test-2")
		require.NotContains(s.T, endingOf(startAll, result), "The primary of pg-sync", "it has had one all the time")
	})
	inOutage(t, "a replica was stopped for the repair", stopAllMembers, func(s site) {
		s.primary().StopPatroni()
		s.replica().Patroni.OtherRecords = true
		require.Regexp(s.T, "served reads before the run, and are down now: pg-test-1 on", oneLine(s.Ending(startAll)))
	})
}

func TestADecisionFitsOnOneScreen(t *testing.T) {
	inOutage(t, "two instances have diverged", stopAllMembers, func(s site) {
		s.primary().StopPatroni()
		s.replica().Patroni.OtherRecords = true
		ending := s.Ending(startAll)
		require.LessOrEqual(s.T, strings.Count(ending, "\n"), 24, ending)
		waiver := safeguard.OnHost(safeguard.PostgresLeader, s.replica().Name)
		require.Contains(s.T, ending, "run    x "+startAll.String()+" -waive="+waiver+" -reason=keep-pg-test-2\n")

		_, status := s.Status(s.Operator())
		require.Regexp(s.T, "choice 1: .*loses .*cp -aLT .*startCluster -waive=.*choice 2: ", status)

		op := s.Operator()
		op.Runner.Waive = []string{waiver}
		s.MustAs(op, startAll)
		require.Equal(s.T, s.primary().Name, s.leader())
	})
}

func TestARepairKeepsAScheduledSwitchover(t *testing.T) {
	testenv.Slow(t)
	const key = "/pg/pg-test/failover"
	const request = `{"leader":"pg-test-2","member":"pg-test-1","scheduled_at":"2030-01-01T02:00:00+00:00"}`
	scheduled := func(begin func(site)) func(site) {
		return func(s site) {
			s.put(key, request)
			begin(s)
		}
	}
	inOutage(t, "without a pause", scheduled(stopAllMembers), func(s site) {
		s.CutPower(s.primary().Patroni.Pg)
		s.mustRepair(startAll, 0)
		require.Equal(s.T, request, s.key(key))
	})
	inOutage(t, "under a pause", scheduled(loseKeysAndQuorum), func(s site) {
		s.primary().StopPatroni()
		op := s.Operator()
		require.Contains(s.T, oneLine(op.Printed(startAll, s.MustAs(op, startAll), nil)), "is scheduled again")
		require.Equal(s.T, request, s.key(key))
	})
	inOutage(t, "across a kill", scheduled(loseKeysAndQuorum), func(s site) {
		s.primary().StopPatroni()
		s.KillAt(startAll, "resume Patroni of pg-test")
		require.Empty(s.T, s.key(key))
		s.LetPatroniLoop(time.Minute)
		s.MustAs(s.newAdminHost(), startCluster)
		require.Equal(s.T, request, s.key(key))
		s.requireAllRows()
	})
}

func TestARepairNamesAScheduledRestartThatItCancels(t *testing.T) {
	inOutage(t, "the replica's Patroni is stopped", loseKeysAndQuorum, func(s site) {
		s.primary().StopPatroni()
		s.replica().Patroni.Deaf = true
		s.replica().Patroni.RestartAt = "2030-01-01T02:00:00+00:00"
		require.Regexp(s.T, "scheduled restart of pg-test-1 .* is canceled.* restart pg-test pg-test-1 --scheduled '2030",
			oneLine(s.Ending(startAll)))
	})
}
