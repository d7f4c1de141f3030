package diagnose_test

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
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
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A remedyCase is a healthy cluster of three that is about to get one diagnosis.
type remedyCase struct {
	*fake.Rig
	m      *fake.Machine // the third host
	newRun func() *fake.Operator
	// byHand does what the diagnosis leaves to a person.
	byHand func()
	// runsOnHost has the effect of a printed shell line that the fake hosts cannot run.
	runsOnHost func()
}

// fenceReplica leaves a stop fence on the replica of a PostgreSQL cluster.
func (c *remedyCase) fenceReplica(fence view.Fence) *fake.Machine {
	c.WithClients(3)
	m := c.World.Machines[fake.PgHosts[0]]
	m.StopPatroni()
	m.Lay(view.FenceRecordPath(config.PatroniUnit), "root", "root", 0o644, string(fence.Record()))
	m.Lay(view.StartBlockPath(config.PatroniUnit), "root", "root", 0o644, string(view.StartBlock(config.PatroniUnit)))
	return m
}

// setVars adds variables to the inventory, which a person removes again.
func (c *remedyCase) setVars(vars string) {
	c.Write(fake.InventoryText(3, "", "        "+vars+"\n"))
	c.byHand = func() { c.Write(fake.InventoryText(3, "", "")) }
}

