package scenarios_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
)

// as returns an option that logs in as an etcd user. It raises the timeouts, because checking
// a password is slow.
func as(rig *scenarios.Rig, user, password string) with {
	return func(o *scenarios.Operator) {
		dial := rig.Lab.DialContext(embedded.Admin)
		const patience = 10 * time.Second
		o.Site.User = user
		o.Site.Deadlines[sop.Looking] = patience
		o.Site.Dial = func(_ context.Context, endpoint string) (sop.Etcd, error) {
			config, err := rig.TLS()
			if err != nil {
				return nil, err
			}
			return sop.DialMember(clientv3.Config{TLS: config, Username: user, Password: password, DialTimeout: patience}, endpoint, dial)
		}
	}
}

const etcdPassword = "not-for-the-journal"

// turnAuthOn creates etcd's root user and enables authentication.
func turnAuthOn(ctx context.Context, t *testing.T, c *clientv3.Client) {
	t.Helper()
	_, err := c.RoleAdd(ctx, "root")
	require.NoError(t, err)
	_, err = c.UserAdd(ctx, "root", etcdPassword)
	require.NoError(t, err)
	_, err = c.UserGrantRole(ctx, "root", "root")
	require.NoError(t, err)
	_, err = c.AuthEnable(ctx)
	require.NoError(t, err)
}

// withUsers returns a cluster with authentication enabled, a root user and a read-only user.
func withUsers(t *testing.T, token string) (*scenarios.Rig, *ground) {
	t.Helper()
	rig := build(t, three, h13)
	g := on(rig)
	done(t, rig, create(token))
	g.ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
		_, err := c.Put(ctx, "/kept", "x")
		require.NoError(t, err)
		_, err = c.UserAdd(ctx, "reader", etcdPassword)
		require.NoError(t, err)
		_, err = c.RoleAdd(ctx, "reader")
		require.NoError(t, err)
		_, err = c.RoleGrantPermission(ctx, "reader", "/", "0", clientv3.PermissionType(clientv3.PermRead))
		require.NoError(t, err)
		_, err = c.UserGrantRole(ctx, "reader", "reader")
		require.NoError(t, err)
		turnAuthOn(ctx, t, c)
	})
	g.creds = [2]string{"root", etcdPassword}
	return rig, g
}

// With authentication enabled, procedures are refused for every user except etcd's root.
func TestAuthRefuses(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig, g := withUsers(t, "auth")
	const reader = "a user who may only read"
	now := time.Now()
	for _, who := range []struct {
		name string
		with
	}{
		{"nobody", func(*scenarios.Operator) {}},
		{"root with a wrong password", as(rig, "root", "wrong")},
		{reader, as(rig, "reader", etcdPassword)},
	} {
		chain(t, "refused for "+who.name, func(t *testing.T) {
			g.known, g.logins = nil, who.name == reader
			for _, p := range []sop.Procedure{sop.AddMember{Host: h13}, remove(h12), sop.Restart{Since: now}, sop.ReloadConfig{Restart: true, Since: now}} {
				r := g.refused(t, p, "auth", who.with, waiving("spare"))
				require.Contains(t, r.Hint, "ETCDCTL_USER")
				require.NotContains(t, r.Text(), etcdPassword)
			}
		})
	}
}

// With authentication enabled, procedures work as etcd's root user.
func TestAuthWorks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig, _ := withUsers(t, "auth-works")
	root := as(rig, "root", etcdPassword)
	res := done(t, rig, sop.AddMember{Host: h13}, root)
	require.Equal(t, []string{h10, h11, h12, h13}, voters(res.View))
	done(t, rig, sop.Restart{Since: time.Now()}, root)
	lead := leader(t, observe(t, rig, root))
	res = done(t, rig, remove(lead), root)
	require.NotContains(t, voters(res.View), lead)
	requireRetired(t, rig, lead)
	res = done(t, rig, sop.DestroyCluster{Stamp: sop.Stamp(time.Now())}, root)
	require.False(t, res.View.Exists())
}

