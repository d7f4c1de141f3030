package membership

import (
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// debianUnit is the unit file of Debian's etcd-server package, without its comments.
const debianUnit = `[Unit]
Description=etcd - highly-available key value store
After=network.target
Wants=network-online.target

[Service]
Environment=DAEMON_ARGS=
Environment=ETCD_NAME=%H
Environment=ETCD_DATA_DIR=/var/lib/etcd/default
EnvironmentFile=-/etc/default/%p
Type=notify
User=etcd
ExecStart=/usr/bin/etcd $DAEMON_ARGS
Restart=on-abnormal
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
`

// handmade is the inventory of a cluster that was set up by hand with debianUnit.
const handmade = `all:
  children:
    etcd:
      hosts:
        10.10.10.10: { etcd_seq: 1 }
        10.10.10.11: { etcd_seq: 2 }
        10.10.10.12: { etcd_seq: 3 }
      vars:
        etcd_cluster: prod
        etcd_conf: /etc/default/etcd
        etcd_data: /var/lib/etcd/default
        etcd_scheme: http
`

// handmadeAlone returns the handmade inventory with only its first host.
func handmadeAlone() string {
	return strings.NewReplacer("        10.10.10.11: { etcd_seq: 2 }\n", "", "        10.10.10.12: { etcd_seq: 3 }\n", "").Replace(handmade)
}

// rootFile returns an action that writes a world-readable file owned by root.
func rootFile(path, content string) host.Act {
	return host.WriteFile{Path: path, Content: []byte(content), Owner: "root", Group: "root", Mode: 0o644}
}

// environment returns an environment file as an administrator would write it.
func environment(name, address, initial string) string {
	return fmt.Sprintf(`## etcd(1) daemon options, for %[1]s
ETCD_NAME="%[1]s"
# ETCD_DATA_DIR="/var/lib/etcd/default"
ETCD_LISTEN_PEER_URLS="http://%[2]s:2380"
ETCD_LISTEN_CLIENT_URLS="http://%[2]s:2379,http://127.0.0.1:2379"
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://%[2]s:2380"
ETCD_ADVERTISE_CLIENT_URLS="http://%[2]s:2379"
ETCD_INITIAL_CLUSTER="%[3]s"
ETCD_INITIAL_CLUSTER_STATE="new"
ETCD_QUOTA_BACKEND_BYTES=4294967296
`, name, address, initial)
}

// plainly returns an option that dials members without TLS.
func plainly(rg *rig.Rig) labtest.Option {
	dial := rg.Lab.DialContext(embedded.Admin)
	return func(o *rig.Operator) {
		o.Site.Dial = func(_ context.Context, endpoint string) (observe.Etcd, error) {
			return observe.DialMember(clientv3.Config{DialTimeout: 2 * time.Second}, endpoint, dial)
		}
	}
}

// A cluster that was set up by hand can be observed, and members can be added and removed. It
// uses Debian's unit, an environment file, its own paths and names, and no TLS.
func TestHandmadeCluster(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, handmade, h13)
	names := map[string]string{h10: "alpha", h11: "beta", h12: "gamma"}
	initial := "alpha=http://10.10.10.10:2380,beta=http://10.10.10.11:2380,gamma=http://10.10.10.12:2380"
	for h, name := range names {
		labtest.Act(t, rig, h, rootFile("/usr/lib/systemd/system/etcd.service", debianUnit), rootFile("/etc/default/etcd", environment(name, h, initial)),
			host.MakeDir{Path: "/var/lib/etcd/default", Owner: "etcd", Group: "etcd", Mode: 0o700},
			host.Systemctl{Verb: host.Enable, Unit: "etcd.service"}, host.Systemctl{Verb: host.Start, Unit: "etcd.service", NoBlock: true})
	}
	look := func() view.View {
		t.Helper()
		o := rig.Operator("look")
		defer o.Site.Close()
		plainly(rig)(o)
		v, err := o.Site.Observe(t.Context(), view.Scope{AllHosts: true})
		require.NoError(t, err)
		return v
	}
	awaitThree(t, look)

	rep := report.ReportOf(look())
	require.Len(t, rep.Members, 3)
	for _, m := range rep.Members {
		require.Equal(t, names[m.Host], m.Name)
		require.Equal(t, "active, enabled", m.Unit)
	}
	require.Empty(t, rep.Findings)

	res, err := labtest.Run(t, rig, membership.AddMember{Host: h13}, plainly(rig))
	require.NoError(t, err)
	require.Len(t, res.View.Voters(), 4)
	m, ok := res.View.At(h13)
	require.True(t, ok)
	require.Equal(t, "prod-4", m.Name)
	files := func(h string, paths ...string) map[string]host.File {
		t.Helper()
		f, err := rig.Lab.Host(h).Look(t.Context(), host.Question{Files: paths})
		require.NoError(t, err)
		return f.Files
	}
	at := files(h13, "/etc/default/etcd", "/etc/systemd/system/etcd.service", "/etc/etcd/etcd.conf", "/etc/profile.d/etcdctl.sh")
	require.Equal(t, debianUnit, string(at["/etc/systemd/system/etcd.service"].Content), "a host without the package gets the members' unit")
	require.False(t, at["/etc/etcd/etcd.conf"].Exists)
	env := string(at["/etc/default/etcd"].Content)
	for _, line := range []string{
		`ETCD_NAME="prod-4"`, `ETCD_INITIAL_CLUSTER_STATE="existing"`, `ETCD_QUOTA_BACKEND_BYTES=4294967296`, `# ETCD_DATA_DIR="/var/lib/etcd/default"`,
		`ETCD_INITIAL_CLUSTER="` + initial + `,prod-4=http://10.10.10.13:2380"`,
	} {
		require.Contains(t, env, line+"\n")
	}
	require.NotContains(t, env, "CERT")
	require.Contains(t, string(at["/etc/profile.d/etcdctl.sh"].Content), `ETCDCTL_ENDPOINTS="http://10.10.10.10:2379,`)
	require.NotContains(t, string(at["/etc/profile.d/etcdctl.sh"].Content), "CACERT")
	// On the existing members, only the member list and the cluster state have changed.
	want := strings.Replace(environment("beta", h11, initial+",prod-4=http://10.10.10.13:2380"), `STATE="new"`, `STATE="existing"`, 1)
	require.Equal(t, want, string(files(h11, "/etc/default/etcd")["/etc/default/etcd"].Content))
	require.Empty(t, report.ReportOf(look()).Findings[1:], "but for the even number of voters")

	// Remove one member that Debian's package set up, and the one that etcdrill set up.
	for _, name := range []string{h10, h13} {
		res, err := labtest.Run(t, rig, labtest.Remove(name), plainly(rig))
		require.NoError(t, err)
		require.NotContains(t, labtest.Voters(res.View), name)
		u := labtest.UnitOf(t, rig, name)
		require.NotContains(t, []string{"enabled", "masked"}, u.Enabled)
		require.False(t, u.Runs())
		require.True(t, files(name, "/etc/default/etcd.etcdrill-removed")["/etc/default/etcd.etcdrill-removed"].Exists)
		require.Error(t, rig.Lab.Host(name).Do(t.Context(), host.Systemctl{Verb: host.Start, Unit: "etcd.service"}), "it must not start with etcd's defaults")
		if name == h13 {
			require.Equal(t, debianUnit, string(files(name, "/etc/systemd/system/etcd.service.etcdrill-removed")["/etc/systemd/system/etcd.service.etcdrill-removed"].Content))
		}
		f, err := rig.Lab.Host(name).Look(t.Context(), host.Question{Dirs: []string{"/var/lib/etcd/default"}})
		require.NoError(t, err)
		require.Len(t, f.Dirs["/var/lib/etcd/default"].Aside, 1)
		if name == h10 {
			_, err = labtest.Run(t, rig, membership.AddMember{Host: h10}, plainly(rig))
			require.NoError(t, err, "it comes back under the package's unit")
			require.Contains(t, labtest.UnitOf(t, rig, h10).Path, "/lib/systemd/system/etcd.service")
		}
	}
	require.Equal(t, []string{h10, h11, h12}, labtest.Voters(look()))
	for _, f := range report.ReportOf(look()).Findings {
		require.Contains(t, f, "set aside on ")
	}
}

