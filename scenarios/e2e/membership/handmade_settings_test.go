package membership

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Members that are configured by variables, a drop-in and flags, on real etcd.
func TestSettingsOfAHandmadeCluster(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const (
		conf    = "/etc/default/etcd"
		dropIns = "/etc/systemd/system/etcd.service.d"
		key     = "/etc/etcd-jwt/key"
		initial = "alpha=http://10.10.10.10:2380,beta=http://10.10.10.11:2380,gamma=http://10.10.10.12:2380"
	)
	rig := labtest.Build(t, strings.Replace(handmade, "etcd_scheme: http", "etcd_scheme: http\n        etcd_extra_config: {max-wals: 7}", 1), h13)
	dir := func(path string) host.MakeDir {
		return host.MakeDir{Path: path, Owner: "etcd", Group: "etcd", Mode: 0o755}
	}
	for h, name := range map[string]string{h10: "alpha", h11: "beta", h12: "gamma"} {
		labtest.Act(t, rig, h, rootFile("/usr/lib/systemd/system/etcd.service", debianUnit), dir("/var/lib/etcd/default"), dir(dropIns), dir("/etc/etcd-jwt"), rootFile(key, "secret"),
			rootFile(conf, environment(name, h, initial)+"DAEMON_ARGS=\"--max-txn-ops=512\"\nETCD_AUTH_TOKEN=jwt,priv-key="+key+",sign-method=HS256\n"),
			rootFile(dropIns+"/metrics.conf", "[Service]\nEnvironment=ETCD_LISTEN_METRICS_URLS=http://"+h+":2381\n"),
			host.Systemctl{Verb: host.Enable, Unit: "etcd.service"}, host.Systemctl{Verb: host.Start, Unit: "etcd.service", NoBlock: true})
	}
	awaitThree(t, func() view.View {
		o := rig.Operator("look")
		defer o.Site.Close()
		plainly(rig)(o)
		v, err := o.Site.Observe(t.Context(), view.Scope{})
		require.NoError(t, err)
		return v
	})

	// systemd has not read the drop-in yet, and the restart would make it do so.
	labtest.Act(t, rig, h12, rootFile(dropIns+"/recovery.conf", "[Service]\nEnvironmentFile=/etc/recovery\n"), rootFile("/etc/recovery", "ETCD_FORCE_NEW_CLUSTER=true\n"))
	res, err := labtest.Run(t, rig, maintenance.Restart{Since: time.Now()}, plainly(rig))
	require.ErrorContains(t, err, "safe-settings on "+h12+": force-new-cluster is set in /etc/recovery")
	require.False(t, res.Changed)
	labtest.Act(t, rig, h12, host.RemoveFile{Path: dropIns + "/recovery.conf"})

	_, err = labtest.Run(t, rig, rollout.ReloadConfig{Settings: true, Restart: true, Since: time.Now()}, plainly(rig))
	require.NoError(t, err)
	_, err = labtest.Run(t, rig, membership.AddMember{Host: h13}, plainly(rig))
	require.NoError(t, err)
	metrics := "http://" + h13 + ":2381/health"
	facts, err := rig.Lab.Host(h13).Look(t.Context(), host.Question{Files: []string{conf, key}, HTTP: []string{metrics}})
	require.NoError(t, err)
	require.Contains(t, string(facts.Files[conf].Content), `DAEMON_ARGS="--max-txn-ops=512"`)
	require.Contains(t, string(facts.Files[conf].Content), `ETCD_MAX_WALS="7"`)
	require.Equal(t, "secret", string(facts.Files[key].Content))
	require.Equal(t, 200, facts.HTTP[metrics].Status)
}
