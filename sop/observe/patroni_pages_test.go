package observe_test

import (
	"context"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A pageRecorder notes which pages of Patroni are requested on a host.
type pageRecorder struct {
	*fake.Host
	mu    *sync.Mutex
	pages *[]string
}

func (h pageRecorder) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	h.mu.Lock()
	for _, url := range q.HTTP {
		*h.pages = append(*h.pages, path.Base(url))
	}
	h.mu.Unlock()
	return h.Host.Look(ctx, q)
}

func TestOnlyAPatroniWithEtcdIsAskedForPagesThatNeedIt(t *testing.T) {
	silentFor := func(silence time.Duration) func(*fake.Rig, *fake.Postgres) {
		return func(g *fake.Rig, _ *fake.Postgres) {
			p := g.World.Machines[fake.PgHosts[1]].Patroni
			p.Phase, p.Seen = time.Now().Add(time.Hour), time.Now().Add(-silence)
		}
	}
	for name, c := range map[string]struct {
		change func(*fake.Rig, *fake.Postgres)
		want   []string
	}{
		"healthy":             {silentFor(time.Second), []string{"cluster", "config", "patroni"}},
		"its loop is overdue": {silentFor(15 * time.Second), []string{"config", "liveness", "patroni"}},
		"it has lost the key": {silentFor(35 * time.Second), []string{"liveness", "patroni"}},
		"failsafe mode": {func(g *fake.Rig, pg *fake.Postgres) {
			pg.Failsafe = true
			silentFor(15*time.Second)(g, pg)
		}, []string{"liveness", "patroni"}},
		"it has not noticed the outage": {func(g *fake.Rig, pg *fake.Postgres) {
			for _, name := range fake.Hosts[:3] {
				g.World.Machines[name].PowerOff()
			}
			silentFor(-time.Minute)(g, pg) // however long the members take to time out
		}, []string{"patroni"}},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				pg := g.WithClients(3)
				op := g.Operator()
				_, err := op.Site.Observe(g.T.Context(), view.Scope{AllHosts: true}) // earlier answers must not count
				require.NoError(g.T, err)
				c.change(g, pg)
				var mu sync.Mutex
				var pages []string
				connect := op.Site.Hosts
				for _, op := range []*fake.Operator{op, g.Operator()} {
					op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
						h, err := connect(spec)
						if spec.Name != fake.PgHosts[1] {
							return h, err
						}
						return pageRecorder{h.(*fake.Host), &mu, &pages}, err
					}
					_, err = diagnose.Examine(g.T.Context(), op.Site)
					require.NoError(g.T, err)
					_, err = op.Site.Observe(g.T.Context(), view.Scope{Host: fake.PgHosts[1], KeepsMembers: true})
					require.NoError(g.T, err)
				}
				slices.Sort(pages)
				require.Equal(g.T, c.want, slices.Compact(pages))
			})
		})
	}
}