// A flag in the unit must not make a new member start a cluster of its own.
func TestHandmadeUnitThatIsOneMembers(t *testing.T) {
	t.Parallel()
	rig := labtest.Build(t, handmadeAlone(), h13)
	unit := strings.Replace(debianUnit, "$DAEMON_ARGS\n", "--initial-cluster-state new\n", 1)
	env := strings.Replace(environment("alpha", h10, "alpha=http://10.10.10.10:2380"), "ETCD_INITIAL_CLUSTER_STATE", "#", 1)
	labtest.Act(t, rig, h10, rootFile("/etc/systemd/system/etcd.service", unit), rootFile("/etc/default/etcd", env),
		host.MakeDir{Path: "/var/lib/etcd/default", Owner: "etcd", Group: "etcd", Mode: 0o700},
		host.Systemctl{Verb: host.Start, Unit: "etcd.service"})
	_, err := labtest.Run(t, rig, membership.AddMember{Host: h13}, plainly(rig))
	var r *plan.Refusal
	require.ErrorAs(t, err, &r)
	require.Equal(t, "plain-unit", r.Safeguard)
	require.Contains(t, r.Found, "initial-cluster-state would be new instead of existing")
	require.False(t, r.Changed)
}

// Debian's unit passes DAEMON_ARGS to etcd. An upgrade also tests these options, except for
// the data directory: etcd exits at once if that is set by both a flag and an environment
// variable.
func TestHandmadeOptions(t *testing.T) {
	t.Parallel()
	spec := labtest.WithEtcds(t, "3.5.37", "3.6.18")
	spec.Inventory = []byte(handmadeAlone())
	rig := labtest.BuildSpec(t, spec)
	given := func(options string) host.Act {
		return rootFile("/etc/default/etcd", environment("alpha", h10, "alpha=http://10.10.10.10:2380")+"DAEMON_ARGS=\"--data-dir /var/lib/etcd/default "+options+"\"\n")
	}
	unit := strings.Replace(debianUnit, "Environment=ETCD_DATA_DIR=/var/lib/etcd/default\n", "", 1)
	labtest.Act(t, rig, h10, rootFile("/usr/lib/systemd/system/etcd.service", unit), given("--enable-v2=false"),
		host.MakeDir{Path: "/var/lib/etcd/default", Owner: "etcd", Group: "etcd", Mode: 0o700},
		host.Systemctl{Verb: host.Enable, Unit: "etcd.service"}, host.Systemctl{Verb: host.Start, Unit: "etcd.service"})

	_, err := labtest.Run(t, rig, labtest.Upgrade("3.6.18"), plainly(rig))
	var r *plan.Refusal
	require.ErrorAs(t, err, &r)
	require.Equal(t, "options-known", r.Safeguard)
	require.Contains(t, r.Found, "enable-v2")
	require.False(t, r.Changed)

	labtest.Act(t, rig, h10, given("--max-txn-ops=256"))
	res, err := labtest.Run(t, rig, labtest.Upgrade("3.6.18"), plainly(rig))
	require.NoError(t, err)
	require.Equal(t, "3.6.18", res.View.Looks[0].Version)
}

