package procedure_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/state/journal"
)

// withOneSlowCluster runs a test in an outage in which only pg-test needs its Patronis stopped. Its primary runs
// without Patroni. For pg-sync it is enough to start the last primary's Patroni, and to keep the leader key.
func withOneSlowCluster(t *testing.T, name string, test func(s site)) {
	inOutage(t, name, stopAllMembers, func(s site) {
		s.primary().Patroni.On = false
		s.CutPower(s.postgresOn(syncHosts[0]))
		s.World.Machines[syncHosts[1]].Patroni.On = false
		test(s)
	})
}

func (s site) otherLeader() string { return s.postgresOn(syncHosts[0]).Leader }

// slowStop makes the unit of a stopped Patroni report a state, for as long as lasts returns true.
func slowStop(op *fake.Operator, m *fake.Machine, state string, lasts func() bool) {
	replaceLook(op, m.Name, func(ctx context.Context, h *fake.Host, q host.Question) (host.Facts, error) {
		facts, err := h.Look(ctx, q)
		if u, wasAsked := facts.Units[config.PatroniUnit]; wasAsked && !u.Runs() && lasts() {
			u.Active, u.Sub, u.PID = "deactivating", state, 4000
			facts.Units[config.PatroniUnit] = u
		}
		return facts, err
	})
}

func TestASlowStopDelaysOnlyItsOwnCluster(t *testing.T) {
	testenv.Slow(t)
	withOneSlowCluster(t, "it lasts until the other cluster has a primary", func(s site) {
		op := s.Operator()
		var isOtherBack atomic.Bool
		op.On = func(r journal.Record) {
			isOver := r.State == journal.Done || r.State == journal.Skipped
			if r.StepID == plan.StepWaitPrimary && isOver {
				isOtherBack.Store(true)
			}
			if r.StepID == plan.StepRecordDivergence {
				require.True(s.T, isOtherBack.Load(), "the rule is applied after the stop")
			}
		}
		slowStop(op, s.replica(), "stop-sigterm", func() bool { return !isOtherBack.Load() })
		s.MustAs(op, startAll)
		s.requireAllRows()
	})
	waits := func(name, state string, p plan.Procedure) {
		withOneSlowCluster(t, name, func(s site) {
			op := s.Operator()
			slowStop(op, s.replica(), state, func() bool { return true })
			atFirstStart(op, func() { require.Fail(s.T, "etcd is started") })
			_, err := op.Do(p)
			require.ErrorContains(s.T, err, "Patroni of pg-test-1 on "+s.replica().Name+" runs")
		})
	}
	waits("etcd waits while ExecStop runs, because Patroni has no signal yet", "stop", startAll)
	waits("pausePatroni waits for the end", "stop-sigterm", pausePatroni)
}

func TestThePrecautionsOfAllClustersRunAtOnce(t *testing.T) {
	withOneSlowCluster(t, "each waits until the other has begun", func(s site) {
		op := s.Operator()
		hasBegun := map[plan.StepID]bool{}
		op.On = func(r journal.Record) {
			hasBegun[r.StepID] = true
			if r.StepID == plan.StepStopPatroni && r.State == journal.Done {
				require.True(s.T, hasBegun[plan.StepStartPatroni])
			}
			if r.StepID == plan.StepStartPatroni && r.State == journal.Done {
				require.True(s.T, hasBegun[plan.StepRecordPatroniStop])
			}
		}
		require.Equal(s.T, []string{s.replica().Name}, hostsWithStep(s.MustAs(op, startAll).Plan, plan.StepStopPatroni))
	})
}

// beforeStep calls f once, before the action of the first step with an ID on a host.
func (s site) beforeStep(op *fake.Operator, id plan.StepID, m *fake.Machine, f func()) {
	once := sync.OnceFunc(f)
	op.On = func(r journal.Record) {
		if r.StepID == id && r.Host == m.Name && r.State == journal.Recorded {
			s.World.Mu.Lock()
			defer s.World.Mu.Unlock()
			once()
		}
	}
}

func TestAHostThatDiesWhilePatronisAreStopped(t *testing.T) {
	testenv.Slow(t)
	dying := func(s site, id plan.StepID) *fake.Operator {
		op := s.Operator()
		s.beforeStep(op, id, s.replica(), func() { s.replica().Reach, s.replica().Patroni.On = false, false })
		return op
	}
	for _, id := range []plan.StepID{plan.StepRecordPatroniStop, plan.StepStopPatroni} {
		withOneSlowCluster(t, "ends the repair only for its cluster, at "+string(id), func(s site) {
			op := dying(s, id)
			var asked []string
			op.Runner.Ask = func(changes []string) error {
				asked = append(asked, changes...)
				return nil
			}
			began := time.Now()
			atFirstStart(op, func() { require.Less(s.T, time.Since(began), op.Site.Deadlines[plan.Starting]/2) })
			result, err := op.Do(startAll)
			require.ErrorAs(s.T, err, new(engine.PostgresError))
			require.Equal(s.T, syncHosts[1], s.otherLeader())
			require.Contains(s.T, s.key("/pg/pg-test/config"), `"pause"`)
			require.Contains(s.T, strings.Join(asked, ""), "If that Patroni still runs")
			require.Regexp(s.T, "stopped answering before its Patroni of pg-test.*may have blocked its start.*NOT safe.*pg-test is left paused",
				oneLine(op.Printed(startAll, result, err)))

			s.replica().Reach = true
			s.replica().StartPatroni()
			s.Must(startAll)
			s.requireAllRows()
		})
	}
	withOneSlowCluster(t, "the user does not accept the risk", func(s site) {
		op := dying(s, plan.StepStopPatroni)
		declined := errors.New("no")
		op.Runner.Ask = func([]string) error { return declined }
		atFirstStart(op, func() { require.Fail(s.T, "etcd is started") })
		_, err := op.Do(startAll)
		require.ErrorIs(s.T, err, declined)
	})
	withOneSlowCluster(t, "pausePatroni fails", func(s site) {
		_, err := dying(s, plan.StepStopPatroni).Do(pausePatroni)
		require.ErrorContains(s.T, err, "stopped answering")
	})
	withOneSlowCluster(t, "it is only away for a moment", func(s site) {
		op := s.Operator()
		s.beforeStep(op, plan.StepStopPatroni, s.replica(), func() {
			s.replica().Reach = false
			s.reachAfter(15*time.Second, s.replica())
		})
		atFirstStart(op, func() { require.False(s.T, s.replica().Patroni.On) })
		s.MustAs(op, startAll)
		s.requireAllRows()
	})
	withOneSlowCluster(t, "a host that answers and does not stop keeps etcd down", func(s site) {
		s.World.Hazards = func(where, what string) fake.Fault {
			if where == s.replica().Name && slices.Contains(strings.Fields(what), "stop") {
				return fake.Fault{Err: errors.New("Access denied")}
			}
			return fake.Fault{}
		}
		op := s.Operator()
		atFirstStart(op, func() { require.Fail(s.T, "etcd is started") })
		_, err := op.Do(startAll)
		require.ErrorContains(s.T, err, "Access denied")
	})
}
