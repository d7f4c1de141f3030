package sop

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
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/pki"
)

const (
	jwtKey    = "/etc/etcd/jwt/key.pem"
	jwtSecret = "the-private-jwt-key"
)

// customize gives the first three members settings that etcdrill does not manage.
func (g *ground) customize() {
	for _, h := range hosts[:3] {
		g.replaceInConf(h, "client-transport-security: # certificates towards clients\n", "client-transport-security:\n  client-cert-auth: true\n")
		g.replaceInConf(h, "election-timeout: 1000", "election-timeout: 1500")
		g.putFile(h, jwtKey, jwtSecret)
	}
	g.addSettings("max-request-bytes: 10485760\nlisten-metrics-urls: http://ADDR:2381\nauth-token: jwt,priv-key="+jwtKey+",sign-method=HS256\n"+
		"socket-options:\n  reuse-port: true\ngrpc-keepalive-timeout: 30000000000\nlog-outputs: [/var/log/etcd/etcd.log]\ndiscovery-srv-name: old", hosts[:3]...)
}

func (g *ground) replaceInConf(name, old, with string) {
	g.t.Helper()
	text := g.fileOn(name, config.ConfPath)
	require.Contains(g.t, text, old)
	g.putFile(name, config.ConfPath, strings.Replace(text, old, with, 1))
}

func (g *ground) settingsOn(name string) settings.Values {
	g.t.Helper()
	c, err := g.lookAtHosts().settingsOn(name)
	require.NoError(g.t, err)
	return c.Values
}

func (g *ground) requireCustomized(name string) {
	g.t.Helper()
	got := g.settingsOn(name)
	require.Subset(g.t, got, settings.Values{
		"client-cert-auth": "true", "election-timeout": "1500", "max-request-bytes": "10485760", "listen-metrics-urls": "http://" + name + ":2381",
		"auth-token": "jwt,priv-key=" + jwtKey + ",sign-method=HS256", "socket-reuse-port": "true", "grpc-keepalive-timeout": "30s",
	})
	require.NotContains(g.t, got, "discovery-srv-name")
	require.Equal(g.t, jwtSecret, g.fileOn(name, jwtKey))
	require.NotNil(g.t, g.w.machines[name].files["/var/log/etcd"])
	require.NoError(g.t, filepath.WalkDir(g.dir, func(p string, d os.DirEntry, err error) error {
		if b, _ := os.ReadFile(p); strings.Contains(string(b), jwtSecret) {
			return fmt.Errorf("%s has the key", p)
		}
		return err
	}))
}

// settingsDiagnoses returns the diagnoses about settings, by ID.
func (g *ground) settingsDiagnoses() map[string]Diagnosis {
	all := map[string]Diagnosis{}
	for _, d := range Diagnose(g.lookAtHosts(), Caller{}) {
		if slices.ContainsFunc(settingsRules(), func(r rule) bool { return r.id == d.ID }) {
			all[d.ID] = d
		}
	}
	return all
}

func TestNewMembersGetTheMembersSettings(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, p := range map[string]Procedure{
		"add":     AddMember{Host: hosts[3]},
		"replace": ReplaceMember{Old: hosts[0], New: hosts[3], Stamp: "20260102T150405Z"},
		"migrate": Migrate{Hosts: hosts[3:6], Stamp: "20260102T150405Z", Patient: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.customize()
				g.putFile(hosts[3], config.ConfPath, "name: left-over\n")
				g.must(p)
				g.requireCustomized(hosts[3])
				if name == "migrate" {
					g.requireCustomized(hosts[5])
				}
				require.Equal(g.t, "name: left-over\n", g.fileOn(hosts[3], config.KeptPath(config.ConfPath)))
				require.Empty(g.t, g.settingsDiagnoses())
			})
		})
	}
}

