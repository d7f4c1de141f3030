package sop

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// putFile writes a file on a fake host, as an administrator would.
func (g *ground) putFile(name, file, content string) {
	m := g.w.machines[name]
	if dir := file[:strings.LastIndex(file, "/")]; m.files[dir] == nil {
		m.mkdir(dir, "root", "root", 0o755)
	}
	m.files[file] = &node{content: []byte(content), owner: "etcd", group: "etcd", mode: 0o640, since: time.Now()}
}

func (g *ground) fileOn(name, file string) string {
	return string(g.w.machines[name].file(file).Content)
}

// addSettings appends lines to etcd.conf on some hosts. ADDR stands for each one's address.
func (g *ground) addSettings(lines string, on ...string) {
	for _, h := range on {
		g.putFile(h, config.ConfPath, g.fileOn(h, config.ConfPath)+strings.ReplaceAll(lines, "ADDR", h)+"\n")
	}
}

const (
	testDropIn  = config.JoinDropInDir + "/override.conf"
	withoutFile = "[Service]\nExecStart=\nExecStart=/usr/bin/etcd"
)

func TestDangerousSettingIsFoundInEverySource(t *testing.T) {
	for source, files := range map[string]map[string]string{
		config.ConfPath:           {config.ConfPath: "force-new-cluster: yes"},
		settings.CommandLine:      {testDropIn: withoutFile + " --force-new-cluster"},
		"the unit's Environment=": {testDropIn: withoutFile + "\nEnvironment=ETCD_FORCE_NEW_CLUSTER=true"},
		"/etc/default/etcd": {testDropIn: withoutFile + "\nEnvironment=ETCD_FORCE_NEW_CLUSTER=false\nEnvironmentFile=-/etc/default/%p",
			"/etc/default/etcd": `ETCD_FORCE_NEW_CLUSTER="true"`},
		"/etc/other.yml": {testDropIn: withoutFile + " $ARGS\nEnvironmentFile=/etc/args",
			"/etc/args": `ARGS="--config-file /etc/other.yml"`, "/etc/other.yml": "force-new-cluster: true"},
		"command line": {testDropIn: "[Service]\nExecStart=\nExecStart=/bin/sh -c \"GOMAXPROCS=2 exec /usr/bin/etcd --force-new-cluster\""},
	} {
		t.Run(source, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.lead(hosts[2]) // it would be restarted last
				for file, content := range files {
					g.putFile(hosts[2], file, content)
				}
				op := g.operator()
				op.Runner.Waive = []string{"safe-settings", "settings-readable"}
				r := g.refusal(op, Restart{Since: time.Now()}, "safe-settings")
				require.Equal(g.t, hosts[2], r.Host)
				require.Contains(g.t, r.Found, source)
			})
		})
	}
}

// restartByHand is a user's own procedure, with no safeguards.
type restartByHand struct{ since time.Time }

func (restartByHand) String() string { return "restartByHand" }

func (p restartByHand) Plan(v View) (Plan, error) {
	s := Step{ID: StepRestart, Title: "restart", Host: hosts[0], Act: On{hosts[0], host.Systemctl{Verb: host.Restart, Unit: config.UnitName}}, Until: startedAfter(hosts[0], p.since)}
	return Plan{Stages: []Stage{{"restart", []Step{s}}}}.ifOpen(v), nil
}

func TestNoProcedureStartsWithADangerousSetting(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.runs("3.7.2")
		g.up()
		g.addSettings("force-new-cluster: true", hosts[0])
		for _, p := range []Procedure{
			Restart{Since: time.Now()}, ReloadConfig{Restart: true, Since: time.Now()}, Upgrade{Version: "3.7.3"}, restartByHand{time.Now()},
			RotateAuthority{Stride: "trust", Stamp: stampNow()},
		} {
			g.refusal(g.operator(), p, "safe-settings")
		}
	})
	for _, p := range []func(*ground) Procedure{
		func(g *ground) Procedure { return g.create() },
		func(g *ground) Procedure { g.up(); return AddMember{Host: hosts[3]} },
	} {
		bubble(t, 3, func(g *ground) {
			p := p(g)
			g.waive = []string{"same-settings"}
			for _, h := range []string{hosts[0], hosts[3]} {
				g.putFile(h, testDropIn, withoutFile+" --force-new-cluster")
			}
			g.refusal(g.operator(), p, "safe-settings")
		})
	}
}

