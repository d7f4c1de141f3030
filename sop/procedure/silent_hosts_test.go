package procedure_test

import (
	"context"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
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
	testenv.Slow(t)
	for name, dead := range map[string]func(site) *fake.Machine{"a replica": site.replica, "the primary": site.primary} {
		afterPowerCut(t, name, func(s site) {
			dead(s).PowerOff()
			op := s.Operator()
			op.Runner.Waive = []string{safeguard.OnHost(safeguard.PostgresLeader, s.primary().Name)}
			if dead(s) == s.replica() {
				op.Runner.Waive = nil
			}
			inspections := countInspections(op, dead(s).Name)
			began := time.Now()
			atFirstStart(op, func() { require.Less(s.T, time.Since(began), op.Site.SilenceLimit()) })
			s.MustAs(op, startAll)
			require.EqualValues(s.T, 1, inspections.Load())
			require.NotEmpty(s.T, s.leader())
		})
	}
}

func TestASlowHostIsWaitedFor(t *testing.T) {
	testenv.Slow(t)
	const lateAnswer = 15 * time.Second
	afterPowerCut(t, "the primary's host answers while its key lasts", func(s site) {
		s.primary().Patroni.On = false
		s.primary().Reach = false
		s.reachAfter(lateAnswer, s.primary())
		op := s.Operator()
		atFirstStart(op, func() { require.False(s.T, s.primary().Reach, "etcd does not wait for it") })
		s.MustAs(op, startAll)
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