func TestRestoredMembersGetTheMembersSettings(t *testing.T) {
	testenv.Slow(t)
	for _, killedAt := range []StepID{"", StepSendSnapshot} { // by then the old files are gone
		bubble(t, 3, func(g *ground) {
			g.up()
			g.customize()
			g.must(g.snapshot())
			before := g.fileOn(hosts[0], config.ConfPath)
			g.w.machines[hosts[0]].kill()
			g.w.machines[hosts[1]].kill()
			g.lose(hosts[2])
			delete(g.w.machines[hosts[2]].files, config.ConfPath)
			delete(g.w.machines[hosts[2]].files, jwtKey)
			if killedAt != "" {
				op := g.operator()
				g.w.peril = func(_, what string) fault {
					if strings.Contains(what, "snapshot-") {
						return fault{err: host.ErrUnreachable}
					}
					return fault{}
				}
				_, err := op.do(g.restore(time.Now()))
				require.Error(g.t, err)
				require.Empty(g.t, g.fileOn(hosts[0], config.ConfPath))
				g.w.peril = nil
			}
			g.must(g.restore(time.Now()))
			for _, h := range hosts[:3] {
				g.requireCustomized(h)
			}
			require.Equal(g.t, before, g.fileOn(hosts[0], config.KeptPath(config.ConfPath)))
		})
	}
}

func TestSettingsThatCannotBeCarried(t *testing.T) {
	testenv.Slow(t)
	for want, change := range map[string]func(g *ground){
		"max-txn-ops is 1024 on 10.10.10.11 and unset on 10.10.10.12, 10.10.10.13": func(g *ground) { g.addSettings("max-txn-ops: 1024", hosts[0]) },
		"auth-token names " + jwtKey + ", which has version 1 on": func(g *ground) {
			g.customize()
			g.putFile(hosts[1], jwtKey, "another")
		},
		"auth-token: /nowhere cannot be read": func(g *ground) { g.addSettings("auth-token: jwt,priv-key=/nowhere", hosts[:3]...) },
		"listen-metrics-urls has 192.0.2.1":   func(g *ground) { g.addSettings("listen-metrics-urls: http://192.0.2.1:2381", hosts[:3]...) },
		"common name etcd-4": func(g *ground) {
			for _, h := range hosts[:3] {
				g.replaceInConf(h, "between members\n", "\n  allowed-cn: [etcd-1, etcd-2, etcd-3]\n")
			}
		},
		"on 10.10.10.12 are unknown":                      func(g *ground) { g.addSettings("max-wals: many", hosts[1]) },
		"max-wals is set to 9 in the unit's command line": func(g *ground) { g.putFile(hosts[3], testDropIn, withoutFile+" --max-wals=9") },
	} {
		t.Run(want, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				change(g)
				r := g.refusal(g.operator(), AddMember{Host: hosts[3]}, "same-settings")
				require.Contains(g.t, r.Found, want)
				require.NotContains(g.t, r.Found, jwtSecret)
			})
		})
	}
}

func TestWaivedDisagreementGivesTheMostFrequentValue(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.addSettings("max-txn-ops: 1024", hosts[1:3]...)
		g.addSettings("max-wals: 5", hosts[0]) // the default, so no difference
		d := g.settingsDiagnoses()["settings-differ"]
		require.Contains(g.t, d.Message, "max-txn-ops")
		require.NotContains(g.t, d.Message, "max-wals")
		g.waive = []string{"same-settings"}
		g.must(AddMember{Host: hosts[3]})
		require.Equal(g.t, "1024", g.settingsOn(hosts[3])["max-txn-ops"])
	})
}

func TestNewMemberTrustsTheMembersOtherCAs(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		other, err := pki.NewCANamed(g.operator().Site.Random, time.Now(), "clients")
		require.NoError(g.t, err)
		for _, h := range hosts[:3] {
			g.putFile(h, config.CAPath, g.fileOn(h, config.CAPath)+string(other.CertPEM))
			g.putFile(h, "/etc/clients.crt", string(other.CertPEM))
			g.replaceInConf(h, `trusted-ca-file: "/etc/etcd/ca.crt"`, "trusted-ca-file: /etc/clients.crt")
		}
		g.must(AddMember{Host: hosts[3]})
		require.Subset(g.t, g.settingsOn(hosts[3]), settings.Values{clientCASetting: "/etc/clients.crt", peerCASetting: config.CAPath})
		require.Equal(g.t, string(other.CertPEM), g.fileOn(hosts[3], "/etc/clients.crt"))
		require.True(g.t, pki.HoldsCerts([]byte(g.fileOn(hosts[3], config.CAPath)), other.CertPEM))
	})
}

