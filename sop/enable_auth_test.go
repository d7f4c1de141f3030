package sop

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
)

const secret = "never-to-be-seen"

// asRoot returns an operator that has the password of etcd's root user.
func (g *ground) asRoot() *operator {
	op := g.operator()
	op.user, op.Site.User, op.Site.Password = "root", "root", secret
	return op
}

// envUsers configures etcdctl on the hosts to log in, with the password file.
func (g *ground) envUsers(names ...string) {
	g.t.Helper()
	for _, name := range names {
		m := g.w.machines[name]
		m.mkdir(config.ConfDir, "etcd", "etcd", 0o755)
		m.files[config.PassPath] = &node{content: []byte(secret), owner: "root", group: "etcd", mode: 0o640}
		delete(m.files, config.EnvPath)
	}
	g.must(InstallClientEnv{})
}

// clientUsers writes a user and password into the files of Patroni and vip-manager.
func (g *ground) clientUsers(user, password string) {
	g.t.Helper()
	for _, h := range pgHosts {
		for path, edit := range map[string][2]string{
			config.PatroniPath:    {"  password: 'hush'\n", fmt.Sprintf("  username: '%s'\n  password: '%s'\n", user, password)},
			config.VIPManagerPath: {"etcd-password: \"hush\"\n", fmt.Sprintf("etcd-user: %s\netcd-password: %s\n", user, password)},
		} {
			n := g.w.machines[h].files[path]
			text := strings.Replace(string(n.content), edit[0], edit[1], 1)
			require.NotEqual(g.t, text, string(n.content), path)
			n.content = []byte(text)
		}
	}
}

// grants creates an etcd user with a permission on a key prefix.
func (g *ground) grants(user, password, prefix string, may authpb.Permission_Type) {
	c := g.etcd()
	c.users[user] = &fakeUser{password, []string{user}}
	c.roles[user] = []*authpb.Permission{{PermType: may, Key: []byte(prefix), RangeEnd: []byte(prefix[:len(prefix)-1] + "0")}}
}

func TestEnableAuth(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		p := EnableAuth{}
		g.refusal(g.operator(), p, "root-password")
		op := g.asRoot()
		_, err := op.do(p)
		require.NoError(g.t, err, op.story())
		c := g.etcd()
		require.True(g.t, c.auth)
		g.logsIn(hosts[:3]...)
		require.Equal(g.t, &fakeUser{secret, []string{"root"}}, c.users["root"])
		require.NotContains(g.t, op.story(), secret)
		op = g.asRoot()
		res, err := op.do(p)
		require.NoError(g.t, err, op.story())
		require.True(g.t, res.Plan.Empty())
		g.refusal(g.operator(), p, "auth")
	})
}

// An existing root user is recreated, because its password may be unknown and would lock
// everyone out. Nothing depends on that user while authentication is disabled.
func TestEnableAuthWithAnotherRoot(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.envUsers(hosts[:3]...)
		g.etcd().users["root"] = &fakeUser{password: "forgotten"}
		op := g.asRoot()
		_, err := op.do(EnableAuth{})
		require.NoError(g.t, err, op.story())
		require.Equal(g.t, &fakeUser{secret, []string{"root"}}, g.etcd().users["root"])
	})
}

