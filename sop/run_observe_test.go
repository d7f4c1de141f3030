package sop

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// untilFirstChange runs a restart and returns how long it waited before its first change.
func (op *operator) untilFirstChange() time.Duration {
	began := time.Now()
	_, err := op.do(Restart{Since: began})
	require.NoError(op.g.t, err, op.story())
	return op.records[slices.IndexFunc(op.records, func(r Record) bool { return r.State == Recorded })].Time.Sub(began)
}

func TestDecidedOutcomesDoNotWait(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		require.NoError(g.t, os.RemoveAll(g.operator().Site.RunsDir()))
		began := time.Now()
		_, _, err := g.operator().Runner.Explain(g.t.Context(), AddMember{Host: hosts[3]})
		require.NoError(g.t, err)
		g.refusal(g.operator(), RemoveMember{Host: hosts[0], Stamp: stampNow()}, "spare")
		require.False(g.t, g.must(g.create()).Changed)
		require.Less(g.t, time.Since(began), apart)
	})
}

func TestFirstChangeNeedsStableLeader(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		prepare func(g *ground, op *operator)
		least   time.Duration // zero: it does not wait
	}{
		"term is in the last journal": {func(*ground, *operator) {}, 0},
		"no journal":                  {func(g *ground, op *operator) { require.NoError(g.t, os.RemoveAll(op.Site.RunsDir())) }, apart},
		"election since the last run": {func(g *ground, _ *operator) { g.lead(hosts[1]); time.Sleep(time.Second) }, apart},
		"election during the preflight checks": {func(g *ground, op *operator) {
			op.on = func(r Record) {
				if r.State == Began && r.Step == 0 {
					g.lead(hosts[1])
				}
			}
		}, apart},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				op := g.operator()
				c.prepare(g, op)
				if waited := op.untilFirstChange(); c.least == 0 {
					require.Less(g.t, waited, apart, op.story())
				} else {
					require.GreaterOrEqual(g.t, waited, c.least, op.story())
				}
			})
		})
	}
}

// A cluster that was created again with the same token has the same ID and counts its terms anew.
func TestTermOfAnEarlierClusterProvesNothing(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		site := g.operator().Site
		v, err := site.Observe(g.t.Context(), Scope{AllHosts: true})
		require.NoError(g.t, err)
		_, ok := site.termRecorded(v)
		require.True(g.t, ok)
		for _, h := range v.Hosts {
			u := h.Facts.Units[v.unit(anyHost)]
			u.Since = h.Facts.Clock
			h.Facts.Units[v.unit(anyHost)] = u
		}
		_, ok = site.termRecorded(v)
		require.False(g.t, ok)
	})
}
