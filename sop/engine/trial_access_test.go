package engine_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/rules"
)

// A directive excuses only a file to which it may give access, and the plan then names it.
func TestDirectivesAndAnUnreadableKey(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct{ unit, excuse string }{
		{unit: "PermissionsStartOnly=true"},
		{unit: "ExecStartPre=-/bin/chown etcd /etc/etcd/server.key"},
		{unit: "ExecStartPre=-+/bin/sleep 1"},
		{unit: "PermissionsStartOnly=true\nExecStartPre=-/bin/chown -R etcd /data/etcd"},
		{unit: "LoadCredential=token:/etc/token"},
		{unit: "BindReadOnlyPaths=/etc/etcd:/srv/copy"},
		{"PermissionsStartOnly=true\nExecStartPre=-/bin/chown -R etcd /etc/etcd", "ExecStartPre"},
		{"ExecStartPre=-+/usr/local/bin/prepare", "ExecStartPre"},
		{"BindReadOnlyPaths=/srv/tls:/etc/etcd", "BindReadOnlyPaths"},
		{"AmbientCapabilities=CAP_DAC_OVERRIDE", "AmbientCapabilities"},
	} {
		t.Run(c.unit, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				time.Sleep(2 * time.Second)
				name, restart := fake.Hosts[1], maintenance.Restart{Since: time.Now()}
				g.PutFile(name, fake.TestDropIn, "[Service]\n"+c.unit+"\n")
				g.OnHost(name, host.Systemctl{Verb: host.DaemonReload})
				require.Empty(t, g.Examine().RestartCheckOf(name).Unchecked, "the user can open every file")

				key := g.World.Machines[name].Files[config.ServerKeyPath]
				key.Owner, key.Group = "root", "root"
				const denial = "the user etcd cannot read " + config.ServerKeyPath
				if c.excuse == "" {
					require.Contains(t, g.Refused(g.Operator(), restart, "settings-readable").Found, denial)
					return
				}
				pl, err := rules.InitialPlan(restart, g.Examine())
				require.NoError(t, err)
				require.Len(t, pl.WarningTexts(), 1)
				require.Contains(t, pl.WarningTexts()[0], denial+"; "+c.excuse+"= in "+fake.TestDropIn+" may change that")
			})
		})
	}
}
