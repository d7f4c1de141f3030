package largesite_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// manyClusters is the smallest site on which the healthy clusters are only counted.
const manyClusters = view.ManyClusters + 2

// odd is the cluster to which something happens.
func (s *site) odd() *fake.Postgres { return s.Clusters[5] }

func (s *site) others() []*fake.Postgres { return slices.Delete(slices.Clone(s.Clusters), 5, 6) }

func (s *site) stopOdd() {
	for _, m := range s.odd().Machines {
		m.StopPatroni()
	}
}

func (s *site) pauseOdd() { s.Put("/pg/"+s.odd().Name+"/config", `{"pause":true,"ttl":30}`) }

// failOver makes the second host of a cluster its primary. The caller holds the world's lock.
func (s *site) failOver(pg *fake.Postgres) {
	pg.Timeline++
	for _, c := range s.World.Clusters {
		pg.Machines[1].Lead(c)
	}
}

// atFirst calls f when an action of a kind has been made for the first time.
func (s *site) atFirst(kind plan.ActKind, f func()) {
	s.prepare = func(op *fake.Operator) {
		var once sync.Once
		op.On = func(r journal.Record) {
			if r.State == journal.Answered && r.ActKind == kind {
				s.World.Mu.Lock()
				defer s.World.Mu.Unlock()
				once.Do(f)
			}
		}
	}
}

// text is the last output in one line.
func (s *site) text() string { return strings.Join(strings.Fields(s.printed), " ") }

func TestOddClusterCostsTheOthersNothing(t *testing.T) {
	testenv.Slow(t)
	for _, oddity := range []struct {
		name  string
		cause func(*site)
		// fails has what each command says that ends with an error.
		fails map[string]string
	}{{
		name:  "a dead host",
		cause: func(s *site) { s.odd().Machines[2].PowerOff() },
		fails: map[string]string{
			"stopCluster+startCluster": "-waive=patroni-paused:10.20.5.3",
			"restore":                  "pg-005 is left paused",
		},
	}, {
		name:  "stopped on purpose",
		cause: (*site).stopOdd,
	}, {
		name: "listed and never built",
		cause: func(s *site) {
			s.Listed["pg-new"] = []string{s.World.Machine("10.30.0.1").Name, s.World.Machine("10.30.0.2").Name}
			s.Write(fake.WithPostgres(3, nil, s.Listed))
		},
	}, {
		name: "stale keys",
		cause: func(s *site) {
			s.Put("/pg/pg-old/initialize", "6000000000000000001")
			s.Put("/pg/pg-old/config", `{"ttl":30}`)
		},
	}, {
		name:  "a user's pause",
		cause: (*site).pauseOdd,
		fails: map[string]string{
			"stopCluster+startCluster": "and is paused",
			"startMember":              "pg-005 will stay down: a user has paused its Patroni",
			"restore":                  "and is paused",
		},
	}} {
		for _, c := range commands()[1:] {
			t.Run(oddity.name+"/"+c.name, func(t *testing.T) {
				onSite(t, manyClusters, func(s *site) {
					oddity.cause(s)
					s.Pass(time.Minute)
					err := c.run(s)
					says, fails := oddity.fails[c.name]
					assert.Equal(s.T, fails, err != nil, "%v", err)
					assert.Contains(s.T, s.text(), says)
					s.requirePrimaries(s.others())
					assert.LessOrEqual(s.T, s.cost.Last-s.cost.First, 30*time.Second)
					assert.NotContains(s.T, s.printed, s.others()[0].Name, "a healthy cluster is not named")
				})
			})
		}
	}
}

func TestAddMemberSkipsTheSilentHostsOfOneCluster(t *testing.T) {
	testenv.Slow(t)
	onSite(t, manyClusters, func(s *site) {
		second := s.Clusters[0].Machines[2]
		s.odd().Machines[2].PowerOff()
		second.Reach = false
		require.ErrorContains(s.T, s.addMember(), safeguard.ReferencesReachable)
		second.Reach = true
		require.NoError(s.T, s.addMember())
		require.Contains(s.T, s.text(), "the endpoint lists on 10.20.5.3 are not updated")
		require.Equal(s.T, []string{"10.20.5.3"}, s.operator.Site.StateDir().ReadPendingUpdates())
	})
}

func TestStartClusterLeavesAStoppedClusterAlone(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 6, func(s *site) {
		s.stopOdd()
		s.Pass(time.Minute)
		require.NoError(s.T, s.stopAndStart())
		for _, m := range s.odd().Machines {
			require.False(s.T, m.Patroni.On, m.Name)
			require.True(s.T, m.Patroni.Down, m.Name)
		}
		require.Contains(s.T, s.text(), "pg-005 was stopped before stopCluster, and stays stopped and paused")
		require.NoError(s.T, s.run(lifecycle.StartCluster{}))
		require.Empty(s.T, s.odd().Leader, "a second run does not start it either")

		for _, m := range s.odd().Machines {
			m.StartPatroni()
		}
		require.NoError(s.T, s.run(lifecycle.StartCluster{}))
		s.requirePrimaries(s.Clusters)
	})
}

