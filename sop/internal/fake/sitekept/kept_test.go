package sitekept

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

var sites = flag.Int("sites", 3, "how many sites to generate for each task")

func TestMain(m *testing.M) { fake.Main(m) }

// A task is something that an administrator does, and what it may change besides the members' lists of endpoints.
type task struct {
	name       string
	do         func(g *fake.Rig)
	members    []string // afterwards, if they are others
	renewsCert bool
}

func run(g *fake.Rig, p plan.Procedure) {
	g.T.Helper()
	g.MustAs(g.AsRoot(), p)
	g.Settle()
}

func rebuild(g *fake.Rig) procedure.CreateCluster {
	p := g.Create()
	p.Clean = new(true)
	return p
}

func tasks() []task {
	lost, spare := members[2], fake.Hosts[3]
	return []task{{
		name:    "addMember",
		do:      func(g *fake.Rig) { run(g, procedure.AddMember{Host: spare}) },
		members: fake.Hosts[:4],
	}, {
		name:    "replaceMember",
		do:      func(g *fake.Rig) { run(g, fake.Replace(3, 4)) },
		members: []string{members[0], members[1], spare},
	}, {
		name: "removeMember and addMember",
		do: func(g *fake.Rig) {
			inventory := g.Read()
			g.WipeData(lost)
			run(g, procedure.RemoveMember{Host: lost, Stamp: fake.StampNow()})
			g.Write(inventory)
			run(g, procedure.AddMember{Host: lost})
		},
		renewsCert: true,
	}, {
		name: "rebuild",
		do:   func(g *fake.Rig) { run(g, rebuild(g)) },
	}, {
		name: "rebuild without data",
		do: func(g *fake.Rig) {
			g.WipeData(members...)
			run(g, rebuild(g))
		},
	}, {
		name: "destroyCluster and createCluster",
		do: func(g *fake.Rig) {
			run(g, procedure.DestroyCluster{Clean: new(true), Stamp: fake.StampNow()})
			run(g, g.Create())
		},
	}, {
		name: "restore",
		do: func(g *fake.Rig) {
			old := g.Etcd()
			old.Head++
			old.Revision++
			old.Writes = append(old.Writes, fake.ClientWrite{Revision: old.Revision, Index: old.Head})
			run(g, g.Snapshot())
			g.WipeData(members...)
			run(g, g.Restore(time.Now()))
		},
	}, {
		name:       "rotateCerts",
		do:         func(g *fake.Rig) { run(g, procedure.RotateCerts{Since: time.Now()}) },
		renewsCert: true,
	}, {
		name: "reloadConfig",
		do:   func(g *fake.Rig) { run(g, procedure.ReloadConfig{Restart: true, Since: time.Now()}) },
	}, {
		name: "repairMember",
		do: func(g *fake.Rig) {
			m := g.World.Machines[lost]
			g.StopEtcd(lost)
			m.Replace(g.World.ConfPath, m.Text(g.World.ConfPath), "{ damaged")
			run(g, procedure.RepairMember{Hosts: []string{lost}, Since: time.Now()})
		},
	}, {
		name: "clientEnv -install",
		do:   func(g *fake.Rig) { run(g, procedure.InstallClientEnv{}) },
	}}
}

func TestAProcedureKeepsWhatTheSiteHas(t *testing.T) {
	testenv.Slow(t)
	for i, task := range tasks() {
		for n := range *sites {
			seed := i*len(layouts) + n // each task begins with other sites
			t.Run(fmt.Sprintf("seed %d/%s", seed, task.name), func(t *testing.T) {
				t.Parallel()
				s := generate(seed)
				t.Logf("%+v", s)
				fake.InFakeTime(t, len(members), func(g *fake.Rig) {
					s.build(g)
					task.check(g, s)
				})
			})
		}
	}
}

