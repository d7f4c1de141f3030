package engine_test

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// appendAndRestart is a user's procedure that adds a line to each member's configuration and
// restarts it. It has no safeguard, and does not wait for a member to serve.
type appendAndRestart struct {
	line  string
	since time.Time
}

func (appendAndRestart) String() string { return "appendAndRestart" }

func (p appendAndRestart) Plan(v view.View) (pl plan.Plan, err error) {
	for _, h := range fake.Hosts[:3] {
		f := v.HostOrZero(h).Facts.Files[config.ConfPath]
		content := []byte(strings.TrimSuffix(string(f.Content), p.line) + p.line)
		written := guard.HasContent(h, config.ConfPath, content)
		if done := plan.All(written, guard.UnitStartedAfter(h, p.since), guard.ConfigLoaded(h)); done(v) != nil {
			pl.Stages = append(pl.Stages, plan.Stage{Title: h, Steps: []plan.Step{
				{ID: plan.StepWriteConfig, Title: "write", Host: h, Until: written,
					Act: plan.On{Host: h, Act: host.WriteFile{Path: config.ConfPath, Content: content, Owner: f.Owner, Group: f.Group, Mode: f.Mode}}},
				{ID: plan.StepRestart, Title: "restart", Host: h, Until: done, Patience: plan.Starting,
					Act: plan.On{Host: h, Act: host.Systemctl{Verb: host.Restart, Unit: config.UnitName, NoBlock: true}}},
			}})
		}
	}
	return pl, nil
}

const (
	noGateway = "enable-grpc-gateway: false\n" // locks Patroni out
	harmless  = "max-txn-ops: 256\n"
	fatal     = "max-txn-ops: 13\n" // see exitsWith
)

// exitsWith makes etcd exit if its configuration has a text.
func exitsWith(g *fake.Rig, text string) {
	g.World.Starts = func(m *fake.Machine) bool { return !strings.Contains(m.Text(config.ConfPath), text) }
}

func configurations(g *fake.Rig) (all []string) {
	for _, h := range fake.Hosts[:3] {
		all = append(all, g.Content(h, config.ConfPath))
	}
	return all
}

// requireRolledBack requires three members that run with these configurations, and no record.
func requireRolledBack(g *fake.Rig, before []string) {
	g.T.Helper()
	require.Equal(g.T, before, configurations(g))
	require.Len(g.T, g.Etcd().Procs, 3)
	for _, p := range g.Etcd().Procs {
		conf, err := p.M.Configured()
		require.NoError(g.T, err)
		require.True(g.T, p.Ready, p.M.Name)
		require.Equal(g.T, conf.Other, p.Conf.Other, p.M.Name)
	}
	require.NoFileExists(g.T, rollbackRecord(g))
}

func rollbackRecord(g *fake.Rig) string {
	return filepath.Join(g.Dir, ".etcdrill", "rollback.etcd.json")
}

func restartsSince(g *fake.Rig, sent int) (hosts []string) {
	for _, act := range g.Acts(sent) {
		if h, ok := strings.CutPrefix(act, "systemctl restart etcd.service on "); ok {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

func TestFailedChangeIsRolledBack(t *testing.T) {
	for line, safeguard := range map[string]string{noGateway: "clients-accepted", fatal: "member-returns"} {
		t.Run(safeguard, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				exitsWith(g, fatal)
				before, sent := configurations(g), len(g.World.Sent)
				r := g.Refused(g.Operator(), appendAndRestart{line, time.Now()}, safeguard)
				require.True(t, r.Changed)
				require.Contains(t, r.Found, "rolled back on "+fake.Hosts[0]+" (/etc/etcd/etcd.conf), and the member serves")
				require.NotContains(t, r.Found, "Even so")
				require.Equal(t, []string{fake.Hosts[0], fake.Hosts[0]}, restartsSince(g, sent), "no other member is touched")
				requireRolledBack(g, before)
			})
		})
	}
}