func TestReloadConfigAppliesTheInventorysSettings(t *testing.T) {
	const vars = "        etcd_election_timeout: 2000\n        etcd_extra_config:\n          max-txn-ops: 256\n          max-wals: null\n" +
		"          peer-transport-security: {client-cert-auth: true}\n"
	bubble(t, 3, func(g *ground) {
		g.up()
		g.addSettings("max-wals: 9 # by hand\nmetrics: extensive", hosts[:3]...)
		g.addSettings("force-new-cluster: true", hosts[1])
		before := g.fileOn(hosts[0], config.ConfPath)
		g.write(inventoryText(3, "", vars))
		found := g.settingsDiagnoses()
		require.Contains(g.t, found["settings-drift"].Message, "election-timeout is 1000 instead of 2000")
		require.Equal(g.t, []string{"etcdrill reloadConfig -settings -restart"}, found["settings-drift"].Remedy)
		require.Equal(g.t, []string{"etcdrill reloadConfig -settings -only=" + hosts[1]}, found["dangerous-setting"].Remedy)

		plan, v, err := g.operator().Runner.Explain(g.t.Context(), ReloadConfig{Settings: true})
		require.NoError(g.t, err)
		require.Regexp(g.t, `-election-timeout: 1000\s+\+election-timeout: 2000`, plan.Text(v))
		g.must(ReloadConfig{Settings: true})
		require.True(g.t, g.must(ReloadConfig{Settings: true}).Plan.Empty())
		require.Equal(g.t, before, g.fileOn(hosts[0], config.KeptPath(config.ConfPath)))
		got := g.settingsOn(hosts[1])
		require.Subset(g.t, got, settings.Values{"election-timeout": "2000", "max-txn-ops": "256", "peer-client-cert-auth": "true", "metrics": "extensive"})
		require.NotContains(g.t, got, "max-wals")
		require.NotContains(g.t, got, "force-new-cluster")
		found = g.settingsDiagnoses()
		require.Len(g.t, found, 1)
		require.Contains(g.t, found, "restart-pending")

		g.write(inventoryText(3, "", strings.Replace(vars, "2000", "3000", 1)))
		g.must(ReloadConfig{Settings: true, Restart: true, Since: time.Now()})
		require.Equal(g.t, 3000, g.w.machines[hosts[2]].proc.conf.ElectionMs)
		require.Empty(g.t, g.settingsDiagnoses())
		require.Equal(g.t, before, g.fileOn(hosts[0], config.KeptPath(config.ConfPath)+"."+Digest(before)), "the first copy is still there")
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
		bubble(t, 3, func(g *ground) {
			g.up()
			g.w.picky = func(_ string, t host.Trial) string {
				if strings.Contains(string(t.Config), "loud") {
					return "panic: unknown log level\n\ngoroutine 1 [running]:\nmain.main()"
				}
				return ""
			}
			g.write(inventoryText(3, "", "        etcd_extra_config: {"+extra+"}\n"))
			require.Contains(g.t, g.refusal(g.operator(), ReloadConfig{Settings: true}, want[0]).Found, want[1])
		})
	}
}

func TestCreateClusterUsesExtraConfig(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.write(inventoryText(3, "", "        etcd_extra_config: {listen-metrics-urls: 'http://<address>:2381'}\n"))
		g.up()
		require.Equal(g.t, "http://"+hosts[2]+":2381", g.settingsOn(hosts[2])["listen-metrics-urls"])
		require.Empty(g.t, g.settingsDiagnoses())
	})
}

func (g *ground) lookAtHosts() View {
	g.t.Helper()
	v, err := g.operator().Site.Observe(g.t.Context(), Scope{AllHosts: true})
	require.NoError(g.t, err)
	return v
}