func (task task) check(g *fake.Rig, s site) {
	files, configured, admitted := filesOf(g), settingsOf(g, members), admittedBy(g, members[0])
	require.NotEmpty(g.T, admitted)
	task.do(g)

	after := members
	if task.members != nil {
		after = task.members
	}
	task.checkFiles(g, s, files, after)
	for name, values := range settingsOf(g, after) {
		want, wasMember := configured[name]
		if !wasMember {
			want, values = clusterWide(configured[members[0]]), clusterWide(values)
		}
		require.Equal(g.T, want, values, "the settings on %s", name)
		require.Equal(g.T, admitted, admittedBy(g, name), "the callers that the member on %s accepts", name)
		key := g.World.Machines[name].File(s.Layout.key())
		require.Equal(g.T, s.Key, access{key.Owner, key.Group, key.Mode}, "the access to the key on %s", name)
		require.True(g.T, g.World.Machines[name].CanRead("etcd", s.Layout.key()), "etcd on %s can read its key", name)
	}
	require.Empty(g.T, g.LockedOutClients())
}

type location struct{ host, path string }

// filesOf returns the files and directories of all hosts, without etcd's data.
func filesOf(g *fake.Rig) map[location]fake.Node {
	all := map[location]fake.Node{}
	for name, m := range g.World.Machines {
		for file, node := range m.Files {
			if !view.IsWithin(file, config.DefaultDataDir) || file == config.DefaultDataDir {
				all[location{name, file}] = *node
			}
		}
	}
	return all
}

func (task task) checkFiles(g *fake.Rig, s site, before map[location]fake.Node, members []string) {
	// The content of the configuration is judged by its settings.
	mayChange := []string{s.Layout.Conf, config.EnvPath, config.PatroniPath, config.VIPManagerPath}
	if task.renewsCert {
		mayChange = append(mayChange, s.Layout.cert(), s.Layout.key(), s.Layout.TLSDir+"/peer.crt", s.Layout.TLSDir+"/peer.key")
	}
	now := filesOf(g)
	for at, was := range before {
		is, exists := now[at]
		hasLeft := slices.Contains(fake.Hosts[:3], at.host) && !slices.Contains(members, at.host)
		if !exists && hasLeft {
			continue
		}
		require.True(g.T, exists, "%v is gone", at)
		require.Equal(g.T, access{was.Owner, was.Group, was.Mode}, access{is.Owner, is.Group, is.Mode}, "the access to %v", at)
		if !slices.Contains(mayChange, at.path) {
			require.Equal(g.T, string(was.Content), string(is.Content), "the content of %v", at)
		}
	}
}

// settingsOf leaves out what counts only at a cluster's first start.
func settingsOf(g *fake.Rig, hosts []string) map[string]settings.Values {
	v, err := g.AsRoot().Site.Observe(g.T.Context(), view.Scope{AllHosts: true})
	require.NoError(g.T, err)
	all := map[string]settings.Values{}
	for _, name := range hosts {
		c, err := v.SettingsOn(name)
		require.NoError(g.T, err)
		all[name] = without(settings.FirstStart, c.Values)
	}
	return all
}

func clusterWide(values settings.Values) settings.Values { return without(settings.PerMember, values) }

func without(class settings.Class, values settings.Values) settings.Values {
	rest := maps.Clone(values)
	maps.DeleteFunc(rest, func(key, _ string) bool { return settings.Lookup(key).Class == class })
	return rest
}

// admittedBy tries each certificate with each login, and returns those that the member on a host accepts.
func admittedBy(g *fake.Rig, name string) (callers []string) {
	for _, cert := range []string{"", callerCert, callerOtherCert} {
		for _, login := range [][2]string{{}, {"root", fake.Secret}, {"pg-test", "hush"}, {"root", "guessed"}} {
			r := probe.Request{
				API:      probe.GRPC,
				URL:      "https://" + name + ":2379",
				CA:       callerCA,
				Cert:     cert,
				User:     login[0],
				Password: login[1],
				Reads:    "/pg/pg-test/leader",
			}
			if g.World.Machines[name].Accepts(g.World.Machines[fake.InfraHost], r) {
				callers = append(callers, fmt.Sprint(cert, login))
			}
		}
	}
	return callers
}
