package engine_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func reviewedHash(g *fake.Rig, p plan.Procedure) string {
	pl, v, err := g.Operator().Runner.ExplainFully(g.T.Context(), p)
	require.NoError(g.T, err)
	require.NotEmpty(g.T, pl.Digest(v))
	return pl.Digest(v)
}

func TestAnEditAfterTheReview(t *testing.T) {
	testenv.Slow(t)
	appendTo := func(host, file, line string) func(*fake.Rig) {
		return func(g *fake.Rig) { g.PutFile(host, file, g.Content(host, file)+line+"\n") }
	}
	restart := func(*fake.Rig) plan.Procedure { return maintenance.Restart{Since: time.Now()} }
	add := func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }
	rollOut := func(g *fake.Rig) plan.Procedure {
		g.Ask("etcd_election_timeout: 2000")
		return rollout.ReloadConfig{Settings: true, Restart: true}
	}
	member, database := fake.Hosts[1], fake.PgHosts[1]
	reload := func(g *fake.Rig) plan.Procedure {
		g.ShortenPatroniLists(database)
		return rollout.ReloadConfig{}
	}
	for _, c := range []struct {
		name      string
		procedure func(*fake.Rig) plan.Procedure
		edit      func(*fake.Rig)
		isRefused bool
	}{
		{"a setting before a restart", restart, appendTo(member, config.ConfPath, "max-txn-ops: 7"), true},
		{"the unit before a restart", restart, appendTo(member, config.UnitPath, "[Service]\nMemoryMax=1M"), true},
		{"a comment before a restart", restart, appendTo(member, config.ConfPath, "# see CHG-1234"), false},
		{"Patroni's file before a restart", restart, appendTo(database, config.PatroniPath, "watchdog: {mode: required}"), false},
		{"another setting before a rollout", rollOut, appendTo(member, config.ConfPath, "max-txn-ops: 7"), true},
		{"Patroni's file before its reload", reload, appendTo(database, config.PatroniPath, "watchdog: {mode: required}"), true},
		{"the same without a reload", add, appendTo(database, config.PatroniPath, "watchdog: {mode: required}"), false},
		{"a comment before its reload", reload, appendTo(database, config.PatroniPath, "# see CHG-1234"), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				p := c.procedure(g)
				op := g.Operator()
				op.Runner.Expect = reviewedHash(g, p)
				c.edit(g)
				before := g.Fingerprint()
				_, err := op.Do(p)
				if !c.isRefused {
					require.NoError(t, err)
					return
				}
				require.ErrorIs(t, err, engine.ErrPlanChanged)
				require.Equal(t, before, g.Fingerprint())
			})
		})
	}
}

func TestAnEditDuringAReviewedRun(t *testing.T) {
	for name, c := range map[string]struct{ file, line, found string }{
		"a setting": {config.ConfPath, "max-txn-ops: 7", "max-txn-ops"},
		"the unit":  {config.UnitPath, "[Service]\nMemoryMax=1M", config.UnitPath},
		"a comment": {config.ConfPath, "# see CHG-1234", ""},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				p, op := maintenance.Restart{Since: time.Now()}, g.Operator()
				op.Runner.Expect = reviewedHash(g, p)
				restarts := 0
				op.Runner.Point = func(at engine.Point) {
					if at.ActKind != plan.ActRestartEtcd || at.State != journal.Answered {
						return
					}
					if restarts++; restarts > 1 {
						return
					}
					for _, other := range fake.Hosts[:3] {
						if other != at.Host {
							g.PutFile(other, c.file, g.Content(other, c.file)+c.line+"\n")
						}
					}
				}
				_, err := op.Do(p)
				if c.found == "" {
					require.NoError(t, err)
					require.Equal(t, 3, restarts)
					return
				}
				require.ErrorIs(t, err, engine.ErrEditedSinceReview)
				require.ErrorContains(t, err, ": "+c.found)
				require.Equal(t, 1, restarts)
			})
		})
	}
}