// No known client is locked out.
func TestEnableAuthWithClients(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.envUsers(append([]string{infraHost}, hosts[:3]...)...)
		p := EnableAuth{}
		r := g.refusal(g.asRoot(), p, "client-credentials")
		require.Contains(g.t, r.Found, "no user and password")
		require.Empty(g.t, r.Risk, "it cannot be waived")
		g.clientUsers("pg", "pg-secret")
		r = g.refusal(g.asRoot(), p, "client-credentials")
		require.Contains(g.t, r.Found, "etcd has no user pg")
		require.Contains(g.t, r.Hint, "readwrite /pg/pg-test/")
		g.grants("pg", "pg-secret", "/pg/", authpb.READ)
		r = g.refusal(g.asRoot(), p, "client-credentials")
		require.Contains(g.t, r.Found, "no permission to readwrite /pg/pg-test/")
		g.grants("pg", "pg-secret", "/pg/pg-other/", authpb.READWRITE)
		g.refusal(g.asRoot(), p, "client-credentials")
		g.etcd().roles["pg"] = []*authpb.Permission{{PermType: authpb.READWRITE, Key: []byte("/pg/pg-test/")}, {PermType: authpb.READ, Key: []byte("/pg/pg-test/leader")}}
		r = g.refusal(g.asRoot(), p, "client-credentials")
		require.Contains(g.t, r.Found, "no permission to readwrite /pg/pg-test/", "it was granted without --prefix")
		g.w.machines[pgHosts[1]].reach = false
		r = g.refusal(g.asRoot(), p, "client-credentials")
		require.Equal(g.t, pgHosts[1], r.Host)
		g.w.machines[pgHosts[1]].reach = true
		g.grants("pg", "pg-secret", "/pg/", authpb.READWRITE)
		op := g.asRoot()
		_, err := op.do(p)
		require.NoError(g.t, err, op.story())
		require.NotContains(g.t, op.story(), "pg-secret")
	})
}

// A Patroni version that cannot log in is detected before it is locked out. If that safeguard
// is waived, the run reports the consequence.
func TestEnableAuthWithAnOldPatroni(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.envUsers(append([]string{infraHost}, hosts[:3]...)...)
		g.clientUsers("pg", "pg-secret")
		g.grants("pg", "pg-secret", "/pg/", authpb.READWRITE)
		g.w.machines[pgHosts[0]].patroni.version = "4.1.0"
		r := g.refusal(g.asRoot(), EnableAuth{}, "patroni-version")
		require.Equal(g.t, pgHosts[0], r.Host)
		require.Contains(g.t, r.Found, "Patroni 4.1.0")
		op := g.asRoot()
		op.Runner.Waive = []string{"patroni-version:" + pgHosts[0]}
		_, err := op.do(EnableAuth{})
		require.ErrorContains(g.t, err, "no longer sees the leader key of pg-test in etcd", op.story())
		require.ErrorContains(g.t, err, "auth disable")
	})
}

// Credentials in a file do not count until the program has read them.
func TestEnableAuthWithClientsNotTold(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.envUsers(append([]string{infraHost}, hosts[:3]...)...)
		g.clientUsers("pg", "pg-secret")
		g.grants("pg", "pg-secret", "/pg/", authpb.READWRITE)
		m := g.w.machines[pgHosts[1]]
		for _, path := range []string{config.PatroniPath, config.VIPManagerPath} {
			time.Sleep(time.Second)
			m.files[path].since = time.Now()
		}
		time.Sleep(time.Second)
		r := g.refusal(g.asRoot(), EnableAuth{}, "clients-told")
		require.Equal(g.t, pgHosts[1], r.Host)
		require.Contains(g.t, r.Found, "patroni.service was started before /etc/patroni/patroni.yml was changed; vip-manager.service was")
		g.w.mu.Lock()
		m.startVIP(time.Now())
		m.patroni.since = time.Now()
		g.w.mu.Unlock()
		time.Sleep(15 * time.Second)
		_, err := g.asRoot().do(EnableAuth{})
		require.NoError(g.t, err)
	})
}

// A file that only root can read is not treated as a file without credentials.
func TestPlanEnableAuthWithoutRoot(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.envUsers(append([]string{infraHost}, hosts[:3]...)...)
		g.clientUsers("pg", "pg-secret")
		g.grants("pg", "pg-secret", "/pg/", authpb.READWRITE)
		op := g.asRoot()
		op.plain = true
		plan, v, err := op.Runner.Explain(context.Background(), EnableAuth{})
		require.NoError(g.t, err)
		require.Empty(g.t, plan.Objections(v))
		require.Contains(g.t, plan.Text(v), "? client-credentials: ")
	})
}