func TestUsersPauseIsNotWaitedFor(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 6, func(s *site) {
		s.pauseOdd()
		s.Pass(time.Minute)
		require.ErrorContains(s.T, s.powerCut(), "and is paused")
		require.Less(s.T, s.cost.Took, 30*time.Second)
	})
}

func TestFailoversDuringARestart(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name                string
		clusters, failovers int
		goesOn              bool
	}{
		{"one among many is only named", manyClusters, 1, true},
		{"two end the run", manyClusters, 2, false},
		{"one among few ends the run", 3, 1, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			onSite(t, c.clusters, func(s *site) {
				s.atFirst(plan.ActRestartEtcd, func() {
					for _, pg := range s.Clusters[:c.failovers] {
						s.failOver(pg)
					}
				})
				err := s.restart()
				require.Equal(s.T, c.goesOn, err == nil, "%v", err)
				require.Contains(s.T, s.text(), "was pg-000-1, and is now pg-000-2")
			})
		})
	}
}

func TestSecondFailoverOfOneClusterEndsARestart(t *testing.T) {
	testenv.Slow(t)
	onSite(t, manyClusters, func(s *site) {
		s.prepare = func(op *fake.Operator) {
			next := s.odd().Machines[1:]
			op.On = func(r journal.Record) {
				if r.State == journal.Answered && r.ActKind == plan.ActRestartEtcd && len(next) > 0 {
					next[0].Lead(s.Etcd())
					next = next[1:]
				}
			}
		}
		require.ErrorContains(s.T, s.restart(), "is now pg-005-3")
	})
}

func TestFailoverDuringTheUpdateOfClients(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 53, func(s *site) { // more than are updated at once
		s.odd().Upset = func(pg *fake.Postgres, _ *fake.Machine) { s.failOver(pg) }
		for _, pg := range s.Clusters {
			for _, m := range pg.Machines {
				s.ShortenPatroniLists(m.Name)
			}
		}
		require.ErrorContains(s.T, s.run(rollout.ReloadConfig{}), "pg-005")
		for _, pg := range s.others() {
			require.Contains(s.T, pg.Machines[0].Patroni.Read, fake.Hosts[2], pg.Name)
		}
	})
}

func TestVerboseOutputHasEveryCluster(t *testing.T) {
	testenv.Slow(t)
	onSite(t, manyClusters, func(s *site) {
		require.NoError(s.T, s.powerCut())
		var printed strings.Builder
		terminal := output.NewTerminal(&printed, false, time.UTC)
		terminal.Verbose = true
		for _, r := range s.operator.Records {
			require.NoError(s.T, terminal.Append(r))
		}
		for _, pg := range s.Clusters {
			require.Contains(s.T, printed.String(), pg.Name+": choice: "+pg.Name+"-1")
		}
	})
}

// An alarm stops the Patronis before the repair, in lanes of their own.
func TestAlarmOnManyClusters(t *testing.T) {
	testenv.Slow(t)
	onSite(t, manyClusters, func(s *site) {
		s.Etcd().Alarms[s.IDOn(fake.Hosts[0])] = "NOSPACE"
		s.CutPowerOfDatabases()
		require.NoError(s.T, s.run(maintenance.DisarmAlarm{}))
		s.requirePrimaries(s.Clusters)
		require.LessOrEqual(s.T, s.cost.Lines, 60)
	})
}

func TestPausesAreReadFromADistantEtcd(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		s := g.WithManyClusters(0)
		for i := range 300 {
			s.Put(fmt.Sprintf("%s/pg/pg-%03d/", view.PauseKeys, i), "{}")
		}
		op := g.Operator()
		op.EtcdLatency = 45 * time.Millisecond
		v, err := op.Site.Observe(g.T.Context(), view.Scope{})
		require.NoError(g.T, err)
		scopes, wereRead := observe.AddPausedScopes(g.T.Context(), op.Site, v).PausedScopes()
		require.True(g.T, wereRead)
		require.Len(g.T, scopes, 300)
	})
}

func TestCaptureOfManyHosts(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 70, func(s *site) {
		c, err := describe.Capture(s.T.Context(), s.Operator().Site)
		require.NoError(s.T, err)
		require.Len(s.T, c.Hosts, 213)

		s.Write(s.Read() + "    pg-huge: {vars: {pg_cluster: pg-huge}, hosts: {'db[1:4000]': {}}}\n")
		op := s.Operator()
		_, err = describe.Capture(s.T.Context(), op.Site)
		require.ErrorContains(s.T, err, "have 4213 hosts, and a capture or a rehearsal takes at most 4000")
		require.Zero(s.T, op.HostCalls.Load())
	})
}