func TestDangerousSettingThatAppearsDuringARun(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.lead(hosts[2])
		op, pid := g.operator(), g.w.machines[hosts[2]].proc.pid
		op.on = func(r Record) {
			if r.StepID == StepRestart && r.Host == hosts[0] && r.State == Done {
				g.addSettings("force-new-cluster: true", hosts[2])
			}
		}
		g.refused(op, Restart{Since: time.Now()}, "safe-settings")
		require.Equal(g.t, pid, g.w.machines[hosts[2]].proc.pid)
	})
}

func TestWaivableSettings(t *testing.T) {
	for safeguard, change := range map[string]func(*ground){
		"fsync": func(g *ground) { g.addSettings("unsafe-no-fsync: true", hosts[1]) },
		"settings-readable": func(g *ground) {
			g.putFile(hosts[1], testDropIn, "[Service]\nExecStart=\nExecStart=/opt/start-etcd.sh")
		},
	} {
		bubble(t, 3, func(g *ground) {
			g.up()
			change(g)
			g.refusal(g.operator(), Restart{Since: time.Now()}, safeguard)
			g.waive = []string{safeguard + ":" + hosts[1]}
			g.must(Restart{Since: time.Now()})
			g.addSettings("force-new-cluster: true", hosts[1])
			g.refusal(g.operator(), Restart{Since: time.Now()}, "safe-settings")
		})
	}
}

// With a configuration file, etcd ignores flags and variables.
func TestIgnoredDangerousSettingOnlyWarns(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.putFile(hosts[1], testDropIn, "[Service]\nEnvironment=ETCD_FORCE_NEW_CLUSTER=true")
		res := g.must(Restart{Since: time.Now()})
		require.True(g.t, slices.ContainsFunc(res.Plan.Warnings, func(w string) bool { return strings.Contains(w, "etcd ignores it") }), "%q", res.Plan.Warnings)
	})
}

// The fake host has no answer from systemd, which real hosts have.
func TestSettingsOfALoadedUnit(t *testing.T) {
	facts := host.Facts{
		Clock: time.Now(),
		Units: map[string]host.Unit{config.UnitName: {Load: "loaded", Args: []string{"/usr/bin/etcd", "$DAEMON_ARGS"}, EnvFiles: []string{"/etc/etcd.d/*.env"}}},
		Globs: map[string][]string{"/etc/etcd.d/*.env": {"/etc/etcd.d/a.env"}},
	}
	read := func(f host.File) (settings.Config, error) {
		facts.Files = map[string]host.File{"/etc/etcd.d/a.env": f}
		return (&member.Reader{Host: "h", Layout: config.Pigsty(), Facts: facts}).Resolve()
	}
	c, err := read(host.File{Exists: true, Content: []byte("DAEMON_ARGS=\"--force-new-cluster --max-wals 2\"\n")})
	require.NoError(t, err)
	require.Equal(t, settings.Values{"force-new-cluster": "true", "max-wals": "2"}, c.Values)
	_, err = read(host.File{Exists: true, Problem: "Permission denied"})
	require.True(t, isHidden(err))
	_, err = read(host.File{Exists: true, Problem: "Input/output error"})
	require.ErrorContains(t, err, "a.env cannot be read")
}

func TestEveryDangerousSettingIsGuarded(t *testing.T) {
	for _, k := range settings.Keys() {
		if k.Class != settings.Dangerous {
			continue
		}
		require.Contains(t, dangers, k.Name)
		reader := func(View) *member.Reader {
			return (&member.Reader{Layout: config.Pigsty()}).Assuming(config.UnitPath, nil).Assuming(config.ConfPath, []byte(k.Name+": true"))
		}
		require.True(t, slices.ContainsFunc(startNeeds("h", reader), func(s Safeguard) bool { return s.Holds(View{}) != nil }), k.Name)
	}
}

// The old members run when the plan is made, so their start steps look done.
func TestDangerousSettingIsFoundBeforeAClusterIsTakenDown(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.putFile(hosts[1], testDropIn, withoutFile+" --force-new-cluster")
		p := g.create()
		p.Clean = new(true)
		g.refusal(g.operator(), p, "safe-settings")
	})
}

func TestMemberIsNotRestartedWithoutItsOptionalEnvironmentFile(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.putFile(hosts[1], testDropIn, withoutFile+"\nEnvironment=ETCD_DATA_DIR=/data/etcd\nEnvironmentFile=-/etc/default/etcd")
		require.Contains(g.t, g.refusal(g.operator(), Restart{Since: time.Now()}, "unit-configuration").Found, "without the member's configuration")
		require.Contains(g.t, ReportOf(g.lookAtHosts()).Text(), "/etc/default/etcd does not exist")
	})
}