// The run is killed at each point of the change and of its rollback.
func TestKilledRollbackIsFinished(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for line, safeguard := range map[string]string{noGateway: "clients-accepted", fatal: "member-returns"} {
		killedInRollback := false
		for n, died := 1, true; died; n++ {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				exitsWith(g, fatal)
				before, p := configurations(g), appendAndRestart{line, time.Now()}
				var at engine.Point
				if died, at, _ = g.Operator().DieAt(n, p); !died {
					return
				}
				killedInRollback = killedInRollback || at.Step == 0
				g.Settle()
				t.Logf("%s: killed at %+v", safeguard, at)
				g.Refused(g.Operator(), p, safeguard)
				requireRolledBack(g, before)
			})
		}
		require.True(t, killedInRollback)
	}
}

func TestChangesThatStay(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		line    string
		prepare func(g *fake.Rig)
	}{
		"harmless": {harmless, func(*fake.Rig) {}},
		"waived":   {noGateway, func(g *fake.Rig) { g.Waive = []string{"clients-accepted"} }},
		"locked out before": {harmless, func(g *fake.Rig) {
			g.World.Machines[fake.PgHosts[1]].Unresponsive[fake.Hosts[0]+":2379"] = true
		}},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				c.prepare(g)
				g.Must(appendAndRestart{c.line, time.Now()})
				for _, conf := range configurations(g) {
					require.Contains(t, conf, c.line)
				}
				require.NoFileExists(t, rollbackRecord(g))
			})
		})
	}
}

// writeTLSFiles is a user's procedure that replaces some files of the first member.
type writeTLSFiles []host.WriteFile

func (writeTLSFiles) String() string { return "writeTLSFiles" }

func (p writeTLSFiles) Plan(v view.View) (plan.Plan, error) {
	h := fake.Hosts[0]
	var steps []plan.Step
	for _, w := range p {
		w.Owner, w.Group, w.Mode = "etcd", "etcd", 0o644
		isWritten := func(v view.View) error {
			if v.HostOrZero(h).Facts.Sums[w.Path] == fmt.Sprintf("%x", sha256.Sum256(w.Content)) {
				return nil
			}
			return guard.HasContent(h, w.Path, w.Content)(v)
		}
		steps = append(steps, plan.Step{ID: plan.StepWriteCert, Title: "write", Host: h, Until: isWritten, Batched: true,
			Act: plan.On{Host: h, Act: w}})
	}
	return plan.Plan{Stages: []plan.Stage{{Title: h, Steps: steps}}}, nil
}

// pairFromAnotherCA returns the writes of a key and of a certificate that the other members reject.
func pairFromAnotherCA(g *fake.Rig) writeTLSFiles {
	pair, err := fake.NewCA(g, "another").Issue(rand.Reader, time.Now(), pki.Leaf{Name: "etcd-1", Host: fake.Hosts[0]})
	require.NoError(g.T, err)
	g.Waive = []string{"same-certificate"}
	return writeTLSFiles{{Path: config.ServerKeyPath, Content: pair.KeyPEM}, {Path: config.ServerCertPath, Content: pair.CertPEM}}
}

func TestCertificateIsRolledBackWithoutARestart(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		h, p := fake.Hosts[0], pairFromAnotherCA(g)
		cert, key, sent := g.Content(h, config.ServerCertPath), g.Content(h, config.ServerKeyPath), len(g.World.Sent)
		r := g.Refused(g.Operator(), p, "member-returns")
		require.Contains(t, r.Found, "(/etc/etcd/server.key, /etc/etcd/server.crt), and the member serves")
		require.Equal(t, cert, g.Content(h, config.ServerCertPath))
		require.Equal(t, key, g.Content(h, config.ServerKeyPath))
		require.Empty(t, restartsSince(g, sent))
		require.NoFileExists(t, rollbackRecord(g))
	})
}

func TestCertificateIsNotRolledBackWithoutItsKey(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		h, p := fake.Hosts[0], pairFromAnotherCA(g)
		g.PutFile(h, config.ServerKeyPath, string(p[0].Content))
		r := g.Refused(g.Operator(), p[1:], "member-returns")
		require.Contains(t, r.Found, "not rolled back, because with the earlier files")
		require.Equal(t, string(p[1].Content), g.Content(h, config.ServerCertPath))
	})
}

