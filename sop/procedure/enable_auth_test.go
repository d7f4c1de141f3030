package procedure_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
)

// envUsers configures etcdctl on the hosts to log in, with the password file.
func envUsers(g *fake.Rig, names ...string) {
	g.T.Helper()
	for _, name := range names {
		m := g.World.Machines[name]
		m.Mkdir(config.ConfDir, "etcd", "etcd", 0o755)
		m.Files[config.PassPath] = &fake.Node{Content: []byte(fake.Secret), Owner: "root", Group: "etcd", Mode: 0o640}
		delete(m.Files, config.EnvPath)
	}
	g.Must(auth.InstallClientEnv{})
}

// clientUsers writes a user and password into the files of Patroni and vip-manager.
func clientUsers(g *fake.Rig, user, password string) {
	g.T.Helper()
	for _, h := range fake.PgHosts {
		for path, edit := range map[string][2]string{
			config.PatroniPath:    {"  password: 'hush'\n", fmt.Sprintf("  username: '%s'\n  password: '%s'\n", user, password)},
			config.VIPManagerPath: {"etcd-password: \"hush\"\n", fmt.Sprintf("etcd-user: %s\netcd-password: %s\n", user, password)},
		} {
			n := g.World.Machines[h].Files[path]
			text := strings.Replace(string(n.Content), edit[0], edit[1], 1)
			require.NotEqual(g.T, text, string(n.Content), path)
			n.Content = []byte(text)
		}
	}
}

// grants creates an etcd user with a permission on a key prefix.
func grants(g *fake.Rig, user, password, prefix string, may authpb.Permission_Type) {
	c := g.Etcd()
	c.Users[user] = &fake.User{Password: password, Roles: []string{user}}
	c.Roles[user] = []*authpb.Permission{{PermType: may, Key: []byte(prefix), RangeEnd: []byte(prefix[:len(prefix)-1] + "0")}}
}

func TestEnableAuth(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		p := auth.EnableAuth{}
		g.Refusal(g.Operator(), p, "root-password")
		op := g.AsRoot()
		_, err := op.Do(p)
		require.NoError(g.T, err, op.Transcript())
		c := g.Etcd()
		require.True(g.T, c.Auth)
		logsIn(g, fake.Hosts[:3]...)
		require.Equal(g.T, &fake.User{Password: fake.Secret, Roles: []string{"root"}}, c.Users["root"])
		require.NotContains(g.T, op.Transcript(), fake.Secret)
		op = g.AsRoot()
		res, err := op.Do(p)
		require.NoError(g.T, err, op.Transcript())
		require.True(g.T, res.Plan.Empty())
		g.Refusal(g.Operator(), p, "auth")
	})
}

// An existing root user is recreated, because its password may be unknown and would lock
// everyone out. Nothing depends on that user while authentication is disabled.
func TestEnableAuthWithAnotherRoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		envUsers(g, fake.Hosts[:3]...)
		g.Etcd().Users["root"] = &fake.User{Password: "forgotten"}
		op := g.AsRoot()
		_, err := op.Do(auth.EnableAuth{})
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, &fake.User{Password: fake.Secret, Roles: []string{"root"}}, g.Etcd().Users["root"])
	})
}

// The users that the files name are created, and get the permissions that they lack.
func TestEnableAuthWithClients(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(g *fake.Rig)
		adds    bool
	}{
		"no user":          {func(*fake.Rig) {}, true},
		"a user who reads": {func(g *fake.Rig) { grants(g, "pg", "pg-secret", "/pg/", authpb.READ) }, true},
		"other keys":       {func(g *fake.Rig) { grants(g, "pg", "pg-secret", "/pg/pg-other/", authpb.READWRITE) }, true},
		"all it needs":     {func(g *fake.Rig) { grants(g, "pg", "pg-secret", "/pg/", authpb.READWRITE) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				clientUsers(g, "pg", "pg-secret")
				c.prepare(g)
				files := g.ClientFiles()
				op := g.AsRoot()
				g.MustAs(op, auth.EnableAuth{})
				require.True(t, g.Etcd().Auth)
				require.Equal(t, c.adds, strings.Contains(op.Transcript(), "add user pg"), op.Transcript())
				require.Equal(t, files, g.ClientFiles())
				require.Empty(t, clientActs(op))
				require.NotContains(t, op.Transcript(), "pg-secret")
			})
		})
	}
}

