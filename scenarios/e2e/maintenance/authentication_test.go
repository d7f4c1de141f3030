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
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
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
			for _, p := range []plan.Procedure{procedure.AddMember{Host: h13}, labtest.Remove(h12), procedure.Restart{Since: now}, procedure.ReloadConfig{Restart: true, Since: now}} {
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
					snapshot := procedure.Snapshot{File: filepath.Join(t.TempDir(), "saved.db"), Since: time.Now()}
					_, err = labtest.Run(t, rg, snapshot, login)
					refusal, isRefused := errors.AsType[*plan.Refusal](err)
					require.True(t, isRefused, err)
					require.Contains(t, refusal.Hint.String(), "etcd_root_password")
				}
			}
			row("Needs action: credentials-missing", func(*rig.Operator) {})
			row("Needs action: credentials-rejected", labtest.AsUser(rg, "root", "wrong"))
			row("Needs action: credentials-rejected", labtest.AsUser(rg, "reader", labtest.Password))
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
	res := labtest.MustRun(t, rig, procedure.AddMember{Host: h13}, root)
	require.Equal(t, []string{h10, h11, h12, h13}, labtest.Voters(res.View))
	labtest.MustRun(t, rig, procedure.Restart{Since: time.Now()}, root)
	lead := labtest.Leader(t, labtest.Observe(t, rig, root))
	res = labtest.MustRun(t, rig, labtest.Remove(lead), root)
	require.NotContains(t, labtest.Voters(res.View), lead)
	labtest.RequireRetired(t, rig, lead)
	res = labtest.MustRun(t, rig, procedure.DestroyCluster{Stamp: plan.Stamp(time.Now())}, root)
	require.False(t, res.View.Exists())
}

// A snapshot contains its users. A restore requires the snapshot's root credentials and checks
// them before it changes anything. They work as soon as the restored cluster serves requests.
func TestRestoreWithUsers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig, g := labtest.WithUsers(t, "restored-users")
	root := labtest.AsUser(rig, "root", labtest.Password)
	file := filepath.Join(t.TempDir(), "s.db")
	labtest.MustRun(t, rig, procedure.Snapshot{File: file, Since: time.Now()}, root)
	for _, h := range []string{h10, h11, h12} {
		labtest.Crash(t, rig, h)
	}
	denied := func(user, password string) procedure.Restore {
		p := labtest.Restore(t, file)
		if err := snapshotfile.SnapshotAdmits(file, user, password); err != nil {
			p.Denied = err.Error()
		}
		return p
	}
	for why, p := range map[string]procedure.Restore{
		"no user is given":                   denied("", ""),
		"it has no user mallory":             denied("mallory", labtest.Password),
		"root has a different password":      denied("root", "wrong"),
		"reader does not have the root role": denied("reader", labtest.Password),
	} {
		r := labtest.RefusedBy(t, rig, p, "auth")
		require.Contains(t, r.Found, why)
		require.NotContains(t, r.Text(), labtest.Password)
	}
	p := denied("root", labtest.Password)
	require.Empty(t, p.Denied)
	res := labtest.MustRun(t, rig, p, root)
	require.Equal(t, []string{h10, h11, h12}, labtest.Voters(res.View))
	empty := labtest.MustRun(t, rig, denied("root", labtest.Password), root)
	require.True(t, empty.Plan.Empty())
	for user, may := range map[string]bool{"root": true, "reader": true, "mallory": false} {
		g.Login = [2]string{user, labtest.Password}
		c, err := g.Client(h11)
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
	rg := labtest.Build(t, labtest.ThreeHosts, h13)
	g := labtest.On(rg)
	labtest.MustRun(t, rg, labtest.Create("enable"))
	const password = "not-for-the-journal"
	root := func(o *rig.Operator) {
		labtest.AsUser(rg, "root", password)(o)
		o.Site.Password = password
	}
	g.Logins = true // etcd also writes a query for its users to the raft log
	g.Refused(t, procedure.EnableAuth{}, "root-password")
	labtest.MustRun(t, rg, procedure.EnableAuth{}, root)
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
	g.Refused(t, procedure.EnableAuth{}, "auth")
	g.Unchanged(t, procedure.EnableAuth{}, root)
	res := labtest.MustRun(t, rg, procedure.AddMember{Host: h13}, root)
	require.Equal(t, []string{h10, h11, h12, h13}, labtest.Voters(res.View))
	labtest.MustRun(t, rg, procedure.MoveLeadership{To: h13}, root)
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