func wantSetting(g *fake.Rig, line string) {
	g.Write(strings.Replace(g.Read(), "        etcd_cluster: etcd\n", fmt.Sprintf("        etcd_cluster: etcd\n        etcd_extra_config: { %s }\n", strings.TrimSpace(line)), 1))
}

func TestRestartRollsBackTheSettingsOfAnEarlierRun(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.Lead(fake.Hosts[2])
		time.Sleep(2 * time.Second)
		before := configurations(g)
		wantSetting(g, noGateway)
		g.Must(rollout.ReloadConfig{Settings: true})
		info, err := os.Stat(rollbackRecord(g))
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode().Perm())

		op := g.Operator()
		r := g.Refused(op, maintenance.Restart{Since: time.Now()}, "clients-accepted")
		require.NotContains(t, op.Transcript(), "cannot roll")
		require.Contains(t, r.Found, "The files on "+fake.Hosts[1]+", "+fake.Hosts[2]+" are changed too")
		require.Equal(t, before[0], configurations(g)[0])
	})
}

func TestEditByHandHasNoRollback(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.Lead(fake.Hosts[2])
		time.Sleep(2 * time.Second)
		warnings := func() string {
			pl, _, err := g.Operator().Runner.Explain(g.T.Context(), maintenance.Restart{Since: time.Now()})
			require.NoError(t, err)
			return strings.Join(pl.WarningTexts(), "\n")
		}
		require.Empty(t, warnings())
		m := g.World.Machines[fake.Hosts[0]]
		require.NoError(t, m.Write(host.WriteFile{Path: config.ConfPath, Content: []byte(m.Text(config.ConfPath) + noGateway), Owner: "etcd", Group: "etcd", Mode: 0o644}))
		require.Contains(t, warnings(), "cannot roll that change back")
		sent := len(g.World.Sent)
		require.Contains(t, g.Refused(g.Operator(), maintenance.Restart{Since: time.Now()}, "clients-accepted").Found, "not rolled back")
		require.Equal(t, fake.Hosts[:1], restartsSince(g, sent))
	})
}

func TestLockoutDoesNotSpreadByReruns(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.Lead(fake.Hosts[2])
		time.Sleep(2 * time.Second)
		g.AddSettings(strings.TrimSpace(noGateway), fake.Hosts[:3]...)
		restart, sent := maintenance.Restart{Since: time.Now()}, len(g.World.Sent)
		g.Refused(g.Operator(), restart, "clients-accepted")
		require.Contains(t, g.Refused(g.Operator(), restart, "clients-accepted").Found, "an earlier change on this member")
		require.Equal(t, fake.Hosts[:1], restartsSince(g, sent))

		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Replace(config.ConfPath, noGateway, "")
		}
		time.Sleep(2 * time.Second)
		g.Must(maintenance.Restart{Since: time.Now()})
		require.NoFileExists(t, rollbackRecord(g))
	})
}

// onFirstRestart returns an operator that calls do when the first member has been restarted.
func onFirstRestart(g *fake.Rig, do func()) *fake.Operator {
	op, once := g.Operator(), sync.OnceFunc(do)
	op.On = func(r journal.Record) {
		if r.StepID == plan.StepRestart && r.State == journal.Done {
			once()
		}
	}
	return op
}

func TestClientThatReachesNoMemberCausesNoRollback(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		op := onFirstRestart(g, func() {
			for _, h := range fake.Hosts[:3] {
				g.World.Machines[fake.PgHosts[1]].Unresponsive[h+":2379"] = true
			}
		})
		_, err := op.Do(appendAndRestart{harmless, time.Now()})
		require.NoError(t, err)
		require.Contains(t, op.Transcript(), "there is no result for Patroni on "+fake.PgHosts[1])
	})
}

