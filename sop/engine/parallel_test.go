package engine_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
)

// withPostgresClusters starts three members, and n PostgreSQL clusters of two hosts that need a reload.
func withPostgresClusters(g *fake.Rig, n int) (all []*fake.Postgres) {
	g.UpWith()
	clusters := map[string][]string{}
	for i := range n {
		name := fmt.Sprintf("pg-%03d", i)
		clusters[name] = []string{fmt.Sprintf("10.20.%d.1", i), fmt.Sprintf("10.20.%d.2", i)}
		all = append(all, g.Postgres(name, fmt.Sprintf("10.20.%d.9", i), clusters[name]...))
		for j, h := range clusters[name] { // the loops of different Patronis are not in step
			g.World.Machines[h].Patroni.Phase = time.Now().Add(-time.Duration((3*i+5*j+4)%10) * time.Second)
		}
	}
	g.Write(fake.WithPostgres(3, nil, clusters))
	time.Sleep(15 * time.Second)
	for _, hosts := range clusters {
		g.ShortenPatroniLists(hosts...)
	}
	return all
}

func hasReloaded(g *fake.Rig, pg *fake.Postgres) bool {
	m := g.World.Machines[pg.Leader]
	endpoints, err := config.PatroniEndpoints([]byte(m.Patroni.Read))
	require.NoError(g.T, err)
	return len(endpoints) == 3
}

// The times are those of the fakes' own clock.
func TestPostgresClustersInParallel(t *testing.T) {
	testenv.Slow(t)
	took := map[int]time.Duration{}
	for _, n := range []int{1, 100} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			clusters := withPostgresClusters(g, n)
			op := g.Operator()
			res, err := op.Do(rollout.ReloadConfig{})
			require.NoError(g.T, err, op.Transcript())
			for _, pg := range clusters {
				require.True(g.T, hasReloaded(g, pg), pg.Name)
			}
			took[n] = res.Took
		})
	}
	t.Log(took)
	require.LessOrEqual(t, took[100], 5*took[1])
}

func TestFailureOfOnePostgresCluster(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for failing, reloaded := range [][]bool{{false, false, false}, {true, false, true}} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			clusters := withPostgresClusters(g, len(reloaded))
			clusters[failing].Upset = func(p *fake.Postgres, _ *fake.Machine) { p.Timeline++ }
			_, err := g.Operator().Do(rollout.ReloadConfig{})
			require.ErrorContains(g.T, err, "is on timeline")
			require.False(g.T, hasReloaded(g, clusters[failing]), "its primary is left alone")
			_, err = g.Operator().Do(rollout.ReloadConfig{})
			require.Error(g.T, err, "a second run goes on with the same cluster")
			for i, pg := range clusters {
				if i != failing {
					require.Equal(g.T, reloaded[i], hasReloaded(g, pg), "%s, when cluster %d fails", pg.Name, failing)
				}
			}
		})
	}
}