// A snapshot contains its users. A restore requires the snapshot's root credentials and checks
// them before it changes anything. They work as soon as the restored cluster serves requests.
func TestRestoreWithUsers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig, g := withUsers(t, "restored-users")
	root := as(rig, "root", etcdPassword)
	file := filepath.Join(t.TempDir(), "s.db")
	done(t, rig, sop.Snapshot{File: file, Since: time.Now()}, root)
	for _, h := range []string{h10, h11, h12} {
		crash(t, rig, h)
	}
	denied := func(user, password string) sop.Restore {
		p := restore(t, file)
		if err := sop.SnapshotAdmits(file, user, password); err != nil {
			p.Denied = err.Error()
		}
		return p
	}
	for why, p := range map[string]sop.Restore{
		"no user is given":                   denied("", ""),
		"it has no user mallory":             denied("mallory", etcdPassword),
		"root has a different password":      denied("root", "wrong"),
		"reader does not have the root role": denied("reader", etcdPassword),
	} {
		r := refusedBy(t, rig, p, "auth")
		require.Contains(t, r.Found, why)
		require.NotContains(t, r.Text(), etcdPassword)
	}
	p := denied("root", etcdPassword)
	require.Empty(t, p.Denied)
	res := done(t, rig, p, root)
	require.Equal(t, []string{h10, h11, h12}, voters(res.View))
	empty := done(t, rig, denied("root", etcdPassword), root)
	require.True(t, empty.Plan.Empty())
	for user, may := range map[string]bool{"root": true, "reader": true, "mallory": false} {
		g.creds = [2]string{user, etcdPassword}
		c, err := g.client(h11)
		if err == nil {
			var r *clientv3.GetResponse
			if r, err = c.Get(t.Context(), "/kept"); err == nil {
				require.Len(t, r.Kvs, 1)
			}
			require.NoError(t, c.Close())
		}
		require.Equal(t, may, err == nil, "%s: %v", user, err)
	}
}

// enableAuth enables authentication, and other procedures work as root afterwards.
func TestEnableAuth(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := build(t, three, h13)
	g := on(rig)
	done(t, rig, create("enable"))
	const password = "not-for-the-journal"
	root := func(o *scenarios.Operator) {
		as(rig, "root", password)(o)
		o.Site.Password = password
	}
	g.logins = true // etcd also writes a query for its users to the raft log
	g.refused(t, sop.EnableAuth{}, "root-password")
	done(t, rig, sop.EnableAuth{}, root)
	for _, h := range []string{h10, h11, h12} {
		pass, err := os.ReadFile(filepath.Join(rig.Lab.Root(h), config.PassFile().Path))
		require.NoError(t, err)
		require.Equal(t, password, strings.TrimSpace(string(pass)), "enableAuth gives etcdctl on %s the password", h)
	}
	g.creds = [2]string{"root", password}
	g.ask(t, []string{h11}, func(ctx context.Context, c *clientv3.Client) {
		_, err := c.Put(ctx, "/enabled", "x")
		require.NoError(t, err)
	})
	g.known = nil
	g.refused(t, sop.EnableAuth{}, "auth")
	g.unchanged(t, sop.EnableAuth{}, root)
	res := done(t, rig, sop.AddMember{Host: h13}, root)
	require.Equal(t, []string{h10, h11, h12, h13}, voters(res.View))
	done(t, rig, sop.MoveLeadership{To: h13}, root)
}

// Authentication is enabled while etcdrill is running. Its connections were opened without
// logging in, and it logs in once that is required.
func TestAuthIsTurnedOnMeanwhile(t *testing.T) {
	t.Parallel()
	rig := build(t, three)
	done(t, rig, create("meanwhile"))
	o := rig.Operator("at work")
	t.Cleanup(func() { require.NoError(t, o.Site.Close()) })
	o.Site.User, o.Site.Password = "root", etcdPassword
	o.Site.Dial = sop.Access{TLS: rig.TLS, User: "root", Password: etcdPassword, Way: rig.Lab.DialContext(embedded.Admin)}.Dialer()
	letIn := func() bool {
		v, err := o.Site.Observe(t.Context(), sop.Scope{AllHosts: true})
		require.NoError(t, err)
		require.Len(t, v.Looks, 3)
		return !slices.ContainsFunc(v.Looks, func(l sop.Look) bool { return !l.Answers() || l.Denied != "" })
	}
	require.True(t, letIn())
	on(rig).ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) { turnAuthOn(ctx, t, c) })
	eventually(t, "the operator is let in again", letIn)
}
