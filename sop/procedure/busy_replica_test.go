package procedure_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
)

func TestACopyHoldsUpNoRepair(t *testing.T) {
	inOutage(t, "a replica takes a base backup", loseKeysAndQuorum, func(s site) {
		s.silencePrimaries()
		s.replica().Patroni.Down = true
		s.replica().Patroni.Processes = "worker basebackup 9\nserver none 0"
		for _, p := range []plan.Procedure{pausePatroni, startAll} {
			pl, v, err := s.admin().Runner.Explain(s.T.Context(), p)
			require.NoError(s.T, err)
			for _, need := range pl.Needs {
				require.NoError(s.T, need.Holds(v))
			}
			require.Contains(s.T, hostsWithStep(pl, plan.StepTagPatroni), fake.PgHosts[0])
			require.NotContains(s.T, hostsWithStep(pl, plan.StepStopPatroni), fake.PgHosts[0])
			require.NotContains(s.T, hostsWithStep(pl, plan.StepRestartPatroni), fake.PgHosts[0])
		}
	})
}

func TestARunAnswersOnlyForThePatronisThatItStops(t *testing.T) {
	inOutage(t, "a Patroni was stopped before", loseKeysAndQuorum, func(s site) {
		s.silencePrimaries()
		s.replica().StopPatroni()
		s.replica().Patroni.OtherRecords = true
		pl, v, err := s.admin().Runner.Explain(s.T.Context(), pausePatroni)
		require.NoError(s.T, err)
		stopsIt := func(each plan.Step) bool { return each.ID == plan.StepStopPatroni && each.Host == s.replica().Name }
		require.True(s.T, slices.ContainsFunc(pl.Steps(), stopsIt))
		require.Empty(s.T, step.UnseenFences(pl.Steps(), v))
	})
}

func TestTheLastLinesNameAFailedReplica(t *testing.T) {
	testenv.Slow(t)
	inOutage(t, "its data directory is invalid", loseKeysAndQuorum, func(s site) {
		s.silencePrimaries()
		s.replica().Patroni.Down = true
		s.replica().Patroni.Processes = "server none 0\ndata invalid 600"
		result, _ := s.admin().Do(startAll) // the verdict on the cluster is tested elsewhere
		require.Regexp(s.T, "Patroni cannot start .* on "+s.replica().Name, postgresNotes(result))
	})
}

func TestTheLastLinesNameAPatroniThatHasExited(t *testing.T) {
	afterPowerCut(t, "it was started while etcd was down", func(s site) {
		s.replica().Patroni.On = false
		s.replica().Patroni.Disabled = true
		result := s.Must(startAll)
		require.NotContains(s.T, postgresNotes(result), "has exited", "it was only stopped")

		result.View.HostOrZero(s.replica().Name).Facts.Units[config.PatroniUnit] = host.Unit{Active: "failed"}
		notes := postgresNotes(result)
		require.Regexp(s.T, "Patroni has exited, and stays down, for .* on "+s.replica().Name, notes)
	})
}

func postgresNotes(result engine.Result) string {
	return strings.Join(plan.FormatNotes(result.View, engine.PostgresNotesOf(result)...), "\n")
}
