package largesite_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// atStep calls f under the world's lock at the first record of a step.
func (s *site) atStep(id plan.StepID, f func()) {
	var once sync.Once
	s.prepare = func(op *fake.Operator) {
		op.On = func(r journal.Record) {
			if r.StepID == id {
				s.World.Mu.Lock()
				defer s.World.Mu.Unlock()
				once.Do(f)
			}
		}
	}
}

// silence makes a host miss every call that begins in some time from now.
func (s *site) silence(m *fake.Machine, d time.Duration) {
	m.Reach = false
	time.AfterFunc(d, func() {
		s.World.Mu.Lock()
		defer s.World.Mu.Unlock()
		m.Reach = true
	})
}

func TestRestoreOutlastsASlowHost(t *testing.T) {
	testenv.Slow(t)
	for _, at := range []plan.StepID{plan.StepRecordDivergence, plan.StepWaitPatroni, plan.StepStartPostgres, plan.StepWaitPrimary} {
		for _, d := range []time.Duration{2 * time.Second, 20 * time.Second} {
			t.Run(fmt.Sprint(at, "/", d), func(t *testing.T) {
				onSite(t, 1, func(s *site) {
					s.atStep(at, func() { s.silence(s.Clusters[0].Machines[2], d) })
					require.NoError(s.T, s.restore())
					s.requirePrimaries(s.Clusters)
				})
			})
		}
	}
}

func TestOneMissedAnswerSkipsNoStart(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 1, func(s *site) {
		pg := s.Clusters[0]
		s.Must(s.Snapshot())
		s.Lose(fake.Hosts[:3]...)
		s.CutPowerOfDatabases()
		for _, m := range pg.Machines {
			m.StopPatroni()
		}
		s.prepare = func(op *fake.Operator) {
			var once sync.Once
			op.On = func(r journal.Record) {
				s.World.Mu.Lock()
				defer s.World.Mu.Unlock()
				if r.ActKind == plan.ActStartEtcd {
					once.Do(func() { pg.Machines[2].Reach = false })
				}
				if r.StepID == plan.StepRecordDivergence {
					pg.Machines[2].Reach = true
				}
			}
		}
		require.NoError(s.T, s.run(s.Restore(time.Now())))
		s.requirePrimaries(s.Clusters)
	})
}

func TestFailedLaneLeavesTheOthersAndIsRepeated(t *testing.T) {
	testenv.Slow(t)
	for name, fault := range map[string]func(*fake.Postgres, bool){
		"PostgreSQL does not start":  func(pg *fake.Postgres, on bool) { pg.Machines[0].Patroni.Broken = on },
		"the primary's host is gone": func(pg *fake.Postgres, on bool) { pg.Machines[0].Reach = !on },
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 3, func(s *site) {
				began := time.Now()
				s.atStep(plan.StepWaitPatroni, func() { fault(s.Clusters[0], true) })
				require.Error(s.T, s.restore())
				s.requirePrimaries(s.Clusters[1:])
				require.Empty(s.T, s.Clusters[0].Leader, "no replica is promoted")
				fault(s.Clusters[0], false)
				require.NoError(s.T, s.run(s.Restore(began)))
				s.requirePrimaries(s.Clusters)
			})
		})
	}
}

func TestKilledInLanesAndRepeated(t *testing.T) {
	testenv.Slow(t)
	for name, prepare := range map[string]func(*site) func() plan.Procedure{
		"restore": func(s *site) func() plan.Procedure {
			s.Must(s.Snapshot())
			s.Lose(fake.Hosts[:3]...)
			began := time.Now()
			return func() plan.Procedure { return s.Restore(began) }
		},
		"disarmAlarm": func(s *site) func() plan.Procedure {
			s.Etcd().Alarms[s.IDOn(fake.Hosts[0])] = "NOSPACE"
			return func() plan.Procedure { return maintenance.DisarmAlarm{} }
		},
	} {
		titles := []string{"start PostgreSQL if it may have the newest data", "promote it unless it is the primary", "resume Patroni of pg-001"}
		if name == "disarmAlarm" {
			titles = []string{"fence pg-001-3 with the tag nofailover", "pause Patroni of pg-001", "lift the fence of pg-001-3", "resume Patroni of pg-001"}
		}
		for _, title := range titles {
			t.Run(name+"/"+title, func(t *testing.T) {
				onSite(t, 3, func(s *site) {
					command := prepare(s)
					s.CutPowerOfDatabases()
					s.KillAt(command(), title)
					s.Pass(time.Minute)
					require.NoError(s.T, s.run(command()))
					s.requirePrimaries(s.Clusters)
				})
			})
		}
	}
}

