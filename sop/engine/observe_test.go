package engine_test

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// untilFirstChange runs a restart and returns how long it waited before its first change.
func untilFirstChange(op *fake.Operator) time.Duration {
	began := time.Now()
	_, err := op.Do(maintenance.Restart{Since: began})
	require.NoError(op.Rig.T, err, op.Transcript())
	return op.Records[slices.IndexFunc(op.Records, func(r journal.Record) bool { return r.State == journal.Recorded })].Time.Sub(began)
}

func TestDecidedOutcomesDoNotWait(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		require.NoError(g.T, os.RemoveAll(g.Operator().Site.StateDir().RunsDir()))
		began := time.Now()
		_, _, err := g.Operator().Runner.Explain(g.T.Context(), membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		g.Refusal(g.Operator(), membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}, "spare")
		require.False(g.T, g.Must(g.Create()).Changed)
		require.Less(g.T, time.Since(began), observe.ProgressGap)
	})
}

// The command line observes once more after a failed run, to say which steps are left.
func TestObservationAfterARunReadsWhatTheRunRead(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		op.Runner.Waive = []string{"spare"}
		_, err := op.Do(g.Create())
		require.NoError(g.T, err)
		g.Write(fake.InventoryText(4, "", ""))
		v, err := op.Site.AsLastRun().Observe(g.T.Context(), view.Scope{})
		require.NoError(g.T, err)
		require.Equal(g.T, []string{"spare"}, v.WaivedSafeguards)
		require.True(g.T, v.ReadsPostgresData)
		require.Len(g.T, v.Wanted.Hosts, 4, "only a running plan keeps its inventory")
	})
}

func TestFirstChangeNeedsStableLeader(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		prepare func(g *fake.Rig, op *fake.Operator)
		least   time.Duration // zero: it does not wait
	}{
		"term is in the last journal": {func(*fake.Rig, *fake.Operator) {}, 0},
		"no journal":                  {func(g *fake.Rig, op *fake.Operator) { require.NoError(g.T, os.RemoveAll(op.Site.StateDir().RunsDir())) }, observe.ProgressGap},
		"election since the last run": {func(g *fake.Rig, _ *fake.Operator) { g.Lead(fake.Hosts[1]); time.Sleep(time.Second) }, observe.ProgressGap},
		"election during the preflight checks": {func(g *fake.Rig, op *fake.Operator) {
			op.On = func(r journal.Record) {
				if r.State == journal.Began && r.Step == 0 {
					g.Lead(fake.Hosts[1])
				}
			}
		}, observe.ProgressGap},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				op := g.Operator()
				c.prepare(g, op)
				if waited := untilFirstChange(op); c.least == 0 {
					require.Less(g.T, waited, observe.ProgressGap, op.Transcript())
				} else {
					require.GreaterOrEqual(g.T, waited, c.least, op.Transcript())
				}
			})
		})
	}
}

// A cluster that was created again with the same token has the same ID and counts its terms anew.
func TestTermOfAnEarlierClusterProvesNothing(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		site := g.Operator().Site
		v, err := site.Observe(g.T.Context(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		_, ok := engine.TermRecordedAt(site, v)
		require.True(g.T, ok)
		for _, h := range v.Hosts {
			u := h.Facts.Units[v.UnitName(view.AnyHost)]
			u.Since = h.Facts.Clock
			h.Facts.Units[v.UnitName(view.AnyHost)] = u
		}
		_, ok = engine.TermRecordedAt(site, v)
		require.False(g.T, ok)
	})
}
