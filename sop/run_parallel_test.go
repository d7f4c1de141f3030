package sop

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
)

// withPostgresClusters starts three members, and n PostgreSQL clusters of two hosts.
func withPostgresClusters(g *ground, n int) (all []*fakePG) {
	g.up()
	clusters := map[string][]string{}
	for i := range n {
		name := fmt.Sprintf("pg-%03d", i)
		clusters[name] = []string{fmt.Sprintf("10.20.%d.1", i), fmt.Sprintf("10.20.%d.2", i)}
		all = append(all, g.postgres(name, fmt.Sprintf("10.20.%d.9", i), clusters[name]...))
		for j, h := range clusters[name] { // the loops of different Patronis are not in step
			g.w.machines[h].patroni.phase = time.Now().Add(-time.Duration((3*i+5*j+4)%10) * time.Second)
		}
	}
	g.write(withPostgres(3, nil, clusters))
	time.Sleep(15 * time.Second)
	return all
}

func hasReloaded(g *ground, pg *fakePG) bool {
	m := g.w.machines[pg.leader]
	endpoints, err := config.PatroniEndpoints([]byte(m.patroni.read))
	require.NoError(g.t, err)
	return len(endpoints) == 4
}

// The times are those of the fakes' own clock.
func TestPostgresClustersInParallel(t *testing.T) {
	if testing.Short() {
		t.Skip("200 fake hosts take several seconds")
	}
	took := map[int]time.Duration{}
	for _, n := range []int{1, 100} {
		bubble(t, 3, func(g *ground) {
			clusters := withPostgresClusters(g, n)
			op := g.operator()
			res, err := op.do(AddMember{Host: hosts[3]})
			require.NoError(g.t, err, op.story())
			for _, pg := range clusters {
				require.True(g.t, hasReloaded(g, pg), pg.name)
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
		bubble(t, 3, func(g *ground) {
			clusters := withPostgresClusters(g, len(reloaded))
			clusters[failing].upset = func(p *fakePG, _ *machine) { p.timeline++ }
			_, err := g.operator().do(AddMember{Host: hosts[3]})
			require.ErrorContains(g.t, err, "is on timeline")
			require.False(g.t, hasReloaded(g, clusters[failing]), "its primary is left alone")
			_, err = g.operator().do(AddMember{Host: hosts[3]})
			require.Error(g.t, err, "a second run goes on with the same cluster")
			for i, pg := range clusters {
				if i != failing {
					require.Equal(g.t, reloaded[i], hasReloaded(g, pg), "%s, when cluster %d fails", pg.name, failing)
				}
			}
		})
	}
}
