package sop

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Corrupt data on a new member is detected at the end of the run.
func TestHashesAreComparedAfterwards(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		c := g.etcd()
		c.compacted = 1
		op := g.operator()
		op.Runner.Point = func(p Point) {
			if p.Title == "promote to voter" && p.State == Answered {
				for id, e := range c.members {
					if hostPart(e.peerURL) == hosts[3] {
						c.hashes[id] = 1
					}
				}
			}
		}
		_, err := op.do(AddMember{Host: hosts[3]})
		require.ErrorContains(g.t, err, "refused by safeguard same-hash on ")
		require.Equal(g.t, 1, ExitStatus(err, true), "what was done is done")
	})
}

// A disk that is too slow for etcd is reported but does not stop the run.
func TestSlowDisksAreTold(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		c := g.etcd()
		c.fsync[c.voters()[1]] = 64 * time.Millisecond
		op := g.operator()
		_, err := op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err)
		require.Contains(g.t, op.story(), "slow disk")
		require.Contains(g.t, op.story(), "64ms")

		v, err := g.operator().Site.Observe(context.Background(), Scope{AllHosts: true, Disks: true})
		require.NoError(g.t, err)
		require.Contains(g.t, ReportOf(v).Text(), "- slow disk on ")
	})
}
