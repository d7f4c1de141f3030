package procedure_test

import (
	"cmp"
	"context"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A lookingHost has a test's own Look.
type lookingHost struct {
	*fake.Host
	look func(context.Context, *fake.Host, host.Question) (host.Facts, error)
}

func (h lookingHost) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	return h.look(ctx, h.Host, q)
}

func replaceLook(op *fake.Operator, name string, look func(context.Context, *fake.Host, host.Question) (host.Facts, error)) {
	connect := op.Site.Hosts
	op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
		h, err := connect(spec)
		if spec.Name != name {
			return h, err
		}
		return lookingHost{h.(*fake.Host), look}, err
	}
}

// countInspections counts the questions to a host, without the empty ones that are asked in the background.
func countInspections(op *fake.Operator, name string) *atomic.Int64 {
	n := new(atomic.Int64)
	replaceLook(op, name, func(ctx context.Context, h *fake.Host, q host.Question) (host.Facts, error) {
		if !reflect.ValueOf(q).IsZero() {
			n.Add(1)
		}
		return h.Look(ctx, q)
	})
	return n
}

// atFirstStart calls f when a run first starts etcd.
func atFirstStart(op *fake.Operator, f func()) {
	isFirst := true
	op.Runner.Point = func(at engine.Point) {
		if at.ActKind == plan.ActStartEtcd && isFirst {
			isFirst = false
			f()
		}
	}
}

func (s site) reachAfter(d time.Duration, m *fake.Machine) {
	time.AfterFunc(d, func() {
		s.World.Mu.Lock()
		defer s.World.Mu.Unlock()
		m.Reach = true
	})
}

func TestARepairAsksADeadHostOnce(t *testing.T) {
	for name, dead := range map[string]func(site) *fake.Machine{"a replica": site.replica, "the primary": site.primary} {
		afterPowerCut(t, name, func(s site) {
			dead(s).PowerOff()
			op := s.Operator()
			inspections := countInspections(op, dead(s).Name)
			atFirstStart(op, func() { require.NotContains(s.T, op.Transcript(), "given up only after") })
			s.MustAs(op, startAll)
			require.EqualValues(s.T, 1, inspections.Load())
			require.NotEmpty(s.T, s.leader())
		})
	}
}

func TestRowsAreNotGivenUpAfterOneTimeout(t *testing.T) {
	const lateAnswer = 15 * time.Second
	afterPowerCut(t, "the primary's host answers while its key lasts", func(s site) {
		s.primary().Patroni.On = false
		s.primary().Reach = false
		s.reachAfter(lateAnswer, s.primary())
		op := s.Operator()
		atFirstStart(op, func() { require.False(s.T, s.primary().Reach, "etcd does not wait for it") })
		s.MustAs(op, startAll)
		require.Contains(s.T, op.Transcript(), s.primary().Name+" answers again")
		s.requireAllRows()
	})
	withoutKey := func(name string, test func(s site)) {
		inOutage(t, name, loseKeysAndQuorum, func(s site) {
			s.CutPower(s.primary().Patroni.Pg)
			s.primary().Patroni.On = false
			s.primary().Reach = false
			test(s)
		})
	}
	withoutKey("it answers, and its key is gone", func(s site) {
		s.reachAfter(lateAnswer, s.primary())
		require.Empty(s.T, plan.QuestionOf(s.Must(startAll).Plan))
		s.requireAllRows()
	})
	withoutKey("it stays silent, and its key is gone", func(s site) {
		op := s.Operator()
		began := time.Now()
		atFirstStart(op, func() { require.GreaterOrEqual(s.T, time.Since(began), op.Site.SilenceLimit()) })
		s.MustAs(op, startAll)
		require.Equal(s.T, s.replica().Name, s.leader())
	})
	inOutage(t, "it answers before its paused cluster is resumed", lockPatroniOut, func(s site) {
		s.primary().StopPatroni()
		s.primary().Reach = false
		s.MustAs(s.admin(), pausePatroni)
		s.Etcd().Auth = false
		s.reachAfter(lateAnswer, s.primary())
		s.Must(startCluster)
		s.requireAllRows()
	})
	t.Run("it answers before a plan that needs consent", func(t *testing.T) {
		onSite(t, func(s site) {
			s.replica().Reach = false
			s.reachAfter(lateAnswer, s.replica())
			_, v, err := s.Operator().Runner.Explain(s.T.Context(), stopCluster)
			require.NoError(s.T, err)
			h, _ := v.Host(s.replica().Name)
			require.True(s.T, h.Reachable())
		})
	})
}

// withDoubtAndSilentPrimary is an outage in which the primary's host is silent, and the best replica has nofailover.
func withDoubtAndSilentPrimary(t *testing.T, name string, test func(s site, best *fake.Machine)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			hosts := []string{"10.10.10.41", "10.10.10.42", "10.10.10.43"}
			s := site{g}
			g.UpWith()
			pg := g.Postgres("shop", fake.VIP, hosts...)
			g.Write(fake.WithPostgres(3, nil, map[string][]string{"shop": hosts}))
			s.put("/pg/shop/initialize", "7000000000000000001")
			s.put("/pg/shop/config", `{"ttl":30}`)
			s.put("/pg/shop/status", `{"optime":4990}`)
			g.Settle()
			primary := pg.Machines[0]
			best := pg.Machines[1]
			lagging := pg.Machines[2]
			primary.Lead(s.Etcd())
			best.Patroni.Upstream = primary.Name
			best.Lay(config.PatroniPath, "postgres", "postgres", 0o640, best.Text(config.PatroniPath)+"tags: {nofailover: true}\n")
			lagging.Patroni.Upstream = primary.Name
			lagging.Patroni.Lacks = 16
			stopAllMembers(s)
			s.CutPower(pg)
			primary.Patroni.On = false
			primary.Reach = false
			test(s, best)
		})
	})
}

func TestADoubtDoesNotMakeEtcdWaitForASilentPrimary(t *testing.T) {
	withDoubtAndSilentPrimary(t, "the doubt stays", func(s site, best *fake.Machine) {
		best.Patroni.On = false // a fake Patroni that answers reports no tags
		op := s.Operator()
		began := time.Now()
		atFirstStart(op, func() { require.Less(s.T, time.Since(began), op.Site.SilenceLimit(), op.Transcript()) })
		_, err := op.Do(startAll)
		require.ErrorContains(s.T, err, "its tags forbid a promotion", op.Transcript())
	})
	withDoubtAndSilentPrimary(t, "the doubt ends during the run", func(s site, best *fake.Machine) {
		op := s.Operator()
		began := time.Now()
		var promotedAfter time.Duration
		op.Runner.Point = func(at engine.Point) {
			switch at.ActKind {
			case plan.ActStartEtcd:
				text := strings.Replace(best.Text(config.PatroniPath), "nofailover: true", "", 1)
				best.Lay(config.PatroniPath, "postgres", "postgres", 0o640, text)
			case plan.TraitsOfAction(plan.ElectPrimary{}).Kind:
				promotedAfter = cmp.Or(promotedAfter, time.Since(began))
			}
		}
		s.MustAs(op, startAll)
		require.GreaterOrEqual(s.T, promotedAfter, op.Site.SilenceLimit(), op.Transcript())
	})
}
