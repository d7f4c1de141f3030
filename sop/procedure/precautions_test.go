package procedure_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// withOneSlowCluster runs a test in an outage in which only pg-test needs a Patroni stopped, because its replica may
// have the leader key. For pg-sync a tag is enough.
func withOneSlowCluster(t *testing.T, name string, test func(s site)) {
	inOutage(t, name, stopAllMembers, func(s site) {
		s.primary().Patroni.On = false
		s.replica().Patroni.Upstream = ""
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
			if r.StepID == plan.StepUntagPatroni {
				isOtherBack.Store(true)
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
			require.Error(s.T, err)
			require.Contains(s.T, oneLine(op.Transcript()), "Patroni of pg-test-1 on "+s.replica().Name+" runs")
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
				require.True(s.T, hasBegun[plan.StepTagPatroni])
			}
			if r.StepID == plan.StepTagPatroni && r.State == journal.Done {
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
		withOneSlowCluster(t, "the run goes on under a pause, at "+string(id), func(s site) {
			op := dying(s, id)
			began := time.Now()
			atFirstStart(op, func() { require.Less(s.T, time.Since(began), op.Site.Deadlines[plan.Starting]/2) })
			result, err := op.Do(startAll)
			require.NoError(s.T, err)
			require.Equal(s.T, syncHosts[1], s.otherLeader())
			require.Len(s.T, hostsWithStep(result.Plan, plan.StepPausePatroni), 1)
			require.Contains(s.T, oneLine(op.Printed(startAll, result, err)), "may still be fenced")

			s.replica().Reach = true
			s.replica().StartPatroni()
			s.Must(startAll)
			s.requireAllRows()
		})
	}
	withOneSlowCluster(t, "pausePatroni fails", func(s site) {
		_, err := dying(s, plan.StepStopPatroni).Do(pausePatroni)
		require.ErrorContains(s.T, err, "pg-test is not safe")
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
}
