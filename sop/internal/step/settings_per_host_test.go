package step_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

const remoteSite = "etcd_election_timeout: 3000\netcd_extra_config: {log-level: debug}"

// requireRemote checks that of some members, only one has the settings of remoteSite.
func requireRemote(g *fake.Rig, remote string, others ...string) {
	g.T.Helper()
	require.Subset(g.T, g.SettingsOn(remote), settings.Values{"election-timeout": "3000", "log-level": "debug"})
	for _, h := range others {
		require.Equal(g.T, "1000", g.SettingsOn(h)["election-timeout"], h)
		require.NotContains(g.T, g.SettingsOn(h), "log-level", h)
	}
	require.Empty(g.T, settingsDiagnoses(g))
}

func TestSettingOfOneHostIsAppliedToThatHost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a, b, c, d, e := fake.Hosts[0], fake.Hosts[1], fake.Hosts[2], fake.Hosts[3], fake.Hosts[4]
	for name, check := range map[string]func(g *fake.Rig){
		"createCluster, and a new member does not inherit it": func(g *fake.Rig) {
			g.AskOf(a, remoteSite)
			g.Must(g.Create())
			g.Settle()
			g.Lead(b)
			g.Must(membership.AddMember{Host: d})
			requireRemote(g, a, b, c, d)
		},
		"reloadConfig, which leaves the leadership elsewhere": func(g *fake.Rig) {
			g.UpWith()
			g.Lead(c)
			g.AskOf(a, remoteSite)
			require.Contains(g.T, settingsDiagnoses(g), "settings-drift")
			g.Must(fake.RollOut())
			requireRemote(g, a, b, c)
			require.Equal(g.T, g.IDOn(b), g.Etcd().Leader)
			g.Must(maintenance.MoveLeadership{To: a})
			require.Equal(g.T, g.IDOn(a), g.Etcd().Leader)
			require.Contains(g.T, settingsDiagnoses(g), "leader-not-preferred")
			g.Must(maintenance.MoveLeadership{From: a})
			require.Empty(g.T, settingsDiagnoses(g))
			g.AskOf(a, "{}")
			require.Contains(g.T, fmt.Sprint(settingsDiagnoses(g)["settings-differ"]), "into etcd_election_timeout and etcd_extra_config")
		},
		"addMember": func(g *fake.Rig) {
			g.UpWith()
			g.AskOf(d, remoteSite)
			g.Must(membership.AddMember{Host: d})
			requireRemote(g, d, a, b, c)
		},
		"migrate": func(g *fake.Rig) {
			g.UpWith()
			g.AskOf(d, remoteSite)
			g.Must(fake.To(3, 4, 5))
			requireRemote(g, d, c, e)
		},
	} {
		t.Run(name, func(t *testing.T) { fake.InFakeTime(t, 3, check) })
	}
}

func TestValueThatMustBeEqualIsRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, variable := range map[string]string{
		"etcd_heartbeat_interval":  "etcd_heartbeat_interval: 150",
		"heartbeat-interval":       "etcd_heartbeat_interval: 100", // the others would keep what they have
		"etcd_quota_backend_bytes": "etcd_quota_backend_bytes: 17179869184",
		"max-request-bytes":        "etcd_extra_config: {max-request-bytes: 10485760}",
		"etcd_package":             "etcd_package: etcd-server",
		"cert_validity":            "cert_validity: 30d",
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				refuses := func(p plan.Procedure, on string) {
					g.AskOf(on, variable)
					r := g.Refusal(g.Operator(), p, "inventory-settings")
					require.Equal(t, on, r.Host)
					require.Contains(t, r.Found, name)
					g.AskOf(on, "{}")
				}
				refuses(g.Create(), fake.Hosts[2])
				g.UpWith()
				refuses(fake.RollOut(), fake.Hosts[2])
				refuses(membership.AddMember{Host: fake.Hosts[3]}, fake.Hosts[3])
				refuses(fake.To(2, 3, 4), fake.Hosts[3])
			})
		})
	}
}

func TestTwoValuesOfASettingAreRefused(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Ask("etcd_extra_config: {max-txn-ops: 256}")
		g.AskOf(fake.Hosts[2], "etcd_extra_config: {max-txn-ops: 512}")
		require.Contains(t, g.Refusal(g.Operator(), g.Create(), "inventory-settings").Found, "max-txn-ops")
	})
}

func TestLongElectionTimeoutIsAWarningForPatroni(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		warns := func(timeout string) bool {
			g.AskOf(fake.Hosts[2], "etcd_election_timeout: "+timeout)
			return len(step.SlowElectionWarnings(g.LookAtHosts(), fake.Hosts[:3])) > 0
		}
		require.False(t, warns("30000"), "there is no Patroni")
		require.False(t, warns("1000"))
		g.WithClients(3)
		require.False(t, warns("5000"))
		require.True(t, warns("30000"))
	})
}

func TestRunRefusesOnlyTheUnequalVariablesThatItUses(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		uses := map[string]plan.Procedure{
			"etcd_package: etcd-server": maintenance.Upgrade{Version: "3.7.4"},
			"cert_validity: 30d":        rotation.RotateCerts{Since: time.Now()},
			"etcd_root_password: other": auth.EnableAuth{},
		}
		isRefused := func(op *fake.Operator, p plan.Procedure) bool {
			pl, v, err := op.Runner.Explain(g.T.Context(), p)
			require.NoError(t, err)
			return slices.ContainsFunc(pl.Objections(v), func(r *plan.Refusal) bool { return r.Safeguard == "inventory-settings" })
		}
		for variable := range uses {
			g.AskOf(fake.Hosts[2], variable)
			for used, p := range uses {
				require.Equal(t, used == variable, isRefused(g.Operator(), p), "%s with %s", p, variable)
			}
			require.False(t, isRefused(g.AsRoot(), auth.EnableAuth{}), "the password is from the environment")
		}
		g.AskOf(fake.Hosts[2], "cert_validity: 30d")
		g.RotationPhase(view.Trust)
		require.True(t, isRefused(g.Operator(), rotation.RotateAuthority{Phase: view.Sign}))
	})
}

func TestNewMemberAndSettingsThatAreNotRolledOut(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		add := membership.AddMember{Host: fake.Hosts[3]}
		g.Ask("etcd_heartbeat_interval: 30\netcd_election_timeout: 300")
		require.Contains(t, g.Refusal(g.Operator(), add, "inventory-settings").Found, "at least five times")

		g.Ask("etcd_extra_config: {max-txn-ops: 256, listen-client-http-urls: 'https://{{ inventory_hostname }}:2382'}")
		pl, v, err := g.Operator().Runner.Explain(g.T.Context(), add)
		require.NoError(t, err)
		require.Empty(t, pl.Objections(v), "each member's own address is no difference")
		require.Contains(t, strings.Join(pl.WarningTexts(), "\n"), "do not have the inventory's listen-client-http-urls, max-txn-ops yet")
	})
}
