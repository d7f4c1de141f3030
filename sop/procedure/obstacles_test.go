package procedure_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
)

func dropPackets(g *fake.Rig, to string, from ...string) {
	for _, h := range from {
		g.World.Machines[h].Unresponsive[to] = true
	}
}

func TestFirewallIsFoundBeforeTheFirstChange(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	voters, added, other := fake.Hosts[:3], fake.Hosts[3], fake.Hosts[4]
	add := membership.AddMember{Host: added}
	for name, test := range map[string]struct {
		block     func(*fake.Rig)
		procedure plan.Procedure
		tunnel    bool
		says      []string
	}{
		"only SSH is open": {procedure: add,
			block: func(g *fake.Rig) {
				dropPackets(g, added+":2380", voters...)
				dropPackets(g, added+":2379", fake.PgHosts...)
				g.World.Machines[added].Hidden = true
			},
			says: []string{"the admin host", "-tunnel", "-waive=peers-reach",
				"-s " + strings.Join(voters, ",") + " --dport 2380", "-s " + strings.Join(fake.PgHosts, ",")},
		},
		"two new hosts cannot reach each other": {procedure: fake.To(1, 4, 5),
			block: func(g *fake.Rig) { dropPackets(g, added+":2380", other) },
			says:  []string{"-s " + other + " --dport 2380"},
		},
		"a voter knows only the old members": {procedure: fake.Replace(3, 4),
			block: func(g *fake.Rig) {
				dropPackets(g, added+":2380", voters[0])
				dropPackets(g, voters[0]+":2380", added)
				g.World.Machines[voters[0]].Firewall = "in ufw\n"
			},
			says: []string{"-s " + voters[0] + " --dport 2380", "ufw prepend allow proto tcp from " + added},
		},
		"the tunnel begins on the first member": {procedure: add, tunnel: true,
			block: func(g *fake.Rig) { dropPackets(g, added+":2379", voters...) },
			says:  []string{"-s " + voters[0] + " --dport 2379"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				g.World.Machines[added].Firewall = "in iptables\n"
				test.block(g)
				op := g.Operator()
				op.Site.Caller.Tunnel = test.tunnel
				text := oneLine(g.Refusal(op, test.procedure, safeguard.PeersReach).Text())
				for _, want := range test.says {
					require.Contains(g.T, text, want)
				}
				pl, v, err := op.Runner.Explain(g.T.Context(), test.procedure)
				require.NoError(g.T, err)
				require.Len(g.T, pl.Objections(v), 1)
			})
		})
	}
}

func TestWaivedPortTestPromotesNoUnreachableMember(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		add := membership.AddMember{Host: fake.Hosts[3]}
		g.Waive = []string{safeguard.PeersReach}
		dropPackets(g, fake.Hosts[0]+":2380", add.Host)
		require.Empty(g.T, g.Refusal(g.Operator(), add, safeguard.PeersReach).Risk)

		clear(g.World.Machines[add.Host].Unresponsive)
		dropPackets(g, add.Host+":2380", fake.Hosts[0])
		require.Empty(g.T, g.Refused(g.Operator(), add, safeguard.PeersReach).Risk)
		require.Contains(g.T, g.Roles(), "learner")
	})
}

func TestTimeoutNamesAFirewallThatRefusesConnections(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		add := membership.AddMember{Host: fake.Hosts[3]}
		g.World.Machines[add.Host].Rejects = 2379
		op := g.Operator()
		op.Site.Deadlines[plan.Starting] = op.Site.Deadlines[plan.Brief]
		_, err := op.Do(add)
		require.Regexp(g.T, "timed out .* a firewall probably blocks "+add.Host+":2379 from the admin host", err)
		g.Refusal(g.Operator(), add, safeguard.PeersReach)

		g.World.Machines[add.Host].Rejects = 0
		g.Must(add)
	})
}

func TestStartingMemberIsNoFirewall(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		add := membership.AddMember{Host: fake.Hosts[3]}
		g.KillAt(add, "promote to voter")
		require.Contains(g.T, g.Roles(), "learner")
		m := g.World.Machines[add.Host]
		verdict := func() string {
			pl, v, err := dryRun(g, add, true)
			require.NoError(g.T, err)
			return oneLine(pl.Summary(v))
		}
		m.Rejects = 2379
		m.Proc.Since = time.Now()
		require.NotContains(g.T, verdict(), "firewall", "it has only just opened its port")
		g.Settle()
		require.Contains(g.T, verdict(), "firewall")

		m.Rejects = 0
		m.Hidden = true
		require.NotContains(g.T, verdict(), "firewall", "it takes the connection, and does not answer yet")
	})
}

