package sop

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A learner whose snapshot already contained its own name is restarted once, because it would
// otherwise take seven seconds to start serving. A learner that may still be applying a large
// database is not restarted.
func TestPublishedWithinASnapshot(t *testing.T) {
	testenv.Slow(t)
	for _, tt := range []struct {
		name     string
		swallows bool
		size     int64
		again    bool
	}{
		{"as usual", false, 1 << 20, false},
		{"lost", true, 1 << 20, true},
		{"large", true, 1 << 30, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.w.swallows = tt.swallows
				g.etcd().dbSize = tt.size
				op := g.operator()
				began := time.Now()
				_, err := op.do(AddMember{Host: hosts[3]})
				require.NoError(g.t, err, op.story())
				require.Equal(g.t, votersText(1, 2, 3, 4), g.roles())
				again := 0
				for _, r := range op.records {
					if r.State == Recorded && r.Title == "restart the learner if it is stuck" {
						require.Equal(g.t, "systemctl restart etcd.service on "+hosts[3], r.Act)
						again++
					}
				}
				took := time.Since(began)
				if tt.again {
					require.Equal(g.t, 1, again, op.story())
				} else {
					require.Zero(g.t, again, op.story())
				}
				require.Equal(g.t, tt.swallows && !tt.again, took > 7*time.Second, "%v\n%s", took, op.story())
			})
		})
	}
}

// A learner that does not respond gets a grace period before it is considered stuck.
func TestWaitsInVain(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.swallows = true
		h := hosts[3]
		op := g.operator()
		op.Runner.Point = func(p Point) {
			if p.Title == "restart the learner if it is stuck" {
				v := op.Site.last()
				require.NoError(g.t, waitsInVain(h)(v))
				require.Error(g.t, publishes(h)(v))
				i := slices.IndexFunc(v.Hosts, func(hv HostView) bool { return hv.Name == h })
				with := func(edit func(f *host.Facts, u *host.Unit)) View {
					other := v
					other.Hosts = slices.Clone(v.Hosts)
					f := &other.Hosts[i].Facts
					u := f.Units[v.unit(anyHost)]
					edit(f, &u)
					f.Units = map[string]host.Unit{v.unit(anyHost): u}
					return other
				}
				young := func(_ *host.Facts, u *host.Unit) {
					u.Since = v.Hosts[i].Facts.Clock.Add(v.Taken.Sub(v.Hosts[i].Taken) - publishing/2)
				}
				require.ErrorContains(g.t, waitsInVain(h)(with(young)), "only just started")
				require.NoError(g.t, publishes(h)(with(young)))
				require.ErrorContains(g.t, waitsInVain(h)(with(func(f *host.Facts, _ *host.Unit) { f.Globs = nil })), "no snapshot")
				require.ErrorContains(g.t, waitsInVain(h)(with(func(f *host.Facts, _ *host.Unit) {
					files := snapFiles(v.Spec(h))
					f.Globs = map[string][]string{files: append(slices.Clone(f.Globs[files]), "/data/etcd/member/snap/0000000000000009.snap.db")}
				})), "is applying its snapshot")
				larger := v
				larger.Looks = slices.Clone(v.Looks)
				for i := range larger.Looks {
					larger.Looks[i].DBSize = 48 << 20
				}
				require.ErrorContains(g.t, waitsInVain(h)(larger), "only just started")
				require.NoError(g.t, waitsInVain(h)(with(func(f *host.Facts, u *host.Unit) {
					young(f, u)
					u.Active = "deactivating" // during the restart
				})))
				require.ErrorContains(g.t, waitsInVain(h)(with(func(_ *host.Facts, u *host.Unit) {
					u.Active, u.PID = "failed", 0 // it crashed, and a restart would not help
				})), "has failed")
				op.Runner.Point = nil
			}
		}
		_, err := op.do(AddMember{Host: h})
		require.NoError(g.t, err, op.story())
		require.Nil(g.t, op.Runner.Point, "it was asked")
	})
}