// shareRole gives a role to one more user, so that enableAuth does not extend it.
func shareRole(g *fake.Rig, role string) {
	g.Etcd().Users["monitor"] = &fake.User{Password: "other", Roles: []string{role}}
}

// No known client is locked out.
func TestEnableAuthRefusesClientsWithoutAccess(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		p := auth.EnableAuth{}
		r := g.Refusal(g.AsRoot(), p, "client-credentials")
		require.Contains(g.T, r.Found, "no user and password")
		require.Empty(g.T, r.Risk, "it cannot be waived")
		clientUsers(g, "pg", "pg-secret")
		shareRole(g, "pg")
		grants(g, "pg", "pg-secret", "/pg/", authpb.READ)
		r = g.Refusal(g.AsRoot(), p, "client-credentials")
		require.Contains(g.T, r.Found, "no permission to readwrite /pg/pg-test/")
		require.Contains(g.T, r.Hint.String(), "readwrite /pg/pg-test/")
		g.Etcd().Roles["pg"] = []*authpb.Permission{{PermType: authpb.READWRITE, Key: []byte("/pg/pg-test/")}, {PermType: authpb.READ, Key: []byte("/pg/pg-test/leader")}}
		r = g.Refusal(g.AsRoot(), p, "client-credentials")
		require.Contains(g.T, r.Found, "no permission to readwrite /pg/pg-test/", "it was granted without --prefix")
		g.World.Machines[fake.PgHosts[1]].Reach = false
		r = g.Refusal(g.AsRoot(), p, "client-credentials")
		require.Equal(g.T, fake.PgHosts[1], r.Host)
	})
}

// A Patroni version that cannot log in is detected before it is locked out. If that safeguard
// is waived, the run reports the consequence.
func TestEnableAuthWithAnOldPatroni(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		envUsers(g, append([]string{fake.InfraHost}, fake.Hosts[:3]...)...)
		clientUsers(g, "pg", "pg-secret")
		grants(g, "pg", "pg-secret", "/pg/", authpb.READWRITE)
		g.World.Machines[fake.PgHosts[0]].Patroni.Version = "4.1.0"
		r := g.Refusal(g.AsRoot(), auth.EnableAuth{}, "patroni-version")
		require.Equal(g.T, fake.PgHosts[0], r.Host)
		require.Contains(g.T, r.Found, "Patroni 4.1.0")
		op := g.AsRoot()
		op.Runner.Waive = []string{"patroni-version:" + fake.PgHosts[0]}
		_, err := op.Do(auth.EnableAuth{})
		require.ErrorContains(g.T, err, "no longer sees the leader key of pg-test in etcd", op.Transcript())
		require.ErrorContains(g.T, err, "auth disable")
	})
}

// Credentials in a file do not count until the program has read them.
func TestEnableAuthWithClientsNotTold(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		envUsers(g, append([]string{fake.InfraHost}, fake.Hosts[:3]...)...)
		clientUsers(g, "pg", "pg-secret")
		grants(g, "pg", "pg-secret", "/pg/", authpb.READWRITE)
		m := g.World.Machines[fake.PgHosts[1]]
		for _, path := range []string{config.PatroniPath, config.VIPManagerPath} {
			time.Sleep(time.Second)
			m.Files[path].Since = time.Now()
		}
		time.Sleep(time.Second)
		const unit = "/etc/systemd/system/patroni.service"
		m.Lay(unit, "root", "root", 0o644, "[Service]\nUser=postgres\n")
		m.Reloaded = map[string]host.Unit{config.PatroniUnit: {User: "postgres", Path: unit}}
		r := g.Refusal(g.AsRoot(), auth.EnableAuth{}, "clients-told")
		require.Equal(g.T, m.Name, r.Host)
		require.Equal(g.T, "patroni.service was started before /etc/patroni/patroni.yml was changed", r.Found)

		waived := g.Clone(filepath.Join(fake.TempDir(g.T), "waived"))
		op := waived.AsRoot()
		op.Runner.Waive = []string{"clients-told:" + m.Name}
		waived.MustAs(op, auth.EnableAuth{})
		require.Equal(g.T, []string{"restart vip-manager " + m.Name}, clientActs(op))

		m.Replace(unit, "User=", "ExecReload=/bin/kill -s HUP $MAINPID\nUser=")
		op = g.AsRoot()
		g.MustAs(op, auth.EnableAuth{})
		require.Equal(g.T, []string{"reload Patroni " + m.Name, "restart vip-manager " + m.Name}, clientActs(op))
	})
}