func TestHostDiesWhileItIsFenced(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 3, func(s *site) {
		s.Etcd().Alarms[s.IDOn(fake.Hosts[0])] = "NOSPACE"
		s.CutPowerOfDatabases()
		s.atStep(plan.StepTagPatroni, func() { s.Clusters[2].Machines[2].On = false })
		require.Error(s.T, s.run(maintenance.DisarmAlarm{}))
		s.requirePrimaries(s.Clusters[:2])
		require.Empty(s.T, s.Clusters[2].Leader, "only the cluster of that host waits for the next run")
	})
}

func TestScopesOfOnePgClusterFailApart(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 2, func(s *site) {
		s.Write(fake.WithPostgres(3, nil, map[string][]string{"pg-all": slices.Concat(s.Listed["pg-000"], s.Listed["pg-001"])}))
		s.Clusters[0].Machines[0].Patroni.Broken = true
		require.Error(s.T, s.restore())
		s.requirePrimaries(s.Clusters[1:])
	})
}

func TestDeadHostStartsNoStoppedCluster(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 6, func(s *site) {
		s.stopOdd()
		s.Pass(time.Minute)
		require.NoError(s.T, s.run(lifecycle.StopCluster{}))
		s.odd().Machines[2].PowerOff()
		s.T.Log(s.run(lifecycle.StartCluster{}))
		s.requirePrimaries(s.others())
		require.Empty(s.T, s.odd().Leader)
	})
}

func TestOvertakenClusterLeavesNoOtherPaused(t *testing.T) {
	testenv.Slow(t)
	for _, isOvertaken := range []bool{false, true} {
		t.Run(fmt.Sprint(isOvertaken), func(t *testing.T) {
			onSite(t, 2, func(s *site) {
				etcd := s.Etcd()
				s.atFirst(plan.ActStartEtcd, func() {
					delete(etcd.Keys, prefixOf(s.Clusters[1])+"leader")
					if isOvertaken {
						etcd.Keys[prefixOf(s.Clusters[0])+"leader"].Value = []byte("pg-000-2")
						s.Clusters[0].Machines[0].StopPatroni()
					}
				})
				err := s.powerCut()
				if isOvertaken {
					require.ErrorContains(s.T, err, "pg-000-1 on 10.20.0.1 may have rows that the primary pg-000-2")
					require.True(s.T, s.Clusters[0].Machines[0].Patroni.Down, "its old primary is not started")
				} else {
					require.NoError(s.T, err)
				}
				s.requirePrimaries(s.Clusters[1:])
			})
		})
	}
}

func TestReplicaPromotedBeforeTheLanesGivesNoSecondPrimary(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 3, func(s *site) {
		pg := s.Clusters[1]
		s.atFirst(plan.ActStartEtcd, func() {
			pg.Machines[1].Patroni.Down = false
			pg.Leader = pg.Machines[1].Name
		})
		require.Error(s.T, s.restore())
		require.True(s.T, pg.Machines[0].Patroni.Down, "the old primary is not started")
		s.requirePrimaries([]*fake.Postgres{s.Clusters[0], s.Clusters[2]})
	})
}

func TestHostThatStaysSilentIsRefused(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 2, func(s *site) {
		s.atStep(plan.StepWaitPatroni, func() { s.Clusters[0].Machines[2].Reach = false })
		require.ErrorContains(s.T, s.restore(), "refused by safeguard postgres-leader on 10.20.0.3")
		s.requirePrimaries(s.Clusters[1:])
	})
}
