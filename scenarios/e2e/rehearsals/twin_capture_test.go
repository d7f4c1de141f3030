package rehearsals

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/view"
)

const storedCapture = "../../../sop/capture/testdata/version-1.yml"

func builtTwin(t *testing.T, c *capture.Capture) (*rig.CapturedTwin, *rig.Rig) {
	twin, err := rig.NewCapturedTwin(c)
	require.NoError(t, err)
	spec := labtest.PlaySpec(t)
	rig, err := rig.Build(t.Context(), twin.RigSpec(rig.Spec{Root: spec.Root, Executable: spec.Executable, Crowded: true}))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, rig.Backend.Leave(context.WithoutCancel(t.Context()))) })
	require.NoError(t, twin.BuildOn(t.Context(), rig))
	return twin, rig
}

func captureOf(t *testing.T, twin *rig.CapturedTwin, rig *rig.Rig) *capture.Capture {
	o := twin.Operator(rig, true)
	defer o.Site.Close()
	c, err := describe.Capture(t.Context(), o.Site.Observer())
	require.NoError(t, err)
	return c
}

// A capture of a twin shows the state that the twin was built in.
func TestTwinHasTheCapturedState(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	for name, edit := range map[string]func(c *capture.Capture, third *capture.Host){
		"learner, alarm and authentication": func(c *capture.Capture, third *capture.Host) {
			third.Member.Learner, c.Hosts[0].Member.Alarms, c.Auth, c.Admin.Login = true, []string{"NOSPACE"}, true, true
		},
		"unstarted voter": func(_ *capture.Capture, third *capture.Host) {
			third.Member.Unstarted, third.Service, third.Data = true, capture.Stopped, ""
		},
		"partition and stale client": func(c *capture.Capture, third *capture.Host) {
			third.CutOff, third.Clients[0].Endpoints = []string{c.Hosts[0].Name, c.Hosts[1].Name}, []string{c.Hosts[0].Name}
		},
		"damaged WAL": func(_ *capture.Capture, third *capture.Host) {
			third.Service, third.Data = capture.Failing, capture.DamagedWAL
		},
		"corrupt": func(_ *capture.Capture, third *capture.Host) {
			third.Data, third.Member.Alarms = capture.Corrupt, []string{"CORRUPT"}
		},
		"foreign": func(_ *capture.Capture, third *capture.Host) { third.Data = capture.Foreign },
		"former member": func(_ *capture.Capture, h *capture.Host) {
			h.Member, h.Service, h.Data = nil, capture.Stopped, capture.Removed
		},
		"expired": func(c *capture.Capture, third *capture.Host) { third.CertificateExpires = c.Taken.Add(-time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			want, err := capture.Read(storedCapture)
			require.NoError(t, err)
			want.Leader = want.Hosts[1].Name
			for i := range want.Hosts {
				want.Hosts[i].Version = "" // the built-in one
			}
			edit(want, &want.Hosts[2])
			twin, rig := builtTwin(t, want)
			got := captureOf(t, twin, rig)
			require.Equal(t, []any{want.Leader, want.Auth}, []any{got.Leader, got.Auth})
			state := func(c *capture.Capture, h capture.Host) []any {
				var m *capture.Member
				if h.Member != nil {
					m = &capture.Member{Learner: h.Member.Learner, Unstarted: h.Member.Unstarted, Alarms: h.Member.Alarms}
				}
				return []any{m, h.Reach, h.Service, h.Data, h.CertificateExpires.Before(c.Taken), h.Clients, h.Installation.Settings}
			}
			for _, h := range want.Hosts[:3] {
				require.Equal(t, state(want, h), state(got, *got.Host(h.Name)), h.Name)
			}
			require.Equal(t, want.Hosts[2].CutOff, got.Hosts[2].CutOff)
		})
	}
}

func TestTwinAsksForACertificateOnlyIfProductionDoes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	c, err := capture.Read(storedCapture)
	require.NoError(t, err)
	c.Hosts[0].Installation.NoClientCA = true
	c.Hosts[1].Installation.NoPeerCA = true
	twin, rig := builtTwin(t, c)

	again := captureOf(t, twin, rig)
	for _, h := range c.Hosts[:3] {
		conf, _, err := rig.Backend.Read(t.Context(), h.Address, config.ConfPath)
		require.NoError(t, err)
		m, err := config.ParseMember(conf)
		require.NoError(t, err)
		require.Equal(t, h.Installation.NoClientCA, m.CAFile == "", h.Name)
		require.Equal(t, h.Installation.NoClientCA, again.Host(h.Name).Installation.NoClientCA, h.Name)
		require.Equal(t, h.Installation.NoPeerCA, again.Host(h.Name).Installation.NoPeerCA, h.Name)
	}
}

