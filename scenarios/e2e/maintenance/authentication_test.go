package maintenance

import (
	"context"
	"errors"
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
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// With authentication enabled, procedures are refused for every user except etcd's root.
func TestAuthRefuses(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rg, g := labtest.WithUsers(t, "auth")
	const reader = "a user who may only read"
	now := time.Now()
	for _, who := range []struct {
		name string
		labtest.Option
	}{
		{"nobody", func(*rig.Operator) {}},
		{"root with a wrong password", labtest.AsUser(rg, "root", "wrong")},
		{reader, labtest.AsUser(rg, "reader", labtest.Password)},
	} {
		labtest.Chain(t, "refused for "+who.name, func(t *testing.T) {
			g.Known, g.Logins = nil, who.name == reader
			for _, p := range []plan.Procedure{membership.AddMember{Host: h13}, labtest.Remove(h12), maintenance.Restart{Since: now}, rollout.ReloadConfig{Restart: true, Since: now}} {
				r := g.Refused(t, p, "auth", who.Option, labtest.Waiving("spare"))
				require.Contains(t, r.Hint.String(), "ETCDCTL_USER")
				require.NotContains(t, r.Text(), labtest.Password)
			}
		})
	}
}

// Releases differ in what they answer without a login. On each, status notices what a snapshot would lack.
func TestStatusNeedsRootsLogin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, version := range []string{"3.5.16", "3.6.18", "3.7.5"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			spec := labtest.WithEtcds(t, version)
			spec.Inventory = []byte(labtest.OneHost)
			rg := labtest.BuildSpec(t, spec)
			labtest.MustRun(t, rg, labtest.Create("login"))
			labtest.On(rg).Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
				_, err := c.UserAdd(ctx, "reader", labtest.Password)
				require.NoError(t, err)
				labtest.TurnAuthOn(ctx, t, c)
			})
			row := func(want string, login labtest.Option) {
				o := rg.Operator("status")
				defer o.Site.Close()
				login(o)
				v, err := diagnose.Examine(t.Context(), o.Site.Observer())
				require.NoError(t, err)
				require.Contains(t, report.ReportOf(v).Text(), want)
				if strings.HasPrefix(want, "Needs action") {
					snapshot := backup.Snapshot{File: filepath.Join(t.TempDir(), "saved.db"), Since: time.Now()}
					_, err = labtest.Run(t, rg, snapshot, login)
					refusal, isRefused := errors.AsType[*plan.Refusal](err)
					require.True(t, isRefused, err)
					require.Regexp(t, "etcd_root_password|grant-role reader root", refusal.Hint.String())
				}
			}
			row("Needs action: credentials-missing", func(*rig.Operator) {})
			row("Needs action: credentials-rejected", labtest.AsUser(rg, "root", "wrong"))
			row("Needs action: credentials-rejected", labtest.AsUser(rg, "reader", labtest.Password))
			row("user grant-role reader root", labtest.AsUser(rg, "reader", labtest.Password))
			row("\nNothing ", labtest.AsUser(rg, "root", labtest.Password))
		})
	}
}

// With authentication enabled, procedures work as etcd's root user.
func TestAuthWorks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig, _ := labtest.WithUsers(t, "auth-works")
	root := labtest.AsUser(rig, "root", labtest.Password)
	res := labtest.MustRun(t, rig, membership.AddMember{Host: h13}, root)
	require.Equal(t, []string{h10, h11, h12, h13}, labtest.Voters(res.View))
	labtest.MustRun(t, rig, maintenance.Restart{Since: time.Now()}, root)
	lead := labtest.Leader(t, labtest.Observe(t, rig, root))
	res = labtest.MustRun(t, rig, labtest.Remove(lead), root)
	require.NotContains(t, labtest.Voters(res.View), lead)
	labtest.RequireRetired(t, rig, lead)
	res = labtest.MustRun(t, rig, lifecycle.DestroyCluster{Stamp: plan.Stamp(time.Now())}, root)
	require.False(t, res.View.Exists())
}