// The run waits for an election to finish, and then repeats its queries about users.
func TestEnableAuthAfterAnElection(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.envUsers(append([]string{infraHost}, hosts[:3]...)...)
		g.clientUsers("pg", "pg-secret")
		g.grants("pg", "pg-secret", "/pg/", authpb.READWRITE)
		c := g.etcd()
		g.w.mu.Lock()
		c.leader, c.since = 0, time.Now()
		g.w.mu.Unlock()
		op := g.asRoot()
		_, err := op.do(EnableAuth{})
		require.NoError(g.t, err, op.story())
		require.True(g.t, c.auth)
	})
}

// A client password that differs from etcd's is only detected after authentication is enabled.
// The run fails, names the user, and says how to roll back.
func TestEnableAuthWithAWrongPassword(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.envUsers(append([]string{infraHost}, hosts[:3]...)...)
		g.clientUsers("pg", "pg-secret")
		g.grants("pg", "another", "/pg/", authpb.READWRITE)
		op := g.asRoot()
		_, err := op.do(EnableAuth{})
		require.ErrorContains(g.t, err, "user pg cannot log in")
		require.ErrorContains(g.t, err, "auth disable")
		require.NotContains(g.t, err.Error(), "pg-secret")
		g.etcd().users["pg"].password = "pg-secret"
		op = g.asRoot()
		_, err = op.do(EnableAuth{})
		require.NoError(g.t, err, op.story())
	})
}

// The etcdrill process is killed at every point. A rerun reaches the same end state as an
// uninterrupted run.
func TestEnableAuthKilled(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		for n := 1; ; n++ {
			cut := g.clone(filepath.Join(scratch(g.t), fmt.Sprint(n)))
			op := cut.asRoot()
			died, at, err := op.dieAt(n, EnableAuth{})
			require.NoError(g.t, err, op.story())
			if !died {
				require.Greater(g.t, n, 10)
				break
			}
			again := cut.asRoot()
			_, err = again.do(EnableAuth{})
			require.NoError(g.t, err, "killed at %+v, then\n%s", at, again.story())
			c := cut.etcd()
			require.True(g.t, c.auth)
			require.Equal(g.t, &fakeUser{secret, []string{"root"}}, c.users["root"], "killed at %+v", at)
			time.Sleep(15 * time.Second)
			require.Empty(g.t, cut.etcd().keys)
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
		require.Equal(t, c.all, covers(p, "/pg/pg-test/", true), "%q to %q", c.key, c.end)
		require.Equal(t, c.one, covers(p, "/pg/pg-test/", false), "%q to %q", c.key, c.end)
	}
}

// A client that logs in as root would be locked out if root got a different password.
func TestEnableAuthWithAClientThatIsRoot(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.envUsers(append([]string{infraHost}, hosts[:3]...)...)
		g.clientUsers("root", "pg-secret")
		g.etcd().users["root"] = &fakeUser{"pg-secret", []string{"root"}}
		g.etcd().roles["root"] = []*authpb.Permission{}
		r := g.refusal(g.asRoot(), EnableAuth{}, "client-credentials")
		require.Contains(t, r.Found, "a different password than the one root will get")
		asRoot := func() *operator {
			op := g.asRoot()
			op.Site.Password = "pg-secret"
			return op
		}
		op := asRoot()
		_, err := op.do(EnableAuth{})
		require.NoError(t, err, op.story())
		require.NotContains(t, op.story(), "pg-secret")
		require.Contains(t, op.story(), "has a different password than the one given for root, and is overwritten")
		require.Equal(t, "pg-secret", g.content(infraHost, config.PassPath))
	})
}

// On some etcd versions only root may list the members, so Patroni could no longer get the
// member list.
func TestEnableAuthWhereTheListIsRootsAlone(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		for _, h := range hosts[:3] {
			g.w.machines[h].proc.version = "3.6.9"
		}
		require.Contains(g.t, g.refusal(g.asRoot(), EnableAuth{}, "auth-version").Found, "etcd 3.6.9")
	})
}
