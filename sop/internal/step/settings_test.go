package step_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

const (
	jwtKey    = "/etc/etcd/jwt/key.pem"
	jwtSecret = "the-private-jwt-key"
)

// customize gives the first three members settings that etcdrill does not manage.
func customize(g *fake.Rig) {
	for _, h := range fake.Hosts[:3] {
		g.ReplaceInConf(h, "client-transport-security: # certificates towards clients\n", "client-transport-security:\n  client-cert-auth: true\n")
		g.ReplaceInConf(h, "election-timeout: 1000", "election-timeout: 1500")
		g.PutFile(h, jwtKey, jwtSecret)
	}
	g.AddSettings("max-request-bytes: 10485760\nlisten-metrics-urls: http://ADDR:2381\nauth-token: jwt,priv-key="+jwtKey+",sign-method=HS256\n"+
		"socket-options:\n  reuse-port: true\ngrpc-keepalive-timeout: 30000000000\nlog-outputs: [/var/log/etcd/etcd.log]\ndiscovery-srv-name: old", fake.Hosts[:3]...)
}

func requireCustomized(g *fake.Rig, name string) {
	g.T.Helper()
	got := g.SettingsOn(name)
	require.Subset(g.T, got, settings.Values{
		"client-cert-auth": "true", "election-timeout": "1500", "max-request-bytes": "10485760", "listen-metrics-urls": "http://" + name + ":2381",
		"auth-token": "jwt,priv-key=" + jwtKey + ",sign-method=HS256", "socket-reuse-port": "true", "grpc-keepalive-timeout": "30s",
	})
	require.NotContains(g.T, got, "discovery-srv-name")
	require.Equal(g.T, jwtSecret, g.FileOn(name, jwtKey))
	require.NotNil(g.T, g.World.Machines[name].Files["/var/log/etcd"])
	require.NoError(g.T, filepath.WalkDir(g.Dir, func(p string, d os.DirEntry, err error) error {
		if b, _ := os.ReadFile(p); strings.Contains(string(b), jwtSecret) {
			return fmt.Errorf("%s has the key", p)
		}
		return err
	}))
}

// settingsDiagnoses returns the diagnoses about settings, by ID.
func settingsDiagnoses(g *fake.Rig) map[string]report.Diagnosis {
	all := map[string]report.Diagnosis{}
	for _, d := range report.Diagnose(g.LookAtHosts(), advice.Caller{}) {
		if slices.ContainsFunc(diagnose.SettingsRules(), func(r diagnose.Rule) bool { return r.ID == d.ID }) {
			all[d.ID] = d
		}
	}
	return all
}

func TestNewMembersGetTheMembersSettings(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, p := range map[string]plan.Procedure{
		"add":     membership.AddMember{Host: fake.Hosts[3]},
		"replace": membership.ReplaceMember{Old: fake.Hosts[0], New: fake.Hosts[3], Stamp: "20260102T150405Z"},
		"migrate": membership.Migrate{Hosts: fake.Hosts[3:6], Stamp: "20260102T150405Z", Patient: true},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				customize(g)
				g.PutFile(fake.Hosts[3], config.ConfPath, "name: left-over\n")
				g.Must(p)
				requireCustomized(g, fake.Hosts[3])
				if name == "migrate" {
					requireCustomized(g, fake.Hosts[5])
				}
				require.Equal(g.T, "name: left-over\n", g.FileOn(fake.Hosts[3], config.KeptPath(config.ConfPath)))
				require.Empty(g.T, settingsDiagnoses(g))
			})
		})
	}
}