// A file that only root can read is not treated as a file without credentials.
func TestPlanEnableAuthWithoutRoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		envUsers(g, append([]string{fake.InfraHost}, fake.Hosts[:3]...)...)
		clientUsers(g, "pg", "pg-secret")
		grants(g, "pg", "pg-secret", "/pg/", authpb.READWRITE)
		op := g.AsRoot()
		op.Plain = true
		plan, v, err := op.Runner.Explain(context.Background(), auth.EnableAuth{})
		require.NoError(g.T, err)
		require.Empty(g.T, plan.Objections(v))
		require.Contains(g.T, plan.Text(v), "? client-credentials: ")
	})
}

// The run waits for an election to finish, and then repeats its queries about users.
func TestEnableAuthAfterAnElection(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		envUsers(g, append([]string{fake.InfraHost}, fake.Hosts[:3]...)...)
		clientUsers(g, "pg", "pg-secret")
		grants(g, "pg", "pg-secret", "/pg/", authpb.READWRITE)
		c := g.Etcd()
		g.World.Mu.Lock()
		c.Leader, c.Since = 0, time.Now()
		g.World.Mu.Unlock()
		op := g.AsRoot()
		_, err := op.Do(auth.EnableAuth{})
		require.NoError(g.T, err, op.Transcript())
		require.True(g.T, c.Auth)
	})
}

// Without a snapshot, a client password that differs from etcd's is only detected after authentication is
// enabled. The run disables it again, and names the client.
func TestEnableAuthWithAWrongPassword(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		envUsers(g, append([]string{fake.InfraHost}, fake.Hosts[:3]...)...)
		clientUsers(g, "pg", "pg-secret")
		grants(g, "pg", "another", "/pg/", authpb.READWRITE)
		g.World.Violate = true
		op := g.AsRoot()
		_, err := op.Do(auth.EnableAuth{})
		require.ErrorContains(g.T, err, "is locked out: Patroni on "+fake.PgHosts[0], op.Transcript())
		require.ErrorContains(g.T, err, "Authentication is disabled again")
		require.False(g.T, g.Etcd().Auth)
		require.NotContains(g.T, err.Error(), "pg-secret")
		g.Etcd().Users["pg"].Password = "pg-secret"
		op = g.AsRoot()
		_, err = op.Do(auth.EnableAuth{})
		require.NoError(g.T, err, op.Transcript())
	})
}

func TestEnableAuthRefusesACommonNameAtTheGateway(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		for _, h := range fake.Hosts[:3] {
			g.ReplaceInConf(h, "client-transport-security: # certificates towards clients\n", "client-transport-security:\n  client-cert-auth: true\n")
		}
		require.Contains(g.T, g.Refusal(g.AsRoot(), auth.EnableAuth{}, "clients-accepted").Found, "common name")
	})
}

// The etcdrill process is killed at every point. A rerun reaches the same end state as an
// uninterrupted run.
func TestEnableAuthKilled(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for n := 1; ; n++ {
			cut := g.Clone(filepath.Join(fake.TempDir(g.T), fmt.Sprint(n)))
			op := cut.AsRoot()
			died, at, err := op.DieAt(n, auth.EnableAuth{})
			require.NoError(g.T, err, op.Transcript())
			if !died {
				require.Greater(g.T, n, 10)
				break
			}
			again := cut.AsRoot()
			_, err = again.Do(auth.EnableAuth{})
			require.NoError(g.T, err, "killed at %+v, then\n%s", at, again.Transcript())
			c := cut.Etcd()
			require.True(g.T, c.Auth)
			require.Equal(g.T, &fake.User{Password: fake.Secret, Roles: []string{"root"}}, c.Users["root"], "killed at %+v", at)
			time.Sleep(15 * time.Second)
			require.Empty(g.T, cut.Etcd().Keys)
		}
	})
}

