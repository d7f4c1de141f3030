package sop

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A remedyCase is a healthy cluster of three that is about to get one diagnosis.
type remedyCase struct {
	*ground
	m      *machine // the third host
	newRun func() *operator
	// byHand does what the diagnosis leaves to a person.
	byHand func()
}

// setVars adds variables to the inventory, which a person removes again.
func (c *remedyCase) setVars(vars string) {
	c.write(inventoryText(3, "", "        "+vars+"\n"))
	c.byHand = func() { c.write(inventoryText(3, "", "")) }
}

// A loggingHost has a fixed journal.
type loggingHost struct {
	host.Host
	journal string
}

func (h loggingHost) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	f, err := h.Host.Look(ctx, q)
	f.Journals = map[string]string{config.UnitName: h.journal}
	return f, err
}

// withSite changes the Site of each run, until a person has removed the cause.
func (c *remedyCase) withSite(change func(*Site)) {
	c.newRun = func() *operator { op := c.operator(); change(op.Site); return op }
	c.byHand = func() { c.newRun = c.operator }
}

func (c *remedyCase) exitsWith(message string) {
	c.m.kill()
	c.withSite(func(s *Site) {
		reach := s.Hosts
		s.Hosts = func(spec inventory.Host) (host.Host, error) {
			h, err := reach(spec)
			return loggingHost{h, "panic: " + message}, err
		}
	})
}

func (c *remedyCase) connectionsFail(message string) {
	c.withSite(func(s *Site) {
		s.Dial = func(context.Context, string) (Etcd, error) { return nil, errors.New(message) }
	})
}

// resign replaces the third member's certificate. A nil CA is the cluster's.
func (c *remedyCase) resign(ca *pki.CA, validity time.Duration, usage ...x509.ExtKeyUsage) {
	own, err := c.pki().Load()
	require.NoError(c.t, err)
	block, _ := pem.Decode(c.certOn(c.m.name))
	like, err := x509.ParseCertificate(block.Bytes)
	require.NoError(c.t, err)
	if usage != nil {
		like.ExtKeyUsage = usage
	}
	cert, err := cmp.Or(ca, own).Sign(c.operator().Site.Random, time.Now(), like, validity)
	require.NoError(c.t, err)
	c.m.lay(config.ServerCertPath, "etcd", "etcd", 0o644, string(cert))
}

