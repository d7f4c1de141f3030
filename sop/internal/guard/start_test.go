package guard_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestDangerousSettingIsFoundInEverySource(t *testing.T) {
	for source, files := range map[string]map[string]string{
		config.ConfPath:           {config.ConfPath: "force-new-cluster: yes"},
		settings.CommandLine:      {fake.TestDropIn: fake.WithoutFile + " --force-new-cluster"},
		"the unit's Environment=": {fake.TestDropIn: fake.WithoutFile + "\nEnvironment=ETCD_FORCE_NEW_CLUSTER=true"},
		"/etc/default/etcd": {fake.TestDropIn: fake.WithoutFile + "\nEnvironment=ETCD_FORCE_NEW_CLUSTER=false\nEnvironmentFile=-/etc/default/%p",
			"/etc/default/etcd": `ETCD_FORCE_NEW_CLUSTER="true"`},
		"/etc/other.yml": {fake.TestDropIn: fake.WithoutFile + " $ARGS\nEnvironmentFile=/etc/args",
			"/etc/args": `ARGS="--config-file /etc/other.yml"`, "/etc/other.yml": "force-new-cluster: true"},
		"command line": {fake.TestDropIn: "[Service]\nExecStart=\nExecStart=/bin/sh -c \"GOMAXPROCS=2 exec /usr/bin/etcd --force-new-cluster\""},
	} {
		t.Run(source, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Lead(fake.Hosts[2]) // it would be restarted last
				for file, content := range files {
					g.PutFile(fake.Hosts[2], file, content)
				}
				op := g.Operator()
				op.Runner.Waive = []string{"safe-settings", "settings-readable"}
				r := g.Refusal(op, maintenance.Restart{Since: time.Now()}, "safe-settings")
				require.Equal(g.T, fake.Hosts[2], r.Host)
				require.Contains(g.T, r.Found, source)
			})
		})
	}
}

// restartByHand is a user's own procedure, with no safeguards.
type restartByHand struct{ since time.Time }

func (restartByHand) String() string { return "restartByHand" }

func (p restartByHand) Plan(v view.View) (plan.Plan, error) {
	s := plan.Step{ID: plan.StepRestart, Title: "restart", Host: fake.Hosts[0], Act: plan.On{Host: fake.Hosts[0], Act: host.Systemctl{Verb: host.Restart, Unit: config.UnitName}}, Until: guard.UnitStartedAfter(fake.Hosts[0], p.since)}
	return step.UnlessDone(plan.Plan{Stages: []plan.Stage{{Title: "restart", Steps: []plan.Step{s}}}}, v), nil
}

func TestNoProcedureStartsWithADangerousSetting(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.7.2")
		g.UpWith()
		g.AddSettings("force-new-cluster: true", fake.Hosts[0])
		for _, p := range []plan.Procedure{
			maintenance.Restart{Since: time.Now()}, rollout.ReloadConfig{Restart: true, Since: time.Now()}, maintenance.Upgrade{Version: "3.7.3"}, restartByHand{time.Now()},
			rotation.RotateAuthority{Phase: "trust", Stamp: fake.StampNow()},
		} {
			g.Refusal(g.Operator(), p, "safe-settings")
		}
	})
	for _, p := range []func(*fake.Rig) plan.Procedure{
		func(g *fake.Rig) plan.Procedure { return g.Create() },
		func(g *fake.Rig) plan.Procedure { g.UpWith(); return membership.AddMember{Host: fake.Hosts[3]} },
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			p := p(g)
			g.Waive = []string{"same-settings"}
			for _, h := range []string{fake.Hosts[0], fake.Hosts[3]} {
				g.PutFile(h, fake.TestDropIn, fake.WithoutFile+" --force-new-cluster")
			}
			g.Refusal(g.Operator(), p, "safe-settings")
		})
	}
}

