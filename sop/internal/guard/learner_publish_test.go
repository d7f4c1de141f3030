package guard_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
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
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.World.Swallows = tt.swallows
				g.Etcd().DBSize = tt.size
				op := g.Operator()
				began := time.Now()
				_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
				require.NoError(g.T, err, op.Transcript())
				require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
				again := 0
				for _, r := range op.Records {
					if r.State == journal.Recorded && r.Title == "restart the learner if it is stuck" {
						require.Equal(g.T, "systemctl restart etcd.service on "+fake.Hosts[3], r.Act)
						again++
					}
				}
				took := time.Since(began)
				if tt.again {
					require.Equal(g.T, 1, again, op.Transcript())
				} else {
					require.Zero(g.T, again, op.Transcript())
				}
				require.Equal(g.T, tt.swallows && !tt.again, took > 7*time.Second, "%v\n%s", took, op.Transcript())
			})
		})
	}
}

// A learner that does not respond gets a grace period before it is considered stuck.
func TestLearnerThatNeverPublishes(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Swallows = true
		h := fake.Hosts[3]
		op := g.Operator()
		op.Runner.Point = func(p engine.Point) {
			if p.Title == "restart the learner if it is stuck" {
				v := op.Site.LastObservation()
				require.NoError(g.T, guard.LearnerStuck(h)(v))
				require.Error(g.T, guard.LearnerNotStuck(h)(v))
				i := slices.IndexFunc(v.Hosts, func(hv view.HostView) bool { return hv.Name == h })
				with := func(edit func(f *host.Facts, u *host.Unit)) view.View {
					other := v
					other.Hosts = slices.Clone(v.Hosts)
					f := &other.Hosts[i].Facts
					u := f.Units[v.UnitName(view.AnyHost)]
					edit(f, &u)
					f.Units = map[string]host.Unit{v.UnitName(view.AnyHost): u}
					return other
				}
				young := func(_ *host.Facts, u *host.Unit) {
					u.Since = v.Hosts[i].Facts.Clock.Add(v.Taken.Sub(v.Hosts[i].Taken) - guard.PublishTimeout/2)
				}
				require.ErrorContains(g.T, guard.LearnerStuck(h)(with(young)), "only just started")
				require.NoError(g.T, guard.LearnerNotStuck(h)(with(young)))
				require.ErrorContains(g.T, guard.LearnerStuck(h)(with(func(f *host.Facts, _ *host.Unit) { f.Globs = nil })), "no snapshot")
				require.ErrorContains(g.T, guard.LearnerStuck(h)(with(func(f *host.Facts, _ *host.Unit) {
					files := guard.SnapshotFilePattern(v.Spec(h))
					f.Globs = map[string][]string{files: append(slices.Clone(f.Globs[files]), "/data/etcd/member/snap/0000000000000009.snap.db")}
				})), "is applying its snapshot")
				larger := v
				larger.Looks = slices.Clone(v.Looks)
				for i := range larger.Looks {
					larger.Looks[i].DBSize = 48 << 20
				}
				require.ErrorContains(g.T, guard.LearnerStuck(h)(larger), "only just started")
				distant := v
				distant.Looks = slices.Clone(v.Looks)
				for i := range distant.Looks {
					distant.Looks[i].Took = time.Second
				}
				require.ErrorContains(g.T, guard.LearnerStuck(h)(distant), "only just started")
				require.NoError(g.T, guard.LearnerStuck(h)(with(func(f *host.Facts, u *host.Unit) {
					young(f, u)
					u.Active = "deactivating" // during the restart
				})))
				require.ErrorContains(g.T, guard.LearnerStuck(h)(with(func(_ *host.Facts, u *host.Unit) {
					u.Active, u.PID = "failed", 0 // it crashed, and a restart would not help
				})), "has failed")
				op.Runner.Point = nil
			}
		}
		_, err := op.Do(membership.AddMember{Host: h})
		require.NoError(g.T, err, op.Transcript())
		require.Nil(g.T, op.Runner.Point, "it was asked")
	})
}