// mistypeInCtl protects a Patroni's REST API, and makes an edit of its file that a person undoes.
func (c *remedyCase) mistypeInCtl(right, wrong string) {
	c.WithClients(3)
	m := c.World.Machines[fake.PgHosts[1]]
	m.RequireClientCert()
	m.Replace(config.PatroniPath, right, wrong)
	c.byHand = func() { m.Replace(config.PatroniPath, wrong, right) }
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
func (c *remedyCase) withSite(change func(*observe.Observer)) {
	c.newRun = func() *fake.Operator { op := c.Operator(); change(op.Site); return op }
	c.byHand = func() { c.newRun = c.Operator }
}

func (c *remedyCase) exitsWith(message string) {
	c.m.Kill()
	c.withSite(func(s *observe.Observer) {
		reach := s.Hosts
		s.Hosts = func(spec inventory.Host) (host.Host, error) {
			h, err := reach(spec)
			return loggingHost{h, "panic: " + message}, err
		}
	})
}

func (c *remedyCase) connectionsFail(message string) {
	c.withSite(func(s *observe.Observer) {
		s.Dial = func(context.Context, string) (observe.Etcd, error) { return nil, errors.New(message) }
	})
}

// resign replaces the third member's certificate. A nil CA is the cluster's.
func (c *remedyCase) resign(ca *pki.CA, validity time.Duration, usage ...x509.ExtKeyUsage) {
	own, err := c.PKI().Load()
	require.NoError(c.T, err)
	block, _ := pem.Decode(c.CertOn(c.m.Name))
	like, err := x509.ParseCertificate(block.Bytes)
	require.NoError(c.T, err)
	if usage != nil {
		like.ExtKeyUsage = usage
	}
	cert, err := cmp.Or(ca, own).Sign(c.Operator().Site.Random, time.Now(), like, validity)
	require.NoError(c.T, err)
	c.m.Lay(config.ServerCertPath, "etcd", "etcd", 0o644, string(cert))
}

// remedyCases returns a case for each diagnosis that is not tested on real members. A further
// remedy of the same diagnosis is named ID/NAME.
func remedyCases() map[string]func(c *remedyCase) {
	const year = 365 * 24 * time.Hour
	return map[string]func(c *remedyCase){
		"cluster-stopped":      func(c *remedyCase) { c.Must(lifecycle.StopCluster{}) },
		"inventory-error":      func(c *remedyCase) { c.setVars("etcd_election_timeout: soon") },
		"data-dir-differs":     func(c *remedyCase) { c.Ask("etcd_data: /data/other") },
		"layout-differs":       func(c *remedyCase) { c.setVars("etcd_conf: /etc/etcd/other.conf") },
		"inventory-urls-wrong": func(c *remedyCase) { c.Ask("etcd_peer_port: 2390") },
		"old-cluster": func(c *remedyCase) {
			c.loseLocation()
			c.returnLocation()
		},
		"member-outside-unit": func(c *remedyCase) {
			m := c.World.Machines[fake.Hosts[0]]
			m.ByHand, c.byHand = true, m.Kill
		},
		"rollout-unfinished": func(c *remedyCase) {
			c.Ask("etcd_peer_port: 2390")
			c.KillAt(fake.RollOut(), "edit etcd.conf: close the old ports")
		},
		"inventory-clients-unknown": func(c *remedyCase) {
			c.Write(c.Read() + "    web: { hosts: { 10.9.9.9: } }\n")
			c.Beside("group_vars/web.yml", fake.EncryptedVars)
			c.byHand = func() { c.Beside("group_vars/web.yml", "decrypted: true\n") }
		},
		"credentials-rejected": func(c *remedyCase) {
			c.MustAs(c.AsRoot(), auth.EnableAuth{})
			c.newRun = func() *fake.Operator { op := c.AsRoot(); op.Site.Password = "wrong"; return op }
			c.byHand = func() { c.newRun = c.AsRoot }
		},
		"password-file-outdated": func(c *remedyCase) {
			c.MustAs(c.AsRoot(), auth.EnableAuth{})
			c.PutFile(c.m.Name, config.PassPath, "former")
			c.newRun = c.AsRoot
		},
		"auth-disabled": func(c *remedyCase) {
			c.setVars("etcd_root_password: " + fake.Secret)
			c.newRun, c.byHand = c.AsRoot, nil
		},
		"client-certificate-unusable": func(c *remedyCase) { c.connectionsFail("remote error: tls: bad certificate") },
		"ca-mismatch": func(c *remedyCase) {
			other := pki.DirAt(filepath.Join(c.Dir, "other"))
			require.NoError(c.T, other.Save(fake.NewCA(c.Rig, "other")))
			c.withSite(func(s *observe.Observer) { s.PKI = other.Root })
		},
		"cluster-changed": func(c *remedyCase) { require.NoError(c.T, c.Operator().Site.StateDir().RecordClusterID(1)) },
		"cluster-unreachable": func(c *remedyCase) {
			c.connectionsFail("no route to host")
			lockedOut := c.newRun
			c.newRun = func() *fake.Operator {
				op := lockedOut()
				op.Site.Hosts = func(inventory.Host) (host.Host, error) { return nil, host.ErrUnreachable }
				return op
			}
		},
		"cluster-moved": func(c *remedyCase) {
			old := c.Read()
			c.Must(fake.To(4, 5, 6))
			current := c.Read()
			c.Write(old)
			c.byHand = func() { c.Write(current) }
		},
		"no-cluster":            func(c *remedyCase) { c.Must(lifecycle.PurgeCluster{}) },
		"procedure-interrupted": func(c *remedyCase) { c.Must(lifecycle.PurgeCluster{}); c.KillAt(c.Create(), "start etcd") },

		"dangerous-setting": func(c *remedyCase) { c.AddSettings("force-new-cluster: true", c.m.Name) },
		"settings-unreadable": func(c *remedyCase) {
			c.AddSettings("broken: [", c.m.Name)
			c.byHand = func() { c.EditConf(c.m.Name, "broken: [", "") }
		},
		"settings-rejected": func(c *remedyCase) {
			c.AddRejectedSetting(c.m.Name)
			c.byHand = func() { c.EditConf(c.m.Name, "log-format: loud", "") }
		},
		"settings-drift": func(c *remedyCase) { c.setVars("etcd_election_timeout: 2000"); c.byHand = nil },
		"settings-differ": func(c *remedyCase) {
			c.AddSettings("max-txn-ops: 256", c.m.Name)
			c.byHand = func() { c.setVars("etcd_extra_config: {max-txn-ops: 256}") }
		},
		"restart-pending": func(c *remedyCase) {
			c.setVars("etcd_election_timeout: 2000")
			c.Must(rollout.ReloadConfig{Settings: true})
			c.byHand = nil
		},

		"client-url-wrong/unpublished": func(c *remedyCase) {
			list, started := c.Look().Members, c.m.Proc
			list[slices.IndexFunc(list, func(m view.Member) bool { return m.ID == started.ID })].ClientURLs = nil
			c.Etcd().Lists[c.IDOn(fake.Hosts[0])] = list
			c.World.Starts = func(*fake.Machine) bool { clear(started.C.Lists); return true }
		},
		"member-disk-full":         func(c *remedyCase) { c.exitsWith("no space left on device") },
		"member-port-taken":        func(c *remedyCase) { c.exitsWith("address already in use") },
		"member-permission-denied": func(c *remedyCase) { c.exitsWith("open /etc/etcd/server.key: permission denied") },
		"member-permission-denied/data": func(c *remedyCase) {
			c.exitsWith("open " + view.BackendPath(config.DefaultDataDir) + ": permission denied")
			c.m.Mkdir(config.DefaultDataDir, "root", "root", 0o700)
			c.byHand = nil
		},
		"member-binary-unusable": func(c *remedyCase) { c.m.Version = "3.6.16" },
		"member-slow": func(c *remedyCase) {
			c.World.Hazards = func(_, what string) (f fake.Fault) {
				if what == "status" {
					f.Late = 6 * time.Second
				}
				return f
			}
			c.byHand = func() { c.World.Hazards = nil }
		},
		"peer-link-down": func(c *remedyCase) {
			c.m.Unresponsive[fake.Hosts[1]+":2380"], c.byHand = true, func() { clear(c.m.Unresponsive) }
		},
		"disk-nearly-full":  func(c *remedyCase) { c.m.Free, c.byHand = 50<<20, func() { c.m.Free = 50 << 30 } },
		"quota-nearly-full": func(c *remedyCase) { c.Waste(7<<30, c.m.Name) },

		"tls-unknown-authority": func(c *remedyCase) { c.resign(fake.NewCA(c.Rig, "other"), year) },
		"tls-wrong-usage":       func(c *remedyCase) { c.resign(nil, year, x509.ExtKeyUsageCodeSigning) },
		"tls-expiring":          func(c *remedyCase) { c.resign(nil, time.Hour) },
		"ca-expired":            func(c *remedyCase) { c.StopEtcd(fake.Hosts[:3]...); time.Sleep(pki.CAValidity + time.Hour) },
		"ca-rotation-unfinished": func(c *remedyCase) {
			c.RotationPhase("trust")
			c.byHand = func() { c.RotationPhase("sign"); c.RotationPhase("retire") }
		},

		"host-unreachable": func(c *remedyCase) { c.m.Reach, c.byHand = false, func() { c.m.Reach = true } },
		"addresses-outdated": func(c *remedyCase) {
			const old, renumbered = "10.10.10.11", "10.10.10.21"
			c.WithClients(3)
			c.Renumber(old, renumbered)
			c.Must(membership.RepairMember{Hosts: []string{renumbered}, Since: time.Now()})
			m := c.World.Machines[fake.PgHosts[1]]
			allow := func(network string) {
				m.Lay("/pg/data/pg_hba.conf", "postgres", "postgres", 0o600, "host all all "+network+" md5\n")
			}
			allow("10.10.10.0/28")
			c.byHand = func() { allow("10.10.10.0/24") }
		},
		"endpoints-without-member": func(c *remedyCase) {
			c.WithClients(3)
			c.Waive = []string{"spare"}
			c.Must(membership.RemoveMember{Host: c.m.Name, Stamp: fake.StampNow()})
			list := c.FileOn(fake.PgHosts[1], config.VIPManagerPath)
			c.PutFile(fake.PgHosts[1], config.VIPManagerPath, strings.NewReplacer(fake.Hosts[0], c.m.Name, fake.Hosts[1], c.m.Name).Replace(list))
			c.byHand = func() { c.PutFile(fake.PgHosts[1], config.VIPManagerPath, list); c.Must(rollout.ReloadConfig{}) }
		},
		"client-rejected": func(c *remedyCase) {
			c.WithClients(3)
			m := c.World.Machines[fake.PgHosts[1]]
			m.Replace(config.PatroniPath, "etcd3:", "etcd:")
			c.byHand = func() { m.Replace(config.PatroniPath, "etcd:", "etcd3:") }
		},
		"client-cannot-connect": func(c *remedyCase) {
			c.WithClients(3)
			m := c.World.Machines[fake.PgHosts[1]]
			for _, h := range fake.Hosts[:3] {
				m.Unresponsive[h+":2379"] = true
			}
			c.byHand = func() { clear(m.Unresponsive) }
		},
		"patroni-without-etcd": func(c *remedyCase) {
			c.WithClients(3)
			p := c.World.Machines[fake.PgHosts[1]].Patroni
			p.Phase, p.Seen = time.Now().Add(time.Hour), time.Now().Add(-time.Hour) // its loop hangs
			c.byHand = func() { p.Seen = time.Now() }
		},
		"patroni-start-fails": func(c *remedyCase) {
			c.WithClients(3)
			p := c.World.Machines[fake.PgHosts[1]].Patroni
			p.Silent, p.Since = true, time.Now().Add(-time.Minute)
			c.byHand = func() { p.Silent = false }
		},
		"patroni-inconsistent": func(c *remedyCase) {
			c.WithClients(3)
			p := c.World.Machines[fake.PgHosts[1]].Patroni
			p.Elsewhere, p.Since = true, time.Now().Add(-time.Minute)
			c.byHand = func() { p.Elsewhere = false }
		},
		"client-fails":          func(c *remedyCase) { c.patroniExits("ValueError: something new") },
		"patroni-keys-mismatch": func(c *remedyCase) { c.replaceDatabases(map[string]uint64{fake.PgHosts[1]: 5}) },
		"postgres-left-paused": func(c *remedyCase) {
			pg := c.WithClients(3)
			c.Lose(fake.Hosts[:3]...)
			time.Sleep(time.Minute)
			c.Demote(pg)
			rebuild := c.Create()
			rebuild.Clean = new(true)
			c.KillAt(rebuild, "promote it unless it is the primary")
			time.Sleep(time.Minute)
		},
		"postgres-fenced": func(c *remedyCase) {
			c.fenceReplica(view.Fence{By: "startMember", Stopped: true, Units: []string{config.PatroniUnit}})
		},
		"postgres-excluded": func(c *remedyCase) {
			m := c.fenceReplica(view.Fence{By: "startMember", Stopped: true, Units: []string{config.PatroniUnit}, Excluded: true})
			c.runsOnHost = func() {
				m.Patroni.IsEmpty = true
				m.Mkdir("/pg/data.excluded-3E8", "root", "root", 0o700)
			}
		},
		"postgres-unlisted": func(c *remedyCase) {
			c.UpWith()
			c.Postgres("pg-test", fake.VIP, fake.PgHosts...)
			c.Etcd().Keys["/pg/pg-test/initialize"] = &mvccpb.KeyValue{Key: []byte("/pg/pg-test/initialize"), Value: []byte("7000000000000000001")}
			c.byHand = func() { c.Write(fake.WithPostgres(3, nil, map[string][]string{"pg-test": fake.PgHosts})) }
		},
		"postgres-not-safe": func(c *remedyCase) {
			primary := c.World.Machines[c.WithClients(3).Leader].Patroni
			primary.On, primary.Down = false, true
			c.byHand = func() { primary.On, primary.Down = true, false }
		},
		"postgres-without-leader": func(c *remedyCase) {
			pg := c.WithClients(3)
			pg.Leader = ""
			c.byHand = func() { pg.Leader = fake.PgHosts[0] }
		},
		"unit-depends-on-etcd": func(c *remedyCase) {
			c.WithPostgresOnMembers()
			c.m.DependOnEtcd(fake.Dependent(config.PatroniUnit, "BindsTo=etcd.service"))
			c.byHand = func() { c.m.DependOnEtcd() }
		},
		"client-stopped": func(c *remedyCase) {
			c.WithClients(3)
			c.World.Machines[fake.PgHosts[1]].VIP.On = false
			c.byHand = func() { c.OnHost(fake.PgHosts[1], host.Systemctl{Verb: host.Restart, Unit: config.VIPManagerUnit}) }
		},
		"member-cannot-read": func(c *remedyCase) { c.failRequests(context.DeadlineExceeded, "get") },
		"postgres-second-primary": func(c *remedyCase) {
			former := c.failOver(c.WithClients(3))
			c.startByHand(former)
			c.rejoins(former)
		},
		"postgres-not-checked": func(c *remedyCase) {
			former := c.failOver(c.WithClients(3))
			c.inspectionSays(former, "wal ", "pg_waldump was not found ")
			c.rejoins(former)
		},
		"postgres-standby-name-shared": func(c *remedyCase) { c.streamsTwice(c.WithClients(3), "sync", "potential") },
		"postgres-diverged": func(c *remedyCase) {
			former := c.failOver(c.WithClients(3))
			former.Patroni.Lacks = -16
			c.rejoins(former)
		},
		"postgres-replica-stuck": func(c *remedyCase) {
			c.WithClients(3)
			c.amendReplies(fake.PgHosts[1], `"replayed_location":4000`, `"replayed_location":6000`)
			c.byHand = func() { c.newRun = c.Operator }
		},
		"postgres-busy":    func(c *remedyCase) { c.replicaShows(rewinding) },
		"postgres-stalled": func(c *remedyCase) { c.replicaShows(rewinding + idle) },
		"postgres-failed":  func(c *remedyCase) { c.replicaShows(invalidData) },
		"patroni-key-invalid": func(c *remedyCase) {
			c.WithClients(3)
			const key = "/pg/pg-test/history"
			c.Etcd().Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte("[[1,")}
			c.byHand = func() { delete(c.Etcd().Keys, key) }
		},
		"patroni-cannot-start": func(c *remedyCase) {
			c.WithClients(3)
			replica := c.World.Machines[fake.PgHosts[1]]
			replica.DependOnEtcd(fake.Dependent(config.PatroniUnit, "Requires=etcd.service"))
			c.byHand = func() { replica.DependOnEtcd() }
		},
		"vip-misplaced": func(c *remedyCase) {
			c.WithClients(3)
			c.Settle()
			c.Etcd()
			primary := c.World.Machines[fake.PgHosts[0]]
			primary.VIP.List, primary.Addrs[fake.VIP] = nil, false
		},
		"vip-duplicate": func(c *remedyCase) {
			c.WithClients(3)
			replica := c.World.Machines[fake.PgHosts[1]]
			replica.VIP.On, replica.Addrs[fake.VIP] = false, true
			replica.VIP.Enabled = false
		},
		"versions-mixed": func(c *remedyCase) {
			c.Must(lifecycle.PurgeCluster{})
			c.Runs("3.6.16")
			c.UpWith()
			c.m.Is("3.7.3")
		},
		"version-unsupported": func(c *remedyCase) {
			runAll := func(release string) {
				for _, name := range fake.Hosts[:3] {
					c.World.Machines[name].Is(release)
				}
			}
			runAll("3.3.25")
			c.byHand = func() { runAll("3.5.37") }
		},
		"several-clusters":        func(c *remedyCase) { c.byHand = c.listOtherCluster() },
		"clock-skew":              func(c *remedyCase) { c.m.Skew, c.byHand = time.Minute, func() { c.m.Skew = 0 } },
		"unit-disabled":           func(c *remedyCase) { c.OnHost(c.m.Name, host.Systemctl{Verb: host.Disable, Unit: config.UnitName}) },
		"patroni-api-unusable":    func(c *remedyCase) { c.mistypeInCtl(fake.KeyPassword, "mistyped") },
		"patroni-api-credentials": func(c *remedyCase) { c.mistypeInCtl("ctl:", "ctl:\n  auth: postgres:mistyped") },
		"procedures-blocked": func(c *remedyCase) {
			c.Etcd().Lists[c.IDOn(c.m.Name)] = c.Look().Members[1:]
			c.byHand = func() { clear(c.Etcd().Lists) }
		},
	}
}