func TestCovers(t *testing.T) {
	for _, c := range []struct {
		key, end string
		all, one bool // it covers the prefix /pg/pg-test/; it covers that single key
	}{
		{"/pg/", "/pg0", true, true},
		{"/pg/pg-test/", "/pg/pg-test0", true, true},
		{"/", "0", true, true},
		{"\x00", "\x00", true, true},
		{"/pg/pg-other/", "/pg/pg-other0", false, false},
		{"/pg/pg-test/", "/pg/pg-test/z", false, true},
		{"/pg/pg-test/", "", false, true}, // granted without --prefix
		{"/q", "/r", false, false},
	} {
		p := &authpb.Permission{Key: []byte(c.key), RangeEnd: []byte(c.end)}
		require.Equal(t, c.all, logins.PermissionCovers(p, "/pg/pg-test/", true), "%q to %q", c.key, c.end)
		require.Equal(t, c.one, logins.PermissionCovers(p, "/pg/pg-test/", false), "%q to %q", c.key, c.end)
	}
}

// A client that logs in as root would be locked out if root got a different password.
func TestEnableAuthWithAClientThatIsRoot(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		envUsers(g, append([]string{fake.InfraHost}, fake.Hosts[:3]...)...)
		clientUsers(g, "root", "pg-secret")
		g.Etcd().Users["root"] = &fake.User{Password: "pg-secret", Roles: []string{"root"}}
		g.Etcd().Roles["root"] = []*authpb.Permission{}
		r := g.Refusal(g.AsRoot(), auth.EnableAuth{}, "client-credentials")
		require.Contains(t, r.Found, "a different password than the one root will get")
		asRoot := func() *fake.Operator {
			op := g.AsRoot()
			op.Site.Password = "pg-secret"
			return op
		}
		g.Refusal(asRoot(), auth.EnableAuth{}, "consent") // etcd.pass has another password
		op := asRoot()
		op.Runner.Ask = func([]string) error { return nil }
		_, err := op.Do(auth.EnableAuth{})
		require.NoError(t, err, op.Transcript())
		require.NotContains(t, op.Transcript(), "pg-secret")
		require.Contains(t, op.Transcript(), "has a different password than the one given for root, and is overwritten")
		require.Equal(t, "pg-secret", g.Content(fake.InfraHost, config.PassPath))
	})
}

// On some etcd versions only root may list the members, so Patroni could no longer get the
// member list.
func TestEnableAuthWhereTheListIsRootsAlone(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Proc.Version = "3.6.9"
		}
		require.Contains(g.T, g.Refusal(g.AsRoot(), auth.EnableAuth{}, "auth-version").Found, "etcd 3.6.9")
	})
}

func TestEnableAuthReadsPatronisVariables(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		envUsers(g, append([]string{fake.InfraHost}, fake.Hosts[:3]...)...)
		clientUsers(g, "pg", "pg-secret")
		grants(g, "pg", "pg-secret", "/pg/", authpb.READWRITE)
		m := g.World.Machines[fake.PgHosts[1]]
		shareRole(g, "pg")
		m.Replace(config.PatroniPath, "username: 'pg'", "username:")
		refusalWith := func(env ...string) string {
			m.Reloaded = map[string]host.Unit{config.PatroniUnit: {Env: env}}
			pl, v, err := g.AsRoot().Runner.ExplainFully(g.T.Context(), auth.EnableAuth{})
			require.NoError(g.T, err)
			for _, r := range pl.Objections(v) {
				if r.Safeguard == "client-credentials" {
					return r.Found
				}
			}
			return ""
		}
		const user, protocol = "PATRONI_ETCD3_USERNAME=pg", "PATRONI_ETCD3_PROTOCOL=https"
		require.Contains(g.T, refusalWith(), "no user and password")
		require.Contains(g.T, refusalWith(user), "Patroni ignores PATRONI_ETCD3_USERNAME")
		require.Empty(g.T, refusalWith(user, protocol))
		require.Contains(g.T, refusalWith(user, protocol, "PATRONI_NAMESPACE=/"), "no permission to readwrite /pg-test/")
	})
}
