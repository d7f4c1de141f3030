package procedure_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// An access is who may connect to a cluster at some time.
type access struct {
	name string
	isOn bool
	// era is in the passwords of root, of Patroni and of an application. It is empty if there are no users.
	era string
}

// accesses are in an order in which a cluster can pass through them.
var accesses = []access{
	{"no users", false, ""},
	{"users without authentication", false, "first"},
	{"authentication", true, "first"},
	{"other passwords", true, "second"},
	{"disabled again", false, "second"},
	{"enabled again", true, "third"},
}

func (a access) password(user string) string { return "secret-of-" + user + "-" + a.era }

// enter gives the cluster, the inventory and the clients a state, as an administrator would by hand.
func (a access) enter(g *fake.Rig, from access) {
	c := g.Etcd()
	if a.era != from.era || (from.isOn && !a.isOn) { // enabling does not raise the revision
		c.AuthRevision++
	}
	c.Auth = a.isOn
	if a.era == from.era {
		return
	}
	c.Users["root"] = &fake.User{Password: a.password("root"), Roles: []string{"root"}}
	grants(g, "pg-test", a.password("pg-test"), "/pg/pg-test/", authpb.READWRITE)
	grants(g, "app", a.password("app"), "/app/", authpb.READ)
	if from.era == "" {
		clientUsers(g, "pg-test", from.password("pg-test"))
	}
	for _, h := range fake.PgHosts {
		m := g.World.Machines[h]
		m.Replace(config.PatroniPath, from.password("pg-test"), a.password("pg-test"))
		m.Replace(config.VIPManagerPath, from.password("pg-test"), a.password("pg-test"))
		m.Patroni.Read = m.Text(config.PatroniPath)
	}
}

func (a access) operator(g *fake.Rig) *fake.Operator {
	if a.era == "" {
		return g.Operator()
	}
	op := g.AsRoot()
	op.Site.Password = a.password("root")
	return op
}

// loseCluster takes a snapshot in one of the accesses, and loses the cluster in a later one.
func loseCluster(g *fake.Rig, saved, last int, losesData bool) {
	g.WithClients(3)
	for i, a := range accesses[:last+1] {
		a.enter(g, accesses[max(0, i-1)])
		if i == saved {
			g.MustAs(a.operator(g), g.Snapshot())
		}
	}
	g.StopEtcd(fake.Hosts[:3]...)
	if losesData {
		g.WipeData(fake.Hosts[:3]...)
	}
	time.Sleep(time.Minute)
}

var recoveries = map[string]func(*fake.Rig) plan.Procedure{
	"restore": func(g *fake.Rig) plan.Procedure { return g.Restore(time.Now()) },
	"rebuild": func(g *fake.Rig) plan.Procedure {
		p := g.Create()
		p.Clean = new(true)
		g.Waive = []string{"moved-away"}
		return p
	},
}

// watchingForStrangers makes a run fail the test at any moment at which a member serves without authentication.
func watchingForStrangers(g *fake.Rig, op *fake.Operator) *fake.Operator {
	op.On = func(r journal.Record) {
		g.World.Mu.Lock()
		defer g.World.Mu.Unlock()
		for _, c := range g.World.Clusters {
			if len(c.Procs) > 0 && !c.Auth {
				g.T.Errorf("at %q, the cluster serves everybody", r.Title)
			}
		}
	}
	return op
}

func TestRecoveryKeepsWhoMayConnect(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for last := range accesses {
		for saved := range last + 1 {
			for name, recovery := range recoveries {
				for data, losesData := range map[string]bool{"readable": false, "lost": true} {
					row := fmt.Sprintf("%s/%s, then %s/data %s", name, accesses[saved].name, accesses[last].name, data)
					t.Run(row, func(t *testing.T) {
						t.Parallel()
						fake.InFakeTime(t, 3, func(g *fake.Rig) {
							loseCluster(g, saved, last, losesData)
							checkRecovery(g, recovery(g), accesses[saved], accesses[last], losesData)
						})
					})
				}
			}
		}
	}
}

func checkRecovery(g *fake.Rig, p plan.Procedure, saved, last access, losesData bool) {
	isOn, others := last.isOn, last
	if losesData { // nothing shows that authentication was off, if root and all clients have a login
		isOn, others = last.era != "", saved
	}
	op := last.operator(g)
	if isOn {
		op = watchingForStrangers(g, op)
	}
	res := g.MustAs(op, p)

	c := g.Etcd()
	require.Equal(g.T, isOn, c.Auth)
	require.Empty(g.T, g.LockedOutClients())
	require.Equal(g.T, others.era != "", c.Users["app"].Accepts(others.password("app")))
	if !isOn {
		return
	}
	for _, user := range []string{"root", "pg-test"} {
		require.True(g.T, c.Users[user].Accepts(last.password(user)), user)
	}
	require.Greater(g.T, c.AuthRevision, uint64(1_000_000), "tokens of the old cluster stay invalid")
	warnings := strings.Join(res.Plan.WarningTexts(), "\n")
	require.Equal(g.T, losesData && saved.era != "", strings.Contains(warnings, "replaced since: app"), warnings)
}