func TestTwinKeepsTheDependenciesOfUnits(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	c, err := capture.Read(storedCapture)
	require.NoError(t, err)
	c.Hosts[1].Dependents = []capture.Dependent{
		{Unit: "db.target", Directive: "PartOf", Runs: true},
		{Unit: "ha@main.service", Directive: "Requires", Through: "db.target", Role: "postgres", Runs: true, Enabled: true},
	}
	twin, rig := builtTwin(t, c)

	o := twin.Operator(rig, true)
	defer o.Site.Close()
	_, err = o.Runner.Do(t.Context(), maintenance.Restart{Since: time.Now()})
	require.ErrorContains(t, err, "dependent-units")

	text, err := captureOf(t, twin, rig).Marshal()
	require.NoError(t, err)
	again, err := capture.Parse("twin.yml", text)
	require.NoError(t, err)
	const target = "stub@db.target.service"
	require.Equal(t, []capture.Dependent{
		{Unit: target, Directive: "PartOf"},
		{Unit: "postgres@ha-main.service", Directive: "Requires", Through: target, Role: "postgres", Runs: true, Enabled: true},
	}, again.Hosts[1].Dependents)
	require.Empty(t, again.Hosts[0].Dependents)

	_, err = capture.Parse("twin.yml", []byte(strings.Replace(string(text), "through: ", "through: no-", 1)))
	require.ErrorContains(t, err, "is not in this host's dependents")
}

// A large twin has the cached hashes that production needs for replaceMember.
func TestLargeTwinHasCachedHashes(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedNamespaces(t)
	t.Parallel()
	c, err := capture.Read(storedCapture)
	require.NoError(t, err)
	c.Revision, c.Keys = 200, 150
	for i := range c.Hosts {
		if c.Hosts[i].Version = ""; c.Hosts[i].Member != nil {
			c.Hosts[i].Member.Size, c.Hosts[i].Member.Used = 150<<20, 140<<20
		}
	}
	twin, rig := builtTwin(t, c)
	o := twin.Operator(rig, true)
	defer o.Site.Close()
	v, err := o.Site.Observe(t.Context(), view.Scope{Hash: true})
	require.NoError(t, err)
	require.Len(t, v.Looks, 3)
	for _, l := range v.Looks {
		require.Greater(t, l.DBUsed, int64(128<<20))
		require.True(t, l.Hashed, l.Unhashed)
	}
}

func TestCaptureHasNoSecrets(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedNamespaces(t)
	t.Parallel()
	const secret = "hunter2"
	ctx := t.Context()
	stored, err := capture.Read(storedCapture)
	require.NoError(t, err)
	twin, rig := builtTwin(t, stored)
	first := stored.Hosts[0].Address
	etcd, err := rig.Client(ctx, first)
	require.NoError(t, err)
	defer etcd.Close()
	lease, err := etcd.Grant(ctx, 600)
	require.NoError(t, err)
	_, err = etcd.Put(ctx, "/"+secret+"/leader", secret, clientv3.WithLease(lease.ID))
	require.NoError(t, err)
	for file, text := range map[string]string{
		config.ConfPath:    "# SECRET\ndiscovery-token: SECRET\nauth-token: jwt,priv-key=/SECRET\nSECRET: 1\nlisten-metrics-urls: http://a:SECRET@127.0.0.1:2381\n",
		config.UnitPath:    "[Service]\nEnvironment=TOKEN=SECRET ETCD_SECRET=SECRET\n",
		config.EnvPath:     "export ETCDCTL_USER=root:SECRET\n",
		config.PassPath:    "SECRET",
		"/etc/patroni.yml": "scope: pg\nname: a\netcd3:\n  hosts: " + first + ":2379\n  username: SECRET\n  password: SECRET\n",
	} {
		content, _, _ := rig.Backend.Read(ctx, first, file) // it may be new
		require.NoError(t, rig.Backend.Host(first).Do(ctx, host.WriteFile{Path: file, Content: append(content, strings.ReplaceAll(text, "SECRET", secret)...), Mode: 0o644}))
	}
	vars := "etcd_root_password: SECRET\npg_etcd_password: SECRET\nansible_become_password: SECRET\nother: SECRET\netcd_extra_config: {auth-token: SECRET}\n"
	dir := filepath.Join(filepath.Dir(rig.Inventory()), "group_vars")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "all.yml"), []byte(strings.ReplaceAll(vars, "SECRET", secret)), 0o600))

	before, err := rig.Fingerprint(ctx)
	require.NoError(t, err)
	text, err := captureOf(t, twin, rig).Marshal()
	require.NoError(t, err)
	for _, read := range []string{"/etc/patroni.yml", "the setting auth-token", "etcd_root_password", "pg_etcd_password: lab-only-password"} {
		require.Contains(t, string(text), read)
	}
	require.NotContains(t, string(text), secret)
	require.NotContains(t, string(text), "-----BEGIN")
	after, err := rig.Fingerprint(ctx)
	require.NoError(t, err)
	for _, prints := range []map[string]string{before, after} { // etcd commits the test's write in its own time
		maps.DeleteFunc(prints, func(file, _ string) bool { return strings.Contains(file, "/member/") })
	}
	require.Equal(t, before, after)
}