func TestRestoredMembersGetTheMembersSettings(t *testing.T) {
	testenv.Slow(t)
	for _, killedAt := range []plan.StepID{"", plan.StepSendSnapshot} { // by then the old files are gone
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			customize(g)
			g.Must(g.Snapshot())
			before := g.FileOn(fake.Hosts[0], config.ConfPath)
			g.World.Machines[fake.Hosts[0]].Kill()
			g.World.Machines[fake.Hosts[1]].Kill()
			g.Lose(fake.Hosts[2])
			delete(g.World.Machines[fake.Hosts[2]].Files, config.ConfPath)
			delete(g.World.Machines[fake.Hosts[2]].Files, jwtKey)
			if killedAt != "" {
				op := g.Operator()
				g.World.Hazards = func(_, what string) fake.Fault {
					if strings.Contains(what, "snapshot-") {
						return fake.Fault{Err: host.ErrUnreachable}
					}
					return fake.Fault{}
				}
				_, err := op.Do(g.Restore(time.Now()))
				require.Error(g.T, err)
				require.Empty(g.T, g.FileOn(fake.Hosts[0], config.ConfPath))
				g.World.Hazards = nil
			}
			g.Must(g.Restore(time.Now()))
			for _, h := range fake.Hosts[:3] {
				requireCustomized(g, h)
			}
			require.Equal(g.T, before, g.FileOn(fake.Hosts[0], config.KeptPath(config.ConfPath)))
		})
	}
}

func TestSettingsThatCannotBeCarried(t *testing.T) {
	testenv.Slow(t)
	for want, change := range map[string]func(g *fake.Rig){
		"max-txn-ops is 1024 on 10.10.10.11 and unset on 10.10.10.12, 10.10.10.13": func(g *fake.Rig) { g.AddSettings("max-txn-ops: 1024", fake.Hosts[0]) },
		"auth-token names " + jwtKey + ", which has version 1 on": func(g *fake.Rig) {
			customize(g)
			g.PutFile(fake.Hosts[1], jwtKey, "another")
		},
		"auth-token: /nowhere cannot be read": func(g *fake.Rig) { g.AddSettings("auth-token: jwt,priv-key=/nowhere", fake.Hosts[:3]...) },
		"listen-metrics-urls has 192.0.2.1":   func(g *fake.Rig) { g.AddSettings("listen-metrics-urls: http://192.0.2.1:2381", fake.Hosts[:3]...) },
		"common name etcd-4": func(g *fake.Rig) {
			for _, h := range fake.Hosts[:3] {
				g.ReplaceInConf(h, "between members\n", "\n  allowed-cn: [etcd-1, etcd-2, etcd-3]\n")
			}
		},
		"on 10.10.10.12 are unknown":                      func(g *fake.Rig) { g.AddSettings("max-wals: many", fake.Hosts[1]) },
		"max-wals is set to 9 in the unit's command line": func(g *fake.Rig) { g.PutFile(fake.Hosts[3], fake.TestDropIn, fake.WithoutFile+" --max-wals=9") },
	} {
		t.Run(want, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				change(g)
				r := g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "same-settings")
				require.Contains(g.T, r.Found, want)
				require.NotContains(g.T, r.Found, jwtSecret)
			})
		})
	}
}

func TestWaivedDisagreementGivesTheMostFrequentValue(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.AddSettings("max-txn-ops: 1024", fake.Hosts[1:3]...)
		g.AddSettings("max-wals: 5", fake.Hosts[0]) // the default, so no difference
		d := settingsDiagnoses(g)["settings-differ"]
		require.Contains(g.T, d.Message, "max-txn-ops")
		require.NotContains(g.T, d.Message, "max-wals")
		g.Waive = []string{"same-settings"}
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, "1024", g.SettingsOn(fake.Hosts[3])["max-txn-ops"])
	})
}

func TestNewMemberTrustsTheMembersOtherCAs(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		other, err := pki.NewCANamed(g.Operator().Site.Random, time.Now(), "clients")
		require.NoError(g.T, err)
		for _, h := range fake.Hosts[:3] {
			g.PutFile(h, config.CAPath, g.FileOn(h, config.CAPath)+string(other.CertPEM))
			g.PutFile(h, "/etc/clients.crt", string(other.CertPEM))
			g.ReplaceInConf(h, `trusted-ca-file: "/etc/etcd/ca.crt"`, "trusted-ca-file: /etc/clients.crt")
		}
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Subset(g.T, g.SettingsOn(fake.Hosts[3]), settings.Values{plan.ClientCASetting: "/etc/clients.crt", plan.PeerCASetting: config.CAPath})
		require.Equal(g.T, string(other.CertPEM), g.FileOn(fake.Hosts[3], "/etc/clients.crt"))
		require.True(g.T, pki.HoldsCerts([]byte(g.FileOn(fake.Hosts[3], config.CAPath)), other.CertPEM))
	})
}