// remedyCases returns a case for each diagnosis that is not tested on real members. A further
// remedy of the same diagnosis is named ID/NAME.
func remedyCases() map[string]func(c *remedyCase) {
	const year = 365 * 24 * time.Hour
	return map[string]func(c *remedyCase){
		"inventory-error":      func(c *remedyCase) { c.setVars("etcd_election_timeout: soon") },
		"data-dir-differs":     func(c *remedyCase) { c.setVars("etcd_data: /data/other") },
		"layout-differs":       func(c *remedyCase) { c.setVars("etcd_conf: /etc/etcd/other.conf") },
		"inventory-urls-wrong": func(c *remedyCase) { c.setVars("etcd_peer_port: 2390") },
		"inventory-clients-unknown": func(c *remedyCase) {
			c.write(c.read() + "    web: { hosts: { 10.9.9.9: } }\n")
			c.beside("group_vars/web.yml", encryptedVars)
			c.byHand = func() { c.beside("group_vars/web.yml", "decrypted: true\n") }
		},
		"credentials-rejected": func(c *remedyCase) {
			c.mustAs(c.asRoot(), EnableAuth{})
			c.newRun = func() *operator { op := c.asRoot(); op.Site.Password = "wrong"; return op }
			c.byHand = func() { c.newRun = c.asRoot }
		},
		"auth-disabled":               func(c *remedyCase) { c.setVars("etcd_root_password: " + secret); c.newRun, c.byHand = c.asRoot, nil },
		"client-certificate-unusable": func(c *remedyCase) { c.connectionsFail("remote error: tls: bad certificate") },
		"ca-mismatch": func(c *remedyCase) {
			other := pki.Dir(filepath.Join(c.dir, "other"))
			require.NoError(c.t, other.Save(newCA(c.ground, "other")))
			c.withSite(func(s *Site) { s.PKI = other })
		},
		"cluster-changed": func(c *remedyCase) { require.NoError(c.t, c.operator().Site.remember(1)) },
		"cluster-unreachable": func(c *remedyCase) {
			c.connectionsFail("no route to host")
			lockedOut := c.newRun
			c.newRun = func() *operator {
				op := lockedOut()
				op.Site.Hosts = func(inventory.Host) (host.Host, error) { return nil, host.ErrUnreachable }
				return op
			}
		},
		"no-cluster":            func(c *remedyCase) { c.must(PurgeCluster{}) },
		"procedure-interrupted": func(c *remedyCase) { c.must(PurgeCluster{}); c.killAt(c.create(), "start etcd") },

		"dangerous-setting": func(c *remedyCase) { c.addSettings("force-new-cluster: true", c.m.name) },
		"settings-unreadable": func(c *remedyCase) {
			c.addSettings("broken: [", c.m.name)
			c.byHand = func() { c.editConf(c.m.name, "broken: [", "") }
		},
		"settings-rejected": func(c *remedyCase) {
			c.addRejectedSetting(c.m.name)
			c.byHand = func() { c.editConf(c.m.name, "log-format: loud", "") }
		},
		"settings-drift": func(c *remedyCase) { c.setVars("etcd_election_timeout: 2000"); c.byHand = nil },
		"settings-differ": func(c *remedyCase) {
			c.addSettings("max-txn-ops: 256", c.m.name)
			c.byHand = func() { c.setVars("etcd_extra_config: {max-txn-ops: 256}") }
		},
		"restart-pending": func(c *remedyCase) {
			c.setVars("etcd_election_timeout: 2000")
			c.must(ReloadConfig{Settings: true})
			c.byHand = nil
		},

		"client-url-wrong/unpublished": func(c *remedyCase) {
			list, started := c.look().Members, c.m.proc
			list[slices.IndexFunc(list, func(m Member) bool { return m.ID == started.id })].ClientURLs = nil
			c.etcd().lists[c.idOn(hosts[0])] = list
			c.w.starts = func(*machine) bool { clear(started.c.lists); return true }
		},
		"member-disk-full":         func(c *remedyCase) { c.exitsWith("no space left on device") },
		"member-port-taken":        func(c *remedyCase) { c.exitsWith("address already in use") },
		"member-permission-denied": func(c *remedyCase) { c.exitsWith("open /etc/etcd/server.key: permission denied") },
		"member-permission-denied/data": func(c *remedyCase) {
			c.exitsWith("open " + databaseIn(config.DefaultDataDir) + ": permission denied")
			c.m.mkdir(config.DefaultDataDir, "root", "root", 0o700)
			c.byHand = nil
		},
		"member-binary-unusable": func(c *remedyCase) { c.m.version = "3.6.16" },
		"member-slow": func(c *remedyCase) {
			c.w.peril = func(_, what string) (f fault) {
				if what == "status" {
					f.late = 6 * time.Second
				}
				return f
			}
			c.byHand = func() { c.w.peril = nil }
		},
		"peer-link-down":    func(c *remedyCase) { c.m.deaf[hosts[1]+":2380"], c.byHand = true, func() { clear(c.m.deaf) } },
		"disk-nearly-full":  func(c *remedyCase) { c.m.free, c.byHand = 50<<20, func() { c.m.free = 50 << 30 } },
		"quota-nearly-full": func(c *remedyCase) { c.waste(7<<30, c.m.name) },

		"tls-unknown-authority": func(c *remedyCase) { c.resign(newCA(c.ground, "other"), year) },
		"tls-wrong-usage":       func(c *remedyCase) { c.resign(nil, year, x509.ExtKeyUsageCodeSigning) },
		"tls-expiring":          func(c *remedyCase) { c.resign(nil, time.Hour) },
		"ca-expired":            func(c *remedyCase) { c.stopEtcd(hosts[:3]...); time.Sleep(pki.CAValidity + time.Hour) },
		"ca-rotation-unfinished": func(c *remedyCase) {
			c.stride("trust")
			c.byHand = func() { c.stride("sign"); c.stride("retire") }
		},

		"host-unreachable": func(c *remedyCase) { c.m.reach, c.byHand = false, func() { c.m.reach = true } },
		"endpoints-without-member": func(c *remedyCase) {
			c.withClients(3)
			c.waive = []string{"spare"}
			c.must(RemoveMember{Host: c.m.name, Stamp: stampNow()})
			list := c.fileOn(pgHosts[1], config.VIPManagerPath)
			c.putFile(pgHosts[1], config.VIPManagerPath, strings.NewReplacer(hosts[0], c.m.name, hosts[1], c.m.name).Replace(list))
			c.byHand = func() { c.putFile(pgHosts[1], config.VIPManagerPath, list); c.must(ReloadConfig{}) }
		},
		"vip-misplaced": func(c *remedyCase) {
			c.withClients(3)
			replica := c.w.machines[pgHosts[1]]
			replica.vip.on, replica.addrs[vip] = false, true
			c.byHand = func() { c.onHost(replica.name, host.Systemctl{Verb: host.Restart, Unit: config.VIPManagerUnit}) }
		},
		"versions-mixed": func(c *remedyCase) {
			c.must(PurgeCluster{})
			c.runs("3.6.16")
			c.up()
			c.m.is("3.7.3")
		},
		"clock-skew":    func(c *remedyCase) { c.m.skew, c.byHand = time.Minute, func() { c.m.skew = 0 } },
		"unit-disabled": func(c *remedyCase) { c.onHost(c.m.name, host.Systemctl{Verb: host.Disable, Unit: config.UnitName}) },
		"procedures-blocked": func(c *remedyCase) {
			c.etcd().lists[c.idOn(c.m.name)] = c.look().Members[1:]
			c.byHand = func() { clear(c.etcd().lists) }
		},
	}
}