func (c *remedyCase) status() view.View {
	c.Settle()
	v, err := diagnose.Examine(context.Background(), c.newRun().Site)
	require.NoError(c.T, err)
	fake.RequireSoundReport(c.T, report.ReportOf(v))
	return v
}

func (c *remedyCase) execute(a advice.Command) {
	if a.Shell != "" && a.Host == "" {
		require.NoError(c.T, exec.Command("sh", "-c", a.Shell).Run(), a.Shell)
		return
	}
	if ip, isFlush := strings.CutPrefix(a.Shell, "ip address flush to "); isFlush {
		c.World.Machines[a.Host].Addrs[ip] = false
		return
	}
	if a.Shell != "" && c.runsOnHost != nil {
		c.runsOnHost()
		return
	}
	if regexp.MustCompile(`^(systemctl restart|systemctl reload|systemctl stop|patronictl|vi|runuser|mkdir) `).MatchString(a.Shell) {
		return // byHand stands for an edit or a client's restart; client_advice_test.go checks those commands
	}
	if a.Shell != "" {
		rest, ok := strings.CutPrefix(a.Shell, "chown -R ")
		require.True(c.T, ok, "the fake hosts cannot run %s", a.Shell)
		words, m := strings.Fields(rest), c.World.Machines[a.Host]
		for _, dir := range words[1:] {
			for _, name := range append(m.Under(dir), dir) {
				m.Files[name].Owner = strings.TrimSuffix(words[0], ":")
			}
		}
		return
	}
	if a.Calls("status", "inventory:check") {
		return
	}
	p, known := predict.ProcedureOf(a, c.status())
	if a.Calls("createCluster") {
		p, known = c.Create(), true
	} else if a.Calls("enableAuth") {
		p, known = auth.EnableAuth{}, true
	}
	require.True(c.T, known, "%v", a)
	op := c.newRun()
	op.Runner.Waive = a.WaiversOf
	c.MustAs(op, p)
}

