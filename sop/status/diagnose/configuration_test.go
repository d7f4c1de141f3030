package diagnose_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An amendedHost reports facts that the fake machines do not have.
type amendedHost struct {
	host.Host
	amend func(host.Question, *host.Facts)
}

func (h amendedHost) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	f, err := h.Host.Look(ctx, q)
	if err == nil {
		h.amend(q, &f)
	}
	return f, err
}

// healthyCase returns a running cluster. amend changes what its third host reports.
func healthyCase(g *fake.Rig, amend func(host.Question, *host.Facts)) *remedyCase {
	g.UpWith()
	c := &remedyCase{Rig: g, m: g.World.Machines[fake.Hosts[2]]}
	c.withSite(func(s *observe.Observer) {
		reach := s.Hosts
		s.Hosts = func(spec inventory.Host) (host.Host, error) {
			h, err := reach(spec)
			if spec.Name == c.m.Name {
				h = amendedHost{h, amend}
			}
			return h, err
		}
	})
	time.Sleep(time.Minute)
	return c
}

func TestEtcdWithDefaultSettingsIsNoSecondCluster(t *testing.T) {
	testenv.Slow(t)
	const defaultDir = "/default.etcd"
	runsWithDefaults := func(q host.Question, f *host.Facts) {
		if len(q.Processes) > 0 {
			f.Processes = map[string][]host.Process{"etcd": {{PID: f.Units[config.UnitName].PID,
				Args: []string{"etcd"}, Dir: "/", Open: []string{view.BackendPath(defaultDir)}}}}
		}
		if slices.Contains(q.Dirs, defaultDir) {
			f.Dirs[defaultDir] = host.Dir{Exists: true, WAL: true, WALHead: fake.WALHead(7, 7)}
		}
	}
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		c := healthyCase(g, runsWithDefaults)
		c.m.Hidden = true
		require.NoError(t, os.Remove(g.Operator().Site.StateDir().ClusterIDPath()))
		requireAdvice := func(message string, remedy ...advice.Command) {
			t.Helper()
			due := fake.Due(c.status())
			require.Equal(t, "config-unusable", due[0].Rule.ID)
			require.NotContains(t, dueIDs(c.status()), "settings-differ")
			require.Contains(t, due[0].Message, "runs with default settings")
			require.Contains(t, due[0].Message, message)
			require.Equal(t, remedy, due[0].Commands(), due[0].Instructions().String())
			require.Equal(t, config.DefaultDataDir, c.status().Spec(c.m.Name).DataDir)
		}
		repair := advice.Run(advice.TargetRepairMember, c.m.Name)
		requireAdvice(config.ConfPath, repair) // the file is back
		g.PutFile(c.m.Name, config.ConfPath, "name: default\n")
		requireAdvice("without the member's URLs", repair)
		delete(c.m.Files, config.ConfPath)
		requireAdvice(config.ConfPath+" does not exist", repair)

		for _, file := range c.m.Under(config.DefaultDataDir) {
			delete(c.m.Files, file)
		}
		requireAdvice(config.ConfPath + " does not exist")
		g.Refusal(c.newRun(), membership.RepairMember{Hosts: []string{c.m.Name}, Since: time.Now()}, "member-data")
	})
}

