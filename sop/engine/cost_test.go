package engine_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A countingHost counts the full observations of a host, which are most of what a run costs.
type countingHost struct {
	host.Host
	full *atomic.Int32
}

func (h countingHost) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	if slices.Contains(q.Files, view.KubeadmManifest) {
		h.full.Add(1)
	}
	return h.Host.Look(ctx, q)
}

// Hosts are observed in full only so often, and yet always between the last change and one
// whose safeguards depend on them.
func TestFullObservations(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		run := func(p plan.Procedure, most int32) {
			op := g.Operator()
			var full atomic.Int32
			reach := op.Site.Hosts
			op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
				h, err := reach(spec)
				return countingHost{h, &full}, err
			}
			changed, checked := map[string]time.Time{}, 0 // by host; under "" the last change anywhere
			op.On = func(r journal.Record) {
				if r.State == journal.Answered {
					changed[r.Host], changed[""] = r.Time, r.Time
					time.Sleep(time.Microsecond) // as on a real clock, the next observation is later than the change
				}
				if r.State != journal.Recorded || !slices.Contains([]plan.StepID{plan.StepStart, plan.StepRestart, plan.StepSetAsideData, plan.StepAddLearner, plan.StepPromote, plan.StepRemoveMember}, r.StepID) {
					return
				}
				for _, h := range op.Site.LastObservation().Hosts {
					if r.Host == "" || r.Host == h.Name {
						checked++
						assert.False(g.T, h.Taken.Before(changed[r.Host]), "%s: %s was not observed before step %s", p, h.Name, r.StepID)
					}
				}
			}
			_, err := op.Do(p)
			require.NoError(g.T, err, op.Transcript())
			assert.NotZero(g.T, checked, p)
			assert.LessOrEqual(g.T, full.Load(), most, p)
			time.Sleep(2 * plan.HealthInterval)
		}
		run(g.Create(), 15)
		run(membership.AddMember{Host: fake.Hosts[3]}, 23)
		g.Lead(fake.Hosts[0])
		run(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}, 19)
		run(maintenance.Restart{Since: time.Now()}, 13)
	})
}
