package observe_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Corrupt data on a new member is detected at the end of the run.
func TestHashesAreComparedAfterwards(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := g.Etcd()
		c.Compacted = 1
		op := g.Operator()
		op.Runner.Point = func(p engine.Point) {
			if p.Title == "promote to voter" && p.State == journal.Answered {
				for id, e := range c.Members {
					if view.HostOfURL(e.PeerURL) == fake.Hosts[3] {
						c.Hashes[id] = 1
					}
				}
			}
		}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.ErrorContains(g.T, err, "refused by safeguard same-hash on ")
		require.Equal(g.T, 1, output.ExitStatus(err, true), "what was done is done")
	})
}

// A disk that is too slow for etcd is reported but does not stop the run.
func TestSlowDisksAreTold(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := g.Etcd()
		c.Fsync[c.Voters()[1]] = 64 * time.Millisecond
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		require.Contains(g.T, op.Transcript(), "slow disk")
		require.Contains(g.T, op.Transcript(), "64ms")

		v, err := g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true, DiskLatency: true})
		require.NoError(g.T, err)
		require.Contains(g.T, report.ReportOf(v).Text(), "- slow disk on ")

		c.Fsync[c.Voters()[0]] = 32 * time.Millisecond
		v, err = g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true, DiskLatency: true})
		require.NoError(g.T, err)
		require.Equal(g.T, 1, strings.Count(report.ReportOf(v).Text(), "- slow disk on "), "hosts share one note")
	})
}
