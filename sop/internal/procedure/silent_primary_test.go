package procedure_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
)

// withStopAndSilentPrimary is an outage without a doubt, and without a leader key. The primary's host is silent, the
// best replica's Patroni is off, and that of the lagging replica has to be stopped.
func withStopAndSilentPrimary(t *testing.T, name string, test func(s site, primary, best, lagging *fake.Machine)) {
	withDoubtAndSilentPrimary(t, name, func(s site, best *fake.Machine) {
		text := strings.Replace(best.Text(config.PatroniPath), "nofailover: true", "", 1)
		best.Lay(config.PatroniPath, "postgres", "postgres", 0o640, text)
		best.Patroni.On = false
		all := best.Patroni.Pg.Machines
		for _, m := range all {
			m.Patroni.Config = `{"ttl":30,"primary_start_timeout":0}`
		}
		for _, c := range s.World.Clusters {
			delete(c.Keys, "/pg/shop/leader")
		}
		test(s, all[0], best, all[2])
	})
}

// answersAt makes a silent host answer when a run begins to make the change of a step.
func answersAt(op *fake.Operator, id plan.StepID, m *fake.Machine) {
	op.Runner.Point = func(at engine.Point) {
		if at.StepID == id {
			m.W.Mu.Lock()
			defer m.W.Mu.Unlock()
			m.Reach = true
		}
	}
}

func TestASilentPrimaryWhilePatronisAreStopped(t *testing.T) {
	withStopAndSilentPrimary(t, "it stays silent", func(s site, _, best, _ *fake.Machine) {
		op := s.Operator()
		began := time.Now()
		op.Runner.Point = func(at engine.Point) {
			if at.ActKind == plan.ActStartEtcd {
				require.Less(s.T, time.Since(began), op.Site.SilenceLimit())
			}
			if at.StepID == plan.StepElectPrimary {
				require.GreaterOrEqual(s.T, time.Since(began), op.Site.SilenceLimit())
			}
		}
		s.MustAs(op, startAll)
		require.Equal(s.T, best.Name, best.Patroni.Pg.Leader)
	})
	for _, id := range []plan.StepID{plan.StepStopPatroni, plan.StepPausePatroni, plan.StepStartPostgres} {
		withStopAndSilentPrimary(t, "it answers at "+string(id), func(s site, primary, _, lagging *fake.Machine) {
			op := s.Operator()
			answersAt(op, id, primary)
			s.MustAs(op, startAll)
			require.Equal(s.T, primary.Name, primary.Patroni.Pg.Leader)
			require.True(s.T, lagging.Patroni.On)
		})
	}
	withStopAndSilentPrimary(t, "it answers, and a stop has no record", func(s site, primary, _, lagging *fake.Machine) {
		s.World.Hazards = func(where, what string) fake.Fault {
			if where == lagging.Name && strings.Contains(what, "/etc/systemd/system") {
				return fake.Fault{Err: errors.New("Read-only file system")}
			}
			return fake.Fault{}
		}
		op := s.Operator()
		answersAt(op, plan.StepStartPostgres, primary)
		s.MustAs(op, startAll)
		require.Equal(s.T, primary.Name, primary.Patroni.Pg.Leader)
		require.True(s.T, lagging.Patroni.On, op.Transcript())
	})
	withStopAndSilentPrimary(t, "it was only a replica", func(s site, silent, best, lagging *fake.Machine) {
		best.Patroni.Upstream = ""
		lagging.Patroni.Upstream = best.Name
		silent.Patroni.Upstream = best.Name
		silent.Patroni.Lacks = 32
		silent.StartPatroni()
		s.CutPower(best.Patroni.Pg) // with no leader, so all instances are replicas
		s.reachAfter(15*time.Second, silent)
		op := s.Operator()
		atFirstStart(op, func() { require.False(s.T, silent.Patroni.On, "it could promote its instance") })
		s.MustAs(op, startAll)
		require.Equal(s.T, best.Name, best.Patroni.Pg.Leader)
	})
}
