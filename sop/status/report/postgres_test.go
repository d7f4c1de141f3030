package report_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestStatusHasALineForPostgres(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		primary := fake.PgHosts[0]
		line := "PostgreSQL pg-test: primary " + primary + "; VIP " + fake.VIP + " on " + primary + "; Patroni reaches etcd"
		r, text := g.Status(g.Operator())
		require.Contains(t, text, line)
		require.False(t, r.NeedsAction(), text)
		require.Empty(t, textfmt.Strings(r.PostgresImpact))

		g.World.Machines[primary].Replace(config.PatroniPath, "etcd3:", "etcd:")
		r, text = g.Status(g.Operator())
		require.True(t, r.NeedsAction())
		require.Equal(t, []string{primary}, r.Postgres[0].WithoutEtcd)
		require.Contains(t, text, "does not serve the v2 API")

		op := g.Operator()
		op.Plain = true
		r, text = g.Status(op)
		require.False(t, r.NeedsAction(), text)
		require.Contains(t, text, "was not checked: only root can read")
	})
}

func TestStatusWithoutRootClaimsOnlyWhatItHasSeen(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		primary := g.World.Machines[fake.PgHosts[0]]
		withoutRoot := func() (due []string, text string) {
			op := g.Operator()
			op.Plain = true
			r, text := g.Status(op)
			require.NotContains(t, text, "Patroni reaches etcd")
			for _, d := range r.Diagnoses {
				if d.NeedsAction() {
					due = append(due, d.ID)
				}
			}
			return due, text
		}
		for _, h := range fake.Hosts[:3] {
			primary.Unresponsive[h+":2379"] = true
		}
		due, text := withoutRoot()
		require.Empty(t, due, "its file may name a proxy")
		require.Contains(t, text, "Patroni's access to etcd not checked")

		pg.Failsafe = true
		missLoop := func() {
			primary.Patroni.Phase, primary.Patroni.Seen = time.Now().Add(time.Hour), time.Now().Add(-15*time.Second)
		}
		missLoop()
		due, text = withoutRoot()
		require.Equal(t, []string{"client-cannot-connect"}, due, text)
		require.Contains(t, text, "Patroni cannot use etcd on "+primary.Name)

		clear(primary.Unresponsive)
		missLoop()
		due, text = withoutRoot()
		require.Equal(t, []string{"patroni-without-etcd"}, due, text)
		require.Contains(t, text, "Patroni cannot use etcd on "+primary.Name)
	})
}

func TestStatusBeginsWithTheDatabasesDuringAnOutage(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].PowerOff()
		}
		_, text := g.Status(g.Operator())
		before, _, _ := strings.Cut(text, "HOST ")
		require.Contains(t, before, "PostgreSQL pg-test: the primary still runs")
		require.Contains(t, before, "Do not stop or restart Patroni")
		require.Contains(t, before, "Do not restart vip-manager")

		pg.Leader = ""
		_, text = g.Status(g.Operator())
		require.Contains(t, text, "there is no primary, so writes fail until etcd is back")
	})
}

func TestClientStartedSinceItsFileChangedIsUpToDate(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		replica := g.World.Machines[fake.PgHosts[1]]
		replica.Patroni.On = false
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		time.Sleep(time.Minute)
		replica.Patroni.On, replica.Patroni.Since, replica.Patroni.Seen = true, time.Now(), time.Now()
		r, text := g.Status(g.Operator())
		require.False(t, r.NeedsAction(), text)

		replica.StartVIP(time.Now())
		r, text = g.Status(g.Operator())
		require.False(t, r.NeedsAction(), text)
	})
}

func TestOldPatroniWithALoginWouldNotStart(t *testing.T) {
	for version, needsAction := range map[string]bool{"4.0.7": true, "4.0.8": false} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.WithClients(3)
			replica := g.World.Machines[fake.PgHosts[1]]
			replica.Patroni.Version = version
			replica.Replace(config.PatroniPath, "etcd3:\n", "etcd3:\n  username: pg-test\n  password: hush\n")
			r, text := g.Status(g.Operator())
			require.Equal(t, needsAction, r.NeedsAction(), text)
			require.Equal(t, needsAction, strings.Contains(text, "would not start again: it has a login"), text)
		})
	}
}

// The probe logs in again, so it works while Patroni's own session does not.
func TestStatusGoesByPatronisOwnEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		silence     time.Duration
		failsafe    bool
		want        string
		isLockedOut bool
	}{
		"a late loop":       {26 * time.Second, false, "Patroni has not recently seen a leader key on", false},
		"no leader key":     {35 * time.Second, false, "sees no leader key, and last reached etcd 3", true},
		"in failsafe mode":  {35 * time.Second, true, "in failsafe mode, although a new connection with its settings works", true},
		"after an outage":   {12 * time.Second, true, "Patroni reaches etcd", false},
		"a loop is not due": {5 * time.Second, false, "Patroni reaches etcd", false},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3).Failsafe = c.failsafe
				patroni := g.World.Machines[fake.PgHosts[0]].Patroni
				if name == "after an outage" { // only a replica goes on reporting failsafe mode
					patroni = g.World.Machines[fake.PgHosts[1]].Patroni
				}
				patroni.Phase, patroni.Seen = time.Now().Add(time.Hour), time.Now().Add(-c.silence)
				r, text := g.Status(g.Operator())
				require.Contains(g.T, text, c.want)
				require.Equal(g.T, c.want == "Patroni reaches etcd", strings.Contains(text, "Patroni reaches etcd"), text)
				require.Equal(g.T, c.isLockedOut, len(r.Postgres[0].WithoutEtcd) > 0, text)
				require.Equal(g.T, c.isLockedOut, r.NeedsAction(), text)
			})
		})
	}
}