// A recovery keeps the users that the members had last, also if the snapshot has older ones.
func TestRecoveriesKeepTheUsers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rg, g := labtest.WithUsers(t, "restored-users")
	as := func(user, password string) labtest.Option {
		return func(o *rig.Operator) {
			labtest.AsUser(rg, user, password)(o)
			o.Site.Password = password
		}
	}
	file := filepath.Join(t.TempDir(), "s.db")
	labtest.MustRun(t, rg, backup.Snapshot{File: file, Since: time.Now()}, as("root", labtest.Password))
	const present = "changed-after-the-snapshot"
	g.Login = [2]string{"root", labtest.Password}
	g.Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
		for _, user := range []string{"reader", "root"} {
			_, err := c.UserChangePassword(ctx, user, present)
			require.NoError(t, err)
		}
	})
	crashAll := func() {
		for _, h := range []string{h10, h11, h12} {
			labtest.Crash(t, rg, h)
		}
	}
	requireLogins := func(keys int) {
		for login, may := range map[[2]string]bool{
			{"root", present}: true, {"reader", present}: true,
			{"root", labtest.Password}: false, {"reader", labtest.Password}: false, {}: false,
		} {
			g.Login = login
			c, err := g.Client(h11)
			if err == nil {
				var r *clientv3.GetResponse
				if r, err = c.Get(t.Context(), "/kept"); err == nil {
					require.Len(t, r.Kvs, keys)
				}
				require.NoError(t, c.Close())
			}
			require.Equal(t, may, err == nil, "%v: %v", login, err)
		}
	}

	crashAll()
	labtest.RefusedBy(t, rg, labtest.Restore(t, file), "root-password")
	_, err := labtest.Run(t, rg, labtest.Restore(t, file), as("root", labtest.Password))
	require.ErrorContains(t, err, "the password of etcd's user root is replaced")
	labtest.MustRun(t, rg, labtest.Restore(t, file), as("root", present))
	require.True(t, labtest.MustRun(t, rg, labtest.Restore(t, file), as("root", present)).Plan.Empty())
	requireLogins(1)

	crashAll()
	rebuild := labtest.CreateWithNewToken(t, new(true), nil)
	labtest.MustRun(t, rg, rebuild, as("root", present))
	requireLogins(0)
}

// enableAuth enables authentication, and other procedures work as root afterwards.
func TestEnableAuth(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rg := labtest.Build(t, labtest.ThreeHosts, h13)
	g := labtest.On(rg)
	labtest.MustRun(t, rg, labtest.Create("enable"))
	const password = "not-for-the-journal"
	root := func(o *rig.Operator) {
		labtest.AsUser(rg, "root", password)(o)
		o.Site.Password = password
	}
	g.Logins = true // etcd also writes a query for its users to the raft log
	g.Refused(t, auth.EnableAuth{}, "root-password")
	labtest.MustRun(t, rg, auth.EnableAuth{}, root)
	for _, h := range []string{h10, h11, h12} {
		pass, err := os.ReadFile(filepath.Join(rg.Lab.Root(h), config.PassFile().Path))
		require.NoError(t, err)
		require.Equal(t, password, strings.TrimSpace(string(pass)), "enableAuth gives etcdctl on %s the password", h)
	}
	g.Login = [2]string{"root", password}
	g.Ask(t, []string{h11}, func(ctx context.Context, c *clientv3.Client) {
		_, err := c.Put(ctx, "/enabled", "x")
		require.NoError(t, err)
	})
	g.Known = nil
	g.Refused(t, auth.EnableAuth{}, "auth")
	g.Unchanged(t, auth.EnableAuth{}, root)
	res := labtest.MustRun(t, rg, membership.AddMember{Host: h13}, root)
	require.Equal(t, []string{h10, h11, h12, h13}, labtest.Voters(res.View))
	labtest.MustRun(t, rg, maintenance.MoveLeadership{To: h13}, root)
}

// Authentication is enabled while etcdrill is running. Its connections were opened without
// logging in, and it logs in once that is required.
func TestAuthIsTurnedOnMeanwhile(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts)
	labtest.MustRun(t, rig, labtest.Create("meanwhile"))
	o := rig.Operator("at work")
	t.Cleanup(func() { require.NoError(t, o.Site.Close()) })
	o.Site.User, o.Site.Password = "root", labtest.Password
	o.Site.Dial = observe.Access{TLS: rig.TLS, User: "root", Password: labtest.Password, Way: rig.Lab.DialContext(embedded.Admin)}.Dialer()
	letIn := func() bool {
		v, err := o.Site.Observe(t.Context(), view.Scope{AllHosts: true})
		require.NoError(t, err)
		require.Len(t, v.Looks, 3)
		return !slices.ContainsFunc(v.Looks, func(l view.Look) bool { return !l.Answers() || l.Denied != "" })
	}
	require.True(t, letIn())
	labtest.On(rig).Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) { labtest.TurnAuthOn(ctx, t, c) })
	labtest.Eventually(t, "the operator is let in again", letIn)
}
