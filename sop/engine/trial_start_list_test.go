package engine_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

// A trialCounter counts the trials in which etcd serves.
type trialCounter struct {
	host.Host
	trials *atomic.Int32
}

func (h trialCounter) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	if len(q.Trials) > 0 && q.Trials[0].Serve {
		h.trials.Add(1)
	}
	return h.Host.Look(ctx, q)
}

// An update of the member list needs no trial start, and does not hide an edit before or after it.
func TestOnlyOtherEditsThanTheMemberListAreTried(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		time.Sleep(plan.HealthInterval)
		g.AddSettings("log-level: warn", fake.Hosts[0])
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		time.Sleep(plan.HealthInterval)
		g.AddSettings("log-level: warn", fake.Hosts[1])

		op := g.Operator()
		trials := map[string]*atomic.Int32{}
		reach := op.Site.Hosts
		op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
			h, err := reach(spec)
			trials[spec.Name] = &atomic.Int32{}
			return trialCounter{h, trials[spec.Name]}, err
		}
		_, err := op.Do(maintenance.Restart{Since: time.Now()})
		require.NoError(t, err, op.Transcript())
		for i, want := range []int32{1, 1, 0, 0} {
			require.Equal(t, want, trials[fake.Hosts[i]].Load(), fake.Hosts[i])
		}
	})
}
