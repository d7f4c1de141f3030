package sop

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A countingHost counts the full observations of a host, which are most of what a run costs.
type countingHost struct {
	host.Host
	full *atomic.Int32
}

func (h countingHost) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	if slices.Contains(q.Files, kubeadmManifest) {
		h.full.Add(1)
	}
	return h.Host.Look(ctx, q)
}

// Hosts are observed in full only so often, and yet always between the last change and one
// whose safeguards depend on them.
func TestFullObservations(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		run := func(p Procedure, most int32) {
			op := g.operator()
			var full atomic.Int32
			reach := op.Site.Hosts
			op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
				h, err := reach(spec)
				return countingHost{h, &full}, err
			}
			changed, checked := map[string]time.Time{}, 0 // by host; under "" the last change anywhere
			op.on = func(r Record) {
				if r.State == Answered {
					changed[r.Host], changed[""] = r.Time, r.Time
				}
				if r.State != Recorded || !slices.Contains([]StepID{StepStart, StepRestart, StepSetAsideData, StepAddLearner, StepPromote, StepRemoveMember}, r.StepID) {
					return
				}
				for _, h := range op.Site.last().Hosts {
					if r.Host == "" || r.Host == h.Name {
						checked++
						assert.False(g.t, h.Taken.Before(changed[r.Host]), "%s: %s was not observed before step %s", p, h.Name, r.StepID)
					}
				}
			}
			_, err := op.do(p)
			require.NoError(g.t, err, op.story())
			assert.NotZero(g.t, checked, p)
			assert.LessOrEqual(g.t, full.Load(), most, p)
			time.Sleep(2 * HealthInterval)
		}
		run(g.create(), 15)
		run(AddMember{Host: hosts[3]}, 23)
		g.lead(hosts[0])
		run(RemoveMember{Host: hosts[0], Stamp: stampNow()}, 19)
		run(Restart{Since: time.Now()}, 13)
	})
}