func (c *remedyCase) status() View {
	c.settle()
	v, err := c.newRun().Site.Examine(context.Background())
	require.NoError(c.t, err)
	return v
}

func (c *remedyCase) execute(a advice) {
	if a.shell != "" && a.host == "" {
		require.NoError(c.t, exec.Command("sh", "-c", a.shell).Run(), a.shell)
		return
	}
	if a.shell != "" {
		rest, ok := strings.CutPrefix(a.shell, "chown -R ")
		require.True(c.t, ok, "the fake hosts cannot run %s", a.shell)
		words, m := strings.Fields(rest), c.w.machines[a.host]
		for _, dir := range words[1:] {
			for _, name := range append(m.under(dir), dir) {
				m.files[name].owner = strings.TrimSuffix(words[0], ":")
			}
		}
		return
	}
	if a.calls("status", "inventory:check") {
		return
	}
	p, known := a.procedure(c.status())
	if a.calls("createCluster") {
		p, known = c.create(), true
	} else if a.calls("enableAuth") {
		p, known = EnableAuth{}, true
	}
	require.True(c.t, known, "%v", a)
	op := c.newRun()
	op.Runner.Waive = a.waived
	c.mustAs(op, p)
}

func TestRemedyEndsItsDiagnosis(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for id, prepare := range remedyCases() {
		t.Run(id, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				c := &remedyCase{ground: g, m: g.w.machines[hosts[2]], newRun: g.operator}
				prepare(c)
				v := c.status()
				named := func(d diagnosed) bool { return d.rule.id == strings.Split(id, "/")[0] }
				i := slices.IndexFunc(v.diagnose(), named)
				require.NotEqual(g.t, -1, i, ReportOf(v).Text())
				d := v.diagnose()[i]
				if c.byHand != nil {
					require.NotEmpty(g.t, d.manual, "the diagnosis does not say that a person has to act")
					c.byHand()
				}
				for _, a := range d.remedy {
					c.execute(a)
				}
				after := c.status()
				require.False(g.t, len(due(after)) > 0 || slices.ContainsFunc(after.diagnose(), named), "before:\n%s\nafter:\n%s", ReportOf(v).Text(), ReportOf(after).Text())
			})
		})
	}
}

func TestEveryDiagnosisHasATestOfItsRemedy(t *testing.T) {
	tested := slices.Collect(maps.Keys(remedyCases()))
	// These follow the advice on real members. Package sop cannot import them.
	for file, pattern := range map[string]string{"suite_diagnosis.go": `diagnosed\("([a-z-]+)"`, "data_copies_test.go": `, (?:one|two|three), "([a-z-]+)"`} {
		source, err := os.ReadFile("../scenarios/" + file)
		require.NoError(t, err)
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(source, -1) {
			tested = append(tested, string(m[1]))
		}
	}
	notes := []string{"voter-count", "slow-disk", "data-set-aside", "endpoints-overridden", "former-host-unreachable"} // they have no remedy
	untested := slices.DeleteFunc(DiagnosisIDs(), func(id string) bool { return slices.Contains(tested, id) || slices.Contains(notes, id) })
	require.Empty(t, untested, "add a case to remedyCases, or a scenario to suite diagnosis")
}