// handmadeYAML is the inventory of a cluster with TLS and a custom unit, configuration file
// and paths.
const handmadeYAML = `all:
  children:
    etcd:
      hosts:
        10.10.10.10: { etcd_seq: 1 }
        10.10.10.11: { etcd_seq: 2 }
        10.10.10.12: { etcd_seq: 3 }
      vars:
        etcd_cluster: prod
        etcd_systemd_unit: etcd-prod.service
        etcd_conf: /etc/etcd-prod.yml
        etcd_data: /srv/etcd
        etcd_ca_file: /etc/ssl/etcd/ca.crt
        etcd_cert_file: /etc/ssl/etcd/server.crt
        etcd_key_file: /etc/ssl/etcd/server.key
`

const handmadeUnit = `[Service]
Type=notify
User=etcd
ExecStart=/usr/bin/etcd --config-file /etc/etcd-prod.yml
Restart=on-failure

[Install]
WantedBy=multi-user.target
`

func handmadeConf(name, address, initial string) string {
	return fmt.Sprintf(`# of %[1]s, by hand
name: %[1]s
data-dir: /srv/etcd
quota-backend-bytes: 4294967296
listen-peer-urls: https://%[2]s:2380
listen-client-urls: https://%[2]s:2379,https://127.0.0.1:2379
initial-advertise-peer-urls: https://%[2]s:2380
advertise-client-urls: https://%[2]s:2379
initial-cluster: %[3]s
initial-cluster-state: new
client-transport-security:
  client-cert-auth: true
  trusted-ca-file: /etc/ssl/etcd/ca.crt
  cert-file: /etc/ssl/etcd/server.crt
  key-file: /etc/ssl/etcd/server.key
peer-transport-security:
  client-cert-auth: true
  trusted-ca-file: /etc/ssl/etcd/ca.crt
  cert-file: /etc/ssl/etcd/server.crt
  key-file: /etc/ssl/etcd/server.key
`, name, address, initial)
}