func TestFailedReloadIsOnlyAWarning(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		const unit = "/etc/systemd/system/patroni.service"
		g.PutFile(fake.PgHosts[0], unit,
			"[Service]\nExecStart=/usr/bin/patroni "+config.PatroniPath+"\nExecReload=/bin/kill -s HUP\n")
		g.World.Machines[fake.PgHosts[0]].Reloaded = map[string]host.Unit{config.PatroniUnit: {Path: unit}}
		g.World.Hazards = func(_, what string) fake.Fault {
			if strings.Contains(what, "reload "+config.PatroniUnit) {
				return fake.Fault{Err: errors.New("Job for patroni.service failed.\nits whole status")}
			}
			return fake.Fault{}
		}
		before, op := g.ClientFiles(), g.Operator()
		g.ShortenPatroniLists(fake.PgHosts[0])
		res := g.MustAs(op, rollout.ReloadConfig{})
		g.ClientsName(before, 1, 2, 3)
		require.Contains(g.T, op.Transcript(), `"ExecReload=/bin/kill -s HUP" in `+unit+":3")
		require.NotContains(g.T, op.Transcript(), "its whole status")
		require.Empty(g.T, res.View.Admin.Clients.Patroni[fake.PgHosts[0]].Sum, "Patroni has not read its file")
		g.NothingToDo(rollout.ReloadConfig{})
	})
}

func TestEditOfTheOnlyGroupOfTheDatabaseHostsIsExplained(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Postgres("pg-test", fake.VIP, fake.Hosts[:2]...)
		g.Settle()
		summary := func(p plan.Procedure) string {
			pl, v, err := dryRun(g, p, true)
			require.NoError(g.T, err)
			return oneLine(pl.Summary(v))
		}
		remove := func(i int) plan.Procedure {
			return membership.RemoveMember{Host: fake.Hosts[i], Stamp: fake.StampNow()}
		}
		add := membership.AddMember{Host: fake.Hosts[3]}
		want := "would install PostgreSQL on " + add.Host + " too. To split the group, list " +
			strings.Join(fake.Hosts[:2], ", ") + " directly"
		require.Contains(g.T, summary(add), want)
		op := g.Operator()
		res, err := op.Do(add)
		before, after, _ := strings.Cut(oneLine(op.Printed(add, res, err)), "add as learner")
		require.Contains(g.T, before, want)
		require.NotEmpty(g.T, after)
		require.NotContains(g.T, after, "To split")
		require.NotContains(g.T, summary(add), "To split", "the host is in the group already")
		require.Contains(g.T, summary(membership.Migrate{Hosts: fake.Hosts[1:5], Stamp: fake.StampNow()}),
			"would install PostgreSQL on "+fake.Hosts[4]+" too, and would no longer manage PostgreSQL on "+fake.Hosts[0])
		require.Contains(g.T, summary(remove(0)), "no longer manage PostgreSQL on "+fake.Hosts[0])
		require.NotContains(g.T, summary(remove(2)), "To split", "it has no database")

		g.Write(fake.WithPostgres(4, nil, map[string][]string{"pg-test": fake.Hosts[:2]}))
		require.NotContains(g.T, summary(remove(0)), "To split")
		require.NotContains(g.T, summary(membership.AddMember{Host: fake.Hosts[4]}), "To split")
	})
}

func TestResumedRunDoesNotWaitForAnotherCA(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		restart := maintenance.Restart{Since: time.Now()}
		g.KillAtNth(restart, "restart etcd", 1)
		time.Sleep(time.Minute)
		op, began := g.Operator(), time.Now()
		op.Site.Dial = func(context.Context, string) (observe.Etcd, error) {
			return nil, errors.New("x509: certificate signed by unknown authority")
		}
		_, err := op.Do(restart)
		require.Error(g.T, err)
		require.Less(g.T, time.Since(began), op.Site.Deadlines[plan.Starting]/2)
	})
}