func TestRemedyEndsItsDiagnosis(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for id, prepare := range remedyCases() {
		t.Run(id, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				c := &remedyCase{Rig: g, m: g.World.Machines[fake.Hosts[2]], newRun: g.Operator}
				prepare(c)
				v := c.status()
				fake.RequireSaidOnce(g.T, report.ReportOf(v).Format("PROD", false))
				fake.RequireSameCommands(g.T, report.ReportOf(v))
				named := func(d diagnose.Diagnosed) bool { return d.Rule.ID == strings.Split(id, "/")[0] }
				i := slices.IndexFunc(diagnose.ApplyRules(v), named)
				require.NotEqual(g.T, -1, i, report.ReportOf(v).Text())
				d := diagnose.ApplyRules(v)[i]
				if c.byHand != nil {
					require.True(g.T, d.NeedsPerson(), "the diagnosis does not say that a person has to act")
					c.byHand()
				}
				for _, a := range d.Commands() {
					c.execute(a)
				}
				after := c.status()
				require.False(g.T, len(fake.Due(after)) > 0 || slices.ContainsFunc(diagnose.ApplyRules(after), named), "before:\n%s\nafter:\n%s", report.ReportOf(v).Text(), report.ReportOf(after).Text())
			})
		})
	}
}

func TestEveryDiagnosisHasATestOfItsRemedy(t *testing.T) {
	tested := slices.Collect(maps.Keys(remedyCases()))
	// These follow the advice on real members. Package sop cannot import them.
	for files, pattern := range map[string]string{
		"suites/diagnosis/*.yml":           `diagnosis: \{id: ([a-z-]+)`,
		"e2e/recovery/data_copies_test.go": `, \S*(?i:one|two|three)\w*, "([a-z-]+)"`,
	} {
		paths, err := filepath.Glob("../../../scenarios/" + files)
		require.NoError(t, err)
		for _, path := range paths {
			source, err := os.ReadFile(path)
			require.NoError(t, err)
			for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(source, -1) {
				tested = append(tested, string(m[1]))
			}
		}
	}
	notes := []string{"leader-not-preferred", "voter-count", "slow-disk", "data-set-aside", "endpoints-overridden", "former-host-unreachable", // they have no remedy
		"slow-peer-link", "database-fragmented", "auto-compaction-off", "run-in-progress", "leader-changes", "requests-failing", "open-files-high",
		"playbook-undoes-value", "member-name-shared", "member-inconsistent", "replication-slot-kept", "member-killed-repeatedly",
		"postgres-paused", "postgres-without-patroni", "version-newer",
		"runbook-unfinished",                       // package runbook tests its advice
		"keys-lost-since-backup", "backup-skipped", // and TestScheduledBackups theirs
	}
	untested := slices.DeleteFunc(diagnose.DiagnosisIDs(), func(id string) bool { return slices.Contains(tested, id) || slices.Contains(notes, id) })
	require.Empty(t, untested, "add a case to remedyCases, or a scenario to suite diagnosis")
}