// Like TestHandmadeCluster, with a YAML configuration file and TLS.
func TestHandmadeYAMLWithTLS(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, handmadeYAML, h13)
	keys := pki.DirAt(rig.Operator("keys").Site.PKI)
	ca, err := pki.NewCA(rand.Reader, time.Now())
	require.NoError(t, err)
	require.NoError(t, keys.Save(ca))
	names := map[string]string{h10: "alpha", h11: "beta", h12: "gamma"}
	initial := "alpha=https://10.10.10.10:2380,beta=https://10.10.10.11:2380,gamma=https://10.10.10.12:2380"
	for h, name := range names {
		p, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: name, Host: h, Validity: 365 * 24 * time.Hour})
		require.NoError(t, err)
		put := func(path string, content []byte, mode fs.FileMode) host.Act {
			return host.WriteFile{Path: path, Content: content, Owner: "etcd", Group: "etcd", Mode: mode}
		}
		labtest.Act(t, rig, h, host.MakeDir{Path: "/etc/ssl/etcd", Owner: "root", Group: "root", Mode: 0o755}, host.MakeDir{Path: "/srv/etcd", Owner: "etcd", Group: "etcd", Mode: 0o700},
			put("/etc/ssl/etcd/ca.crt", ca.CertPEM, 0o644), put("/etc/ssl/etcd/server.crt", p.CertPEM, 0o644), put("/etc/ssl/etcd/server.key", p.KeyPEM, 0o600),
			put("/etc/etcd-prod.yml", []byte(handmadeConf(name, h, initial)), 0o640), put("/etc/systemd/system/etcd-prod.service", []byte(handmadeUnit), 0o644),
			host.Systemctl{Verb: host.DaemonReload}, host.Systemctl{Verb: host.Enable, Unit: "etcd-prod.service"}, host.Systemctl{Verb: host.Start, Unit: "etcd-prod.service", NoBlock: true})
	}
	look := func() view.View {
		t.Helper()
		o := rig.Operator("look")
		defer o.Site.Close()
		v, err := o.Site.Observe(t.Context(), view.Scope{AllHosts: true})
		require.NoError(t, err)
		return v
	}
	awaitThree(t, look)
	for _, m := range report.ReportOf(look()).Members {
		require.Equal(t, names[m.Host], m.Name)
		require.Equal(t, "active, enabled", m.Unit)
	}

	_, err = labtest.Run(t, rig, membership.AddMember{Host: h13})
	require.NoError(t, err)
	files := func(h string, paths ...string) map[string]host.File {
		t.Helper()
		f, err := rig.Lab.Host(h).Look(t.Context(), host.Question{Files: paths})
		require.NoError(t, err)
		return f.Files
	}
	at := files(h13, "/etc/etcd-prod.yml", "/etc/systemd/system/etcd-prod.service", "/etc/ssl/etcd/ca.crt", "/etc/etcd/etcd.conf", "/etc/etcd/ca.crt")
	conf, err := config.ParseConf(config.YAML, at["/etc/etcd-prod.yml"].Content)
	require.NoError(t, err)
	require.Equal(t, "prod-4", conf.Name)
	require.Equal(t, "existing", conf.State)
	require.EqualValues(t, 4<<30, conf.QuotaBytes)
	require.Equal(t, "/srv/etcd", conf.DataDir)
	require.Equal(t, []string{"/etc/ssl/etcd/ca.crt", "/etc/ssl/etcd/server.crt", "/etc/ssl/etcd/server.key"}, []string{conf.CAFile, conf.CertFile, conf.KeyFile})
	require.Contains(t, string(at["/etc/systemd/system/etcd-prod.service"].Content), "--config-file /etc/etcd-prod.yml")
	require.Equal(t, ca.CertPEM, at["/etc/ssl/etcd/ca.crt"].Content)
	require.False(t, at["/etc/etcd/etcd.conf"].Exists)
	require.False(t, at["/etc/etcd/ca.crt"].Exists)
	now := string(files(h11, "/etc/etcd-prod.yml")["/etc/etcd-prod.yml"].Content)
	was, err := config.ParseConf(config.YAML, []byte(now))
	require.NoError(t, err)
	require.Len(t, was.Initial, 4)
	for line := range strings.Lines(handmadeConf("beta", h11, initial)) {
		if !strings.HasPrefix(line, "initial-cluster") {
			require.Contains(t, now, line, "only the members and the state are edited")
		}
	}

	_, err = labtest.Run(t, rig, labtest.Remove(h10))
	require.NoError(t, err)
	require.Equal(t, []string{h11, h12, h13}, labtest.Voters(look()))
	f, err := rig.Lab.Host(h10).Look(t.Context(), host.Question{Units: []string{"etcd-prod.service"}, Dirs: []string{"/srv/etcd"}})
	require.NoError(t, err)
	require.NotContains(t, []string{"enabled", "masked"}, f.Units["etcd-prod.service"].Enabled)
	require.Len(t, f.Dirs["/srv/etcd"].Aside, 1)
}

// awaitThree waits until three voters are alive and one of them is the leader.
func awaitThree(t *testing.T, look func() view.View) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		v := look()
		assert.Len(c, v.LivingVoters(), 3)
		_, led := v.Leader()
		assert.True(c, led)
	}, 2*time.Minute, 200*time.Millisecond)
}