func TestRollbackTransfersTheLeadership(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		before := configurations(g)
		op := onFirstRestart(g, func() {
			g.Settle()
			g.Lead(fake.Hosts[0])
		})
		g.Refused(op, appendAndRestart{noGateway, time.Now()}, "clients-accepted")
		require.Contains(t, op.Transcript(), plan.MoveLeader{From: fake.Hosts[0]}.String())
		requireRolledBack(g, before)
	})
}

func TestRollbackDoesNotBringBackForceNewCluster(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.Lead(fake.Hosts[2])
		time.Sleep(2 * time.Second)
		g.AddSettings("force-new-cluster: true", fake.Hosts[0])
		wantSetting(g, noGateway)
		r := g.Refused(g.Operator(), rollout.ReloadConfig{Settings: true, Restart: true, Since: time.Now()}, "clients-accepted")
		require.Contains(t, r.Found, "the earlier files are not safe to start with")
		require.NotContains(t, configurations(g)[0], "force-new-cluster: true")
	})
}

func TestRollbackKeepsAFileThatWasEditedSince(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.StepID == plan.StepRestart && r.State == journal.Done {
				g.World.Machines[r.Host].Replace(config.ConfPath, noGateway, noGateway+"# a colleague\n")
			}
		}
		require.Contains(t, g.Refused(op, appendAndRestart{noGateway, time.Now()}, "clients-accepted").Found, "has been edited since")
		require.Contains(t, configurations(g)[0], "# a colleague")
	})
}

func TestRollbackKeepsAnUpdateOfTheMemberList(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		wantSetting(g, noGateway)
		g.Must(rollout.ReloadConfig{Settings: true})
		g.Lead(fake.Hosts[1])
		time.Sleep(2 * plan.HealthInterval)
		g.Waive = []string{"spare"}
		g.Must(membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()})
		require.NotContains(t, g.Content(fake.Hosts[0], config.ConfPath), fake.Hosts[2])

		r := g.Refused(g.Operator(), maintenance.Restart{Since: time.Now()}, "clients-accepted")
		require.Contains(t, r.Found, "rolled back on "+fake.Hosts[0])
		require.NotContains(t, g.Content(fake.Hosts[0], config.ConfPath), "enable-grpc-gateway: false")
		require.NotContains(t, g.Content(fake.Hosts[0], config.ConfPath), fake.Hosts[2])
	})
}

// The only member exits after its upgrade, so nobody reports the cluster version.
func TestOldBinaryIsPutBackOnlyIfItTakesTheData(t *testing.T) {
	for said, want := range map[string]string{"": "3.6.16", "panic: version 3.7.0 is not supported": "3.7.3"} {
		fake.InFakeTime(t, 1, func(g *fake.Rig) {
			g.Runs("3.6.16")
			g.UpWith()
			g.World.Starts = func(m *fake.Machine) bool { return m.Version != "3.7.3" }
			g.World.RejectsSettings = func(version string, t host.Trial) string {
				if version == "3.6.16" && t.DataDir != "" {
					return said
				}
				return ""
			}
			require.Contains(t, g.Refused(g.Operator(), maintenance.Upgrade{Version: "3.7.3"}, "member-returns").Found, said)
			require.Equal(t, want, g.World.Machines[fake.Hosts[0]].Version)
		})
	}
}

func TestResumedRollbackChecksTheHosts(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		before, p := configurations(g), appendAndRestart{noGateway, time.Now()}
		for n := 1; len(restartsSince(g, 0)) == 0; n++ {
			died, _, _ := g.Operator().DieAt(n, p)
			require.True(t, died)
		}
		g.Settle()
		m := g.World.Machines[fake.Hosts[0]]
		m.Lay(view.KubeadmManifest, "root", "root", 0o600, "kind: Pod\n")
		require.False(t, g.Refused(g.Operator(), p, guard.NotManagedByKubeadm().Name).Changed)

		delete(m.Files, view.KubeadmManifest)
		g.Refused(g.Operator(), p, "clients-accepted")
		requireRolledBack(g, before)
	})
}