// listOtherCluster creates a cluster on two more hosts, and lists them in the same group. It returns the edit that undoes the latter.
func (c *remedyCase) listOtherCluster() (unlist func()) {
	own, records := c.Read(), filepath.Join(c.Dir, ".etcdrill")
	require.NoError(c.T, os.Rename(records, records+".own"))
	others := fmt.Sprintf("%s: { etcd_seq: 4 }, %s: { etcd_seq: 5 }", fake.Hosts[3], fake.Hosts[4])
	group := "all:\n  children:\n    etcd:\n      vars: { etcd_cluster: etcd }\n      hosts: { %s }\n"
	c.Write(fmt.Sprintf(group, others))
	c.Must(c.Create())
	require.NoError(c.T, os.RemoveAll(records))
	require.NoError(c.T, os.Rename(records+".own", records))
	for i, name := range fake.Hosts[:3] {
		others += fmt.Sprintf(", %s: { etcd_seq: %d }", name, i+1)
	}
	c.Write(fmt.Sprintf(group, others))
	return func() { c.Write(own) }
}

func TestASnapshotDoesNotChooseAmongSeveralClusters(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		(&remedyCase{Rig: g}).listOtherCluster()
		require.NoError(t, os.RemoveAll(filepath.Join(g.Dir, ".etcdrill")))
		g.Refused(g.Operator(), backup.Snapshot{File: filepath.Join(g.Dir, "s.db")}, "one-cluster")
	})
}
