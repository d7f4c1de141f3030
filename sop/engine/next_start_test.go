package engine_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

// A member is not stopped if its start would fail outside of what a trial start runs.
func TestStartPrerequisites(t *testing.T) {
	testenv.Slow(t)
	const inDropIn = "= in " + fake.TestDropIn
	for _, c := range []struct{ unit, setting, found string }{
		{unit: "EnvironmentFile=/etc/etcd/more.env", found: "EnvironmentFile" + inDropIn + " needs /etc/etcd/more.env, which does not exist"},
		{unit: "EnvironmentFile=-/etc/etcd/more.env"},
		{unit: "EnvironmentFile=/etc/etcd/more.env\nEnvironmentFile="},
		{unit: "ExecStartPre=+/usr/local/bin/prepare -x", found: "ExecStartPre" + inDropIn + " needs /usr/local/bin/prepare"},
		{unit: "ExecStartPre=-/usr/local/bin/prepare"},
		{unit: "ExecStartPre=/usr/bin/etcd --version"},
		{unit: "WorkingDirectory=/srv/etcd", found: "needs /srv/etcd"},
		{unit: "StateDirectory=etcd\nWorkingDirectory=/var/lib/etcd"},
		{unit: "StandardOutput=append:/var/log/etcd/out", found: "needs /var/log/etcd,"},
		{unit: "ProtectSystem=strict", found: "makes /data/etcd read-only"},
		{unit: "ProtectSystem=strict\nStateDirectory=etcd\nReadWritePaths=-/data/etcd2", found: "makes /data/etcd read-only"},
		{unit: "ProtectSystem=strict\nReadWritePaths=/data/etcd -/srv/optional"},
		{unit: "ProtectSystem=strict\nReadWritePaths=/data/etcd /srv/etcd", found: "needs /srv/etcd"},
		{unit: "User=etdc", found: "User" + inDropIn + " names etdc, and the host has no such user"},
		{unit: "Group=etdc", found: "Group" + inDropIn + " names etdc, and the host has no such group"},
		{unit: "SupplementaryGroups=etcd ssl-cert", found: "names ssl-cert, and the host has no such group"},
		{unit: "SupplementaryGroups=ssl-cert\nSupplementaryGroups=\nGroup=998"},
		{setting: "log-outputs: [/var/log/etcd/etcd.log]", found: "the directory /var/log/etcd does not exist"},
		{setting: "log-outputs: [/var/log/etcd/etcd.log]", unit: "LogsDirectory=etcd"},
		{setting: "listen-metrics-urls: http://0.0.0.0:2380", found: "in listen-peer-urls needs the same port"},
		{setting: "listen-metrics-urls: http://0.0.0.0:9100", found: "and node_exporter listens on that port"},
		{setting: "listen-metrics-urls: http://0.0.0.0:2381"},
		{setting: "peer-transport-security:\n  allowed-cn: [etcd-1]", found: "would reject the member on " + fake.Hosts[2]},
		{setting: "peer-transport-security:\n  allowed-cn: [etcd-1, etcd-2, etcd-3]"},
	} {
		t.Run(c.unit+c.setting, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				time.Sleep(2 * time.Second)
				name := fake.Hosts[1]
				g.World.Machines[name].Listeners[9100] = "node_exporter"
				if c.unit != "" {
					g.PutFile(name, fake.TestDropIn, "[Service]\n"+c.unit+"\n")
					g.OnHost(name, host.Systemctl{Verb: host.DaemonReload})
				}
				if section, _, nested := strings.Cut(c.setting, "\n"); nested {
					g.PutFile(name, config.ConfPath, strings.Replace(g.FileOn(name, config.ConfPath), section, c.setting, 1))
				} else if c.setting != "" {
					g.AddSettings(c.setting, name)
				}
				inStatus, sent := g.Examine().RestartCheckOf(name).SettingsError, len(g.World.Sent)
				restart := maintenance.Restart{Since: time.Now()}
				if c.found == "" {
					require.Empty(t, inStatus)
					g.Must(restart)
					return
				}
				require.Contains(t, inStatus, c.found)
				require.Contains(t, g.Refused(g.Operator(), restart, "settings-readable").Found, c.found)
				require.Empty(t, restartsSince(g, sent))
			})
		})
	}
}

func TestRestartNeedsTheWALWhereTheNextStartReadsIt(t *testing.T) {
	for _, dir := range []string{"/data/etcd/wal", "/data/etcd/fast/log", "/data/wal"} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			time.Sleep(2 * time.Second)
			g.AddSettings("wal-dir: "+dir, fake.Hosts[1])
			require.Contains(t, g.Refusal(g.Operator(), maintenance.Restart{Since: time.Now()}, "member-data").Found, "there is no WAL in "+dir)
		})
	}
}

func TestRestartNeedsTheUnitAndTheBinary(t *testing.T) {
	for found, damage := range map[string]func(m *fake.Machine){
		"etcd.service is masked, or its file is missing": func(m *fake.Machine) { delete(m.Files, config.UnitPath) },
		"/usr/bin/etcd does not exist": func(m *fake.Machine) {
			m.Reloaded = map[string]host.Unit{config.UnitName: {Args: []string{config.BinaryPath, "--config-file", config.ConfPath}}}
			m.Version = ""
		},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			time.Sleep(2 * time.Second)
			damage(g.World.Machines[fake.Hosts[1]])
			require.Equal(t, found, g.Examine().RestartCheckOf(fake.Hosts[1]).SettingsError)
			require.Equal(t, found, g.Refused(g.Operator(), maintenance.Restart{Since: time.Now()}, "settings-readable").Found)
		})
	}
}