// A run may be killed at any point, and be finished by the same command.
func TestInterruptedRecoveryServesNoStranger(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, recovery := range recoveries {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 1, func(g *fake.Rig) {
				g.UpWith()
				g.Must(g.Snapshot())
				last := accesses[2]
				c := g.Etcd()
				c.Auth = true
				c.Users["root"] = &fake.User{Password: last.password("root"), Roles: []string{"root"}}
				grants(g, "app", last.password("app"), "/app/", authpb.READ)
				g.StopEtcd(fake.Hosts[0])
				backup, err := os.ReadFile(g.File())
				require.NoError(t, err)
				for n := 1; ; n++ {
					cut := g.Clone(filepath.Join(fake.TempDir(t), fmt.Sprint(n)))
					cut.Waive = []string{"unfenced"} // the fake's snapshot lists three members
					require.NoError(t, os.WriteFile(cut.File(), backup, 0o600))
					died, at, err := watchingForStrangers(cut, last.operator(cut)).DieAt(n, recovery(cut))
					require.NoError(t, err)
					if !died {
						require.Greater(t, n, 20)
						return
					}
					time.Sleep(15 * time.Second)
					cut.MustAs(watchingForStrangers(cut, last.operator(cut)), recovery(cut))
					require.True(t, cut.Etcd().Users["app"].Accepts(last.password("app")), "killed at %+v", at)
				}
			})
		})
	}
}

func TestRecoveryAsksWhatOnlyTheUserKnows(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const noUsers, first, second = 0, 2, 3
	patroniFile := func(old, text string) func(*fake.Rig, *fake.Operator) {
		return func(g *fake.Rig, _ *fake.Operator) {
			g.World.Machines[fake.PgHosts[1]].Replace(config.PatroniPath, old, text)
		}
	}
	rootPassword := func(password string) func(*fake.Rig, *fake.Operator) {
		return func(_ *fake.Rig, op *fake.Operator) { op.Site.Password = password }
	}
	for name, c := range map[string]struct {
		saved            int
		losesData        bool
		change           func(*fake.Rig, *fake.Operator)
		safeguard, found string
	}{
		"only some clients have a login": {noUsers, true, patroniFile("username: 'pg-test'", "unused: 'pg-test'"), "auth", "whether authentication was on"},
		"the clients' files disagree":    {first, true, patroniFile("pg-test-second", "other"), "auth", "different passwords for the user pg-test"},
		"a client that was locked out":   {first, false, patroniFile("pg-test-second", "other"), "clients-accepted", "another password"},
		"an old password for root":       {first, false, rootPassword("secret-of-root-first"), "consent", "user root is replaced"},
		"the snapshot's old password for root": {first, true, func(g *fake.Rig, op *fake.Operator) {
			op.Site.Password = "secret-of-root-first"
			g.World.Machines[fake.Hosts[0]].Files[config.PassPath] = &fake.Node{Content: []byte("secret-of-root-second"), Owner: "root", Group: "etcd", Mode: 0o640}
		}, "consent", "user root is replaced"},
		"a password that etcd rejects": {first, true, rootPassword(strings.Repeat("x", 73)), "password-usable", "72 bytes"},
	} {
		for command, recovery := range recoveries {
			t.Run(name+"/"+command, func(t *testing.T) {
				fake.InFakeTime(t, 3, func(g *fake.Rig) {
					loseCluster(g, c.saved, second, c.losesData)
					p := recovery(g)
					op := accesses[second].operator(g)
					c.change(g, op)
					require.Contains(t, g.Refusal(op, p, c.safeguard).Found, c.found)
				})
			})
		}
	}
}

func TestRestoreDropsATemporaryUserThatNoClientHas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		const temporary = "pg-test.etcdrill-1"
		g.WithClients(3)
		a := accesses[2]
		a.enter(g, accesses[0])
		g.Etcd().Users[temporary] = &fake.User{Password: "replaced since", Roles: []string{"pg-test"}}
		g.MustAs(a.operator(g), g.Snapshot())
		g.StopEtcd(fake.Hosts[:3]...)
		g.WipeData(fake.Hosts[:3]...)
		time.Sleep(time.Minute)
		g.MustAs(a.operator(g), g.Restore(time.Now()))
		require.Contains(t, g.Etcd().Users, "pg-test")
		require.NotContains(t, g.Etcd().Users, temporary)
	})
}

func TestRestoreTakesTheUsersOfTheSnapshotOnRequest(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		saved, last := accesses[2], accesses[3]
		loseCluster(g, 2, 3, false)
		p := g.Restore(time.Now())
		p.SnapshotUsers = true
		g.MustAs(last.operator(g), p)
		require.True(t, g.Etcd().Users["app"].Accepts(saved.password("app")))
		require.True(t, g.Etcd().Users["root"].Accepts(last.password("root")))
		require.Empty(t, g.LockedOutClients())
	})
}