func TestMemberBehindAProxyMayBeEdited(t *testing.T) {
	listenAt := func(g *fake.Rig, h, address string) { // since before its start
		g.World.Machines[h].Replace(config.ConfPath, `listen-client-urls: "https://`+h+":2379", `listen-client-urls: "https://`+address)
	}
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		c := healthyCase(g, func(q host.Question, f *host.Facts) {
			if page := "https://127.0.0.1:12379/version"; slices.Contains(q.HTTP, page) {
				f.HTTP[page] = host.Reply{Status: 200}
			}
		})
		listenAt(g, c.m.Name, "127.0.0.1:12379")
		g.AddSettings("# a comment", c.m.Name)
		require.Empty(t, dueIDs(c.status()), "etcd answers at that URL")
		g.MustAs(c.newRun(), maintenance.Restart{Since: time.Now()})

		time.Sleep(time.Minute)
		g.ReplaceInConf(c.m.Name, ":12379", ":12378")
		require.Equal(t, []string{"client-url-wrong"}, dueIDs(c.status()))
		g.Refusal(c.newRun(), maintenance.Restart{Since: time.Now()}, "settings-readable")
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(maintenance.Restart{Since: time.Now()})
		time.Sleep(time.Minute)
		for _, h := range fake.Hosts[:3] {
			listenAt(g, h, "127.0.0.2:2379")
		}
		g.AddSettings("# a comment", fake.Hosts[1:3]...)
		require.Empty(t, dueIDs(g.Examine()), "the first member works with the same URLs")

		g.AddSettings("# a comment", fake.Hosts[0])
		require.Contains(t, fake.Due(g.Examine())[0].Condition(), "no proxy")
	})
}

func TestErrorBeforeACorrectionIsNotTheCause(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		var journal string
		c := healthyCase(g, func(_ host.Question, f *host.Facts) {
			f.Journals = map[string]string{config.UnitName: journal}
		})
		c.m.Kill()
		for _, line := range []string{
			`{"level":"warn","ts":"%s","msg":"failed to verify flags","error":"unknown log level"}`,
			"%s\tfatal\tetcdmain/etcd.go:204\tdiscovery failed: unknown log level",
		} {
			time.Sleep(time.Minute)
			journal = fmt.Sprintf(line, time.Now().In(time.FixedZone("", 3600)).Format("2006-01-02T15:04:05.000000Z0700"))
			require.Contains(t, fake.Due(c.status())[0].Message, "unknown log level")

			g.AddSettings("# corrected", c.m.Name)
			d := fake.Due(c.status())[0]
			require.Equal(t, "member-stopped", d.Rule.ID)
			require.Contains(t, d.Message, config.ConfPath+" has changed since")
			require.Equal(t, []advice.Command{advice.Run(advice.TargetStartMember, c.m.Name)}, d.Commands())
		}

		journal = "flag provided but not defined: -enable-v2" // it has no time, but the unit no longer has the flag
		require.Equal(t, []string{"member-stopped"}, dueIDs(c.status()))

		journal = `panic: unrecognized level: "loud"`
		g.AddSettings("log-level: loud", c.m.Name)
		require.Contains(t, dueIDs(c.status()), "config-unusable")
		g.ReplaceInConf(c.m.Name, "log-level: loud", "# log-level: loud")
		require.Equal(t, []string{"member-stopped"}, dueIDs(c.status()))

		journal = `{"level":"fatal","ts":"1999-01-01T00:00:00.000Z","msg":"walpb: crc mismatch"}`
		require.Equal(t, "member-data-damaged", fake.Due(c.status())[0].Rule.ID, "no setting repairs the data")
	})
}

func TestStopInProgressIsNotBlamedOnTheNetwork(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		c := healthyCase(g, func(_ host.Question, f *host.Facts) {
			if u, asked := f.Units[config.UnitName]; asked {
				u.Active, u.Sub, u.PID = "deactivating", "stop-sigterm", 7
				f.Units[config.UnitName] = u
			}
		})
		c.m.Kill()
		found := fake.Due(c.status())[0]
		require.Equal(t, "member-unresponsive", found.Rule.ID)
		require.Contains(t, found.Message, "is being stopped or restarted")
		require.NotContains(t, found.Instructions().String(), "firewall")
	})
}

func TestInvalidSettingIsNotCalledAnOutdatedList(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		time.Sleep(2 * time.Second)
		g.AddSettings("max-txn-ops: many", fake.Hosts[1])
		r, text := g.Status(g.Operator())
		require.True(t, r.NeedsAction())
		require.NotContains(t, text, "endpoints-outdated")
	})
}