func TestReloadConfigAppliesTheInventorysSettings(t *testing.T) {
	testenv.Slow(t)
	const vars = "        etcd_election_timeout: 2000\n        etcd_extra_config:\n          max-txn-ops: 256\n          max-wals: null\n" +
		"          peer-transport-security: {client-cert-auth: true}\n"
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.AddSettings("max-wals: 9 # by hand\nmetrics: extensive", fake.Hosts[:3]...)
		g.AddSettings("force-new-cluster: true", fake.Hosts[1])
		before := g.FileOn(fake.Hosts[0], config.ConfPath)
		g.Write(fake.InventoryText(3, "", vars))
		found := settingsDiagnoses(g)
		require.Contains(g.T, found["settings-drift"].Message, "election-timeout is 1000 instead of 2000")
		require.Equal(g.T, []string{"etcdrill reloadConfig -settings -restart"}, found["settings-drift"].Remedy)
		require.Equal(g.T, []string{"etcdrill reloadConfig -settings -only=" + fake.Hosts[1]}, found["dangerous-setting"].Remedy)

		p, v, err := g.Operator().Runner.Explain(g.T.Context(), rollout.ReloadConfig{Settings: true})
		require.NoError(g.T, err)
		require.Regexp(g.T, `-election-timeout: 1000\s+\+election-timeout: 2000`, p.Text(v))
		g.Must(rollout.ReloadConfig{Settings: true})
		require.True(g.T, g.Must(rollout.ReloadConfig{Settings: true}).Plan.Empty())
		require.Equal(g.T, before, g.FileOn(fake.Hosts[0], config.KeptPath(config.ConfPath)))
		got := g.SettingsOn(fake.Hosts[1])
		require.Subset(g.T, got, settings.Values{"election-timeout": "2000", "max-txn-ops": "256", "peer-client-cert-auth": "true", "metrics": "extensive"})
		require.NotContains(g.T, got, "max-wals")
		require.NotContains(g.T, got, "force-new-cluster")
		found = settingsDiagnoses(g)
		require.Len(g.T, found, 1)
		require.Contains(g.T, found, "restart-pending")

		g.Write(fake.InventoryText(3, "", strings.Replace(vars, "2000", "3000", 1)))
		g.Must(rollout.ReloadConfig{Settings: true, Restart: true, Since: time.Now()})
		require.Equal(g.T, 3000, g.World.Machines[fake.Hosts[2]].Proc.Conf.ElectionMs)
		require.Empty(g.T, settingsDiagnoses(g))
		require.Equal(g.T, before, g.FileOn(fake.Hosts[0], config.KeptPath(config.ConfPath)+"."+plan.Digest(before)), "the first copy is still there")
	})
}

func TestReloadConfigRefusesBadSettings(t *testing.T) {
	testenv.Slow(t)
	for extra, want := range map[string][2]string{
		"max-txn-op: 1":                         {"inventory-settings", "max-txn-op is not a setting"},
		"force-new-cluster: true":               {"inventory-settings", "can lose data"},
		"election-timeout: 200":                 {"settings-editable", "at least five times"},
		"quota-backend-bytes: 1":                {"settings-editable", "NOSPACE"},
		"auth-token: 'jwt,priv-key=/no'":        {"settings-editable", "names /no"},
		"experimental-corrupt-check-time: '1h'": {"settings-editable", "its replacement is corrupt-check-time"},
		"log-level: loud":                       {"settings-editable", "unknown log level"},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.World.RejectsSettings = func(_ string, t host.Trial) string {
				if strings.Contains(string(t.Config), "loud") {
					return "panic: unknown log level\n\ngoroutine 1 [running]:\nmain.main()"
				}
				return ""
			}
			g.Write(fake.InventoryText(3, "", "        etcd_extra_config: {"+extra+"}\n"))
			require.Contains(g.T, g.Refusal(g.Operator(), rollout.ReloadConfig{Settings: true}, want[0]).Found, want[1])
		})
	}
}

func TestCreateClusterUsesExtraConfig(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "        etcd_extra_config: {listen-metrics-urls: 'http://<address>:2381'}\n"))
		g.UpWith()
		require.Equal(g.T, "http://"+fake.Hosts[2]+":2381", g.SettingsOn(fake.Hosts[2])["listen-metrics-urls"])
		require.Empty(g.T, settingsDiagnoses(g))
	})
}