func TestDangerousSettingThatAppearsDuringARun(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[2])
		op, pid := g.Operator(), g.World.Machines[fake.Hosts[2]].Proc.Pid
		op.On = func(r journal.Record) {
			if r.StepID == plan.StepRestart && r.Host == fake.Hosts[0] && r.State == journal.Done {
				g.AddSettings("force-new-cluster: true", fake.Hosts[2])
			}
		}
		g.Refused(op, maintenance.Restart{Since: time.Now()}, "safe-settings")
		require.Equal(g.T, pid, g.World.Machines[fake.Hosts[2]].Proc.Pid)
	})
}

func TestWaivableSettings(t *testing.T) {
	testenv.Slow(t)
	for safeguard, change := range map[string]func(*fake.Rig){
		"fsync": func(g *fake.Rig) { g.AddSettings("unsafe-no-fsync: true", fake.Hosts[1]) },
		"settings-readable": func(g *fake.Rig) {
			g.PutFile(fake.Hosts[1], fake.TestDropIn, "[Service]\nExecStart=\nExecStart=/opt/start-etcd.sh")
		},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			change(g)
			g.Refusal(g.Operator(), maintenance.Restart{Since: time.Now()}, safeguard)
			g.Waive = []string{safeguard + ":" + fake.Hosts[1]}
			g.Must(maintenance.Restart{Since: time.Now()})
			g.AddSettings("force-new-cluster: true", fake.Hosts[1])
			g.Refusal(g.Operator(), maintenance.Restart{Since: time.Now()}, "safe-settings")
		})
	}
}

// With a configuration file, etcd ignores flags and variables.
func TestIgnoredDangerousSettingOnlyWarns(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.PutFile(fake.Hosts[1], fake.TestDropIn, "[Service]\nEnvironment=ETCD_FORCE_NEW_CLUSTER=true")
		res := g.Must(maintenance.Restart{Since: time.Now()})
		require.True(g.T, slices.ContainsFunc(res.Plan.WarningTexts(), func(w string) bool { return strings.Contains(w, "etcd ignores it") }), "%q", res.Plan.WarningTexts())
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
	require.True(t, plan.IsHiddenError(err))
	_, err = read(host.File{Exists: true, Problem: "Input/output error"})
	require.ErrorContains(t, err, "a.env cannot be read")
}

func TestEveryDangerousSettingIsGuarded(t *testing.T) {
	for _, k := range settings.Keys() {
		if k.Class != settings.Dangerous {
			continue
		}
		require.Contains(t, guard.DangerousSettingEffects, k.Name)
		reader := func(view.View) *member.Reader {
			return (&member.Reader{Layout: config.Pigsty()}).Assuming(config.UnitPath, nil).Assuming(config.ConfPath, []byte(k.Name+": true"))
		}
		require.True(t, slices.ContainsFunc(guard.StartSafeguards("h", reader), func(s plan.Safeguard) bool { return s.Holds(view.View{}) != nil }), k.Name)
	}
}

// The old members run when the plan is made, so their start steps look done.
func TestDangerousSettingIsFoundBeforeAClusterIsTakenDown(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.PutFile(fake.Hosts[1], fake.TestDropIn, fake.WithoutFile+" --force-new-cluster")
		p := g.Create()
		p.Clean = new(true)
		g.Waive = []string{"same-settings"} // that unit reads no configuration file either
		g.Refusal(g.Operator(), p, "safe-settings")
	})
}

func TestMemberIsNotRestartedWithoutItsOptionalEnvironmentFile(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.PutFile(fake.Hosts[1], fake.TestDropIn, fake.WithoutFile+"\nEnvironment=ETCD_DATA_DIR=/data/etcd\nEnvironmentFile=-/etc/default/etcd")
		require.Contains(g.T, g.Refusal(g.Operator(), maintenance.Restart{Since: time.Now()}, "unit-configuration").Found, "without the member's configuration")
		require.Contains(g.T, report.ReportOf(g.LookAtHosts()).Text(), "/etc/default/etcd does not exist")
	})
}
