package largesite_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/view"
)

// pausedSite returns a View in which every cluster is paused, and the Observer of a lane for the first.
func (s *site) pausedSite() (whole view.View, lane *observe.Observer) {
	s.T.Helper()
	for _, pg := range s.Clusters {
		s.Put(view.PauseKeys+prefixOf(pg), "{}")
		s.Put(prefixOf(pg)+"config", `{"pause":"on","ttl":30}`)
	}
	observer := s.Operator().Site.During(&observe.RunState{ReadsPostgresData: true, OnlyRepairs: true})
	whole, err := observer.Observe(s.T.Context(), view.Scope{AllHosts: true})
	require.NoError(s.T, err)
	own := s.Clusters[0]
	return whole, observer.Divide(whole).Focus(s.Listed[own.Name], []string{prefixOf(own)})
}

func prefixOf(pg *fake.Postgres) string { return "/pg/" + pg.Name + "/" }

func TestOtherScopesAreUnreadInALane(t *testing.T) {
	onSite(t, 2, func(s *site) {
		whole, lane := s.pausedSite()
		v, err := lane.Observe(s.T.Context(), view.Scope{})
		require.NoError(s.T, err)
		require.Len(s.T, v.Hosts, 6, "the members, and its own hosts")
		_, hasAllPauses := v.PausedScopes()
		_, hasAllKeys := v.LiveScopes()
		require.False(s.T, hasAllPauses || hasAllKeys)

		own, _ := recovery.LiveScope(whole, prefixOf(s.Clusters[0]))
		other, _ := recovery.LiveScope(whole, prefixOf(s.Clusters[1]))
		require.NoError(s.T, step.PauseScope(whole, own.Scope, plan.PausePatroni{}).Until(v))
		require.ErrorIs(s.T, step.PauseScope(whole, other.Scope, plan.PausePatroni{}).Until(v), recovery.ErrKeysUnread)
		steps := step.ResumeScopes(whole, whole.ClusterID(), view.Saved{}, own.Prefix)
		require.ErrorContains(s.T, steps[len(steps)-1].Until(v), "cannot be read")
	})
}

func TestLaneSearchesTheWholeSiteForAPrimary(t *testing.T) {
	for name, c := range map[string]struct {
		cause func(own, other *fake.Postgres)
		want  string
	}{
		"a replica streams from another cluster's host": {
			func(own, other *fake.Postgres) { own.Machines[1].Patroni.Upstream = other.Machines[0].Name },
			"10.20.1.1: no instance was found; the Patroni there uses /pg/pg-001/",
		},
		"another cluster's host has an instance of the scope": {
			func(own, other *fake.Postgres) {
				other.Machines[0].Replace(config.PatroniPath, "scope: "+other.Name, "scope: "+own.Name)
			},
			"pg-001-1 on 10.20.1.1: running primary",
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 2, func(s *site) {
				c.cause(s.Clusters[0], s.Clusters[1])
				_, lane := s.pausedSite()
				v, err := lane.Observe(s.T.Context(), view.Scope{OtherHosts: s.Listed["pg-000"]})
				require.NoError(s.T, err)
				p, _ := recovery.PausedScope(v, prefixOf(s.Clusters[0]))
				require.Contains(s.T, strings.Join(p.DescribeChoice(), "\n"), c.want)
				require.False(s.T, p.IsChosen(p.Primary))
			})
		})
	}
}

// The start of a Patroni is skipped only because of what the keys say.
func TestUnreadScopeStartsNothing(t *testing.T) {
	testenv.Slow(t)
	onSite(t, 1, func(s *site) {
		replica := s.Clusters[0].Machines[2]
		replica.StopPatroni()
		require.NoError(s.T, s.run(lifecycle.StopCluster{}))
		var failsUntil time.Time
		s.atFirst(plan.ActRemoveFile, func() { failsUntil = time.Now().Add(5 * time.Second) })
		s.World.Hazards = func(_, what string) fake.Fault {
			if what == "get" && time.Now().Before(failsUntil) {
				return fake.Fault{Err: rpctypes.ErrTooManyRequests}
			}
			return fake.Fault{}
		}
		require.NoError(s.T, s.run(lifecycle.StartCluster{}))
		require.False(s.T, replica.Patroni.On)
	})
}