// The fault is in the unit, so it says nothing against the settings that the run has replaced.
func TestMissingPrerequisiteDoesNotBlockTheRollback(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[2])
		time.Sleep(2 * time.Second)
		g.PutFile(fake.Hosts[0], fake.TestDropIn, "[Service]\nEnvironmentFile=/etc/etcd/more.env\n")
		before := configurations(g)
		g.Refused(g.Operator(), appendAndRestart{"max-txn-ops: 200\n", time.Now()}, "settings-readable")
		require.Equal(t, before, configurations(g))
	})
}

func TestRepairOfARunningMembersInvalidConfiguration(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		time.Sleep(2 * time.Second)
		before := g.SettingsOn(fake.Hosts[1])
		g.AddSettings("max-txn-ops: many", fake.Hosts[1])
		g.Must(membership.RepairMember{Hosts: fake.Hosts[1:2], Since: time.Now()})
		require.Equal(t, before, g.SettingsOn(fake.Hosts[1]))
	})
}

// A restart puts an edit by hand into effect, so it is checked like one that the run makes.
func TestRestartRefusesAHarmfulEdit(t *testing.T) {
	name := fake.Hosts[1]
	for _, c := range []struct{ old, edited, found string }{
		{"quota-backend-bytes: 8589934592", "quota-backend-bytes: 8192", "would raise NOSPACE"},
		{"quota-backend-bytes: 8589934592", "quota-backend-bytes: 4294967296", ""},
		{`advertise-client-urls: "https://` + name, `advertise-client-urls: "https://127.0.0.1`, "would no longer have https://" + name},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			time.Sleep(2 * time.Second)
			require.Contains(t, g.FileOn(name, config.ConfPath), c.old)
			g.PutFile(name, config.ConfPath, strings.Replace(g.FileOn(name, config.ConfPath), c.old, c.edited, 1))
			if restart := (maintenance.Restart{Since: time.Now()}); c.found == "" {
				g.Must(restart)
			} else {
				require.Contains(t, g.Refusal(g.Operator(), restart, "settings-readable").Found, c.found)
			}
		})
	}
}

func TestStartRefusesAQuotaThatStopsAllWrites(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.StopEtcd(fake.Hosts[1])
		g.EditConf(fake.Hosts[1], "quota-backend-bytes: 8589934592", "quota-backend-bytes: 8192")
		start := maintenance.StartMember{Hosts: fake.Hosts[1:2]}
		require.Contains(t, g.Refusal(g.Operator(), start, "settings-readable").Found, "would raise NOSPACE")
	})
}

func TestRepairOfACopiedConfigurationKeepsTheName(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.StopEtcd(fake.Hosts[1])
		g.PutFile(fake.Hosts[1], config.ConfPath, g.FileOn(fake.Hosts[0], config.ConfPath))
		g.Must(membership.RepairMember{Hosts: fake.Hosts[1:2], Since: time.Now()})
		require.Equal(t, "etcd-2", g.Conf(fake.Hosts[1]).Name)
	})
}

func TestStopWarnsOfSettingsThatTheNextStartCannotUse(t *testing.T) {
	for _, value := range []string{"8GB", "8192"} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			time.Sleep(2 * time.Second)
			name := fake.Hosts[1]
			g.PutFile(name, config.ConfPath, strings.Replace(g.FileOn(name, config.ConfPath), "8589934592", value, 1))
			warnings := g.Must(maintenance.StopMember{Hosts: []string{name}}).Plan.WarningTexts()
			require.Regexp(t, "correct this before the member on "+name+" starts again: .*quota-backend-bytes", strings.Join(warnings, "\n"))
		})
	}
}

// A mistyped path makes a file that is in use look wrong. Replacing it would take the member down.
func TestRepairKeepsTLSFilesThatAnotherSettingUses(t *testing.T) {
	for _, c := range []struct {
		right, wrong, found string
		count               int
	}{
		{config.CAPath, config.ServerKeyPath, "is the CA in", 2},
		{config.ServerCertPath, "/etc/etcd/other.crt", "and also with /etc/etcd/other.crt", 1},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			time.Sleep(2 * time.Second)
			name := fake.Hosts[1]
			key, conf := g.FileOn(name, config.ServerKeyPath), g.FileOn(name, config.ConfPath)
			g.PutFile(name, "/etc/etcd/other.crt", g.FileOn(fake.Hosts[0], config.ServerCertPath))
			g.PutFile(name, config.ConfPath, strings.Replace(conf, c.right, c.wrong, c.count))
			op, repair := g.Operator(), membership.RepairMember{Hosts: []string{name}, Since: time.Now()}
			require.NoError(t, os.Remove(pki.DirAt(op.Site.PKI).CertPath("etcd-2"))) // as if another tool had issued it
			require.Contains(t, g.Refusal(op, repair, "tls-paths").Found, c.found)
			require.Equal(t, key, g.FileOn(name, config.ServerKeyPath))
		})
	}
}
