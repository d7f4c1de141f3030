package procedure_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

const newPassword = "from-the-inventory"

// withoutLogins starts clients that have no login, and gives the inventory a password for them.
func withoutLogins(g *fake.Rig) {
	g.WithClients(3)
	g.Ask("pg_etcd_password: " + newPassword)
}

// watchingClients returns a run that reports each client that is locked out at one of its journal records.
func watchingClients(g *fake.Rig) *fake.Operator {
	op := g.AsRoot()
	op.On = func(r journal.Record) {
		if lockedOut := g.LockedOutClients(); len(lockedOut) > 0 {
			g.T.Errorf("locked out at %q: %v", r.Title, lockedOut)
		}
	}
	return op
}

// clientActs returns the reloads and restarts of clients in a run.
func clientActs(op *fake.Operator) (acts []string) {
	for _, r := range op.Records {
		isLoad := r.Title == "reload Patroni" || r.Title == "restart vip-manager"
		if isLoad && r.State == journal.Answered {
			acts = append(acts, r.Title+" "+r.Host)
		}
	}
	return acts
}

func TestEnableAuthGivesEachPostgresClusterItsOwnUser(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		s.Ask("pg_etcd_password: " + newPassword)
		s.MustAs(watchingClients(s.Rig), auth.EnableAuth{})
		require.True(s.T, s.Etcd().Auth)
		for _, scope := range []string{"pg-test", "pg-sync"} {
			require.Equal(s.T, &fake.User{Password: newPassword, Roles: []string{scope}}, s.Etcd().Users[scope])
		}
		s.requireBack()
	})
}

func TestEnableAuthGivesClientsALogin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withoutLogins(g)
		p, primary, replica := auth.EnableAuth{}, fake.PgHosts[0], fake.PgHosts[1]
		open := g.World.Machines[replica]
		open.Reloaded = map[string]host.Unit{config.PatroniUnit: {User: "postgres"}}
		open.Files[config.PatroniPath].Mode = 0o755
		before := g.Content(primary, config.PatroniPath)
		g.World.Machines[fake.InfraHost].Replace(config.PatronictlInfraPath, "  username: root\n", "")

		pl, v, err := g.AsRoot().Runner.ExplainFully(g.T.Context(), p)
		require.NoError(t, err)
		require.Equal(t, safeguard.PatronictlLogin, pl.Objections(v)[0].Safeguard)
		require.Empty(t, pl.Objections(v, safeguard.PatronictlLogin))
		require.Contains(t, pl.Text(v), "mode 0750, so that others cannot read it")
		op := watchingClients(g)
		op.Runner.Waive = []string{safeguard.PatronictlLogin}
		res, err := op.Do(p)
		require.NoError(t, err, op.Transcript())

		require.True(t, g.Etcd().Auth)
		require.Equal(t, &fake.User{Password: newPassword, Roles: []string{"pg-test"}}, g.Etcd().Users["pg-test"])
		require.Equal(t, []string{
			"reload Patroni " + replica, "reload Patroni " + primary,
			"restart vip-manager " + replica, "restart vip-manager " + primary,
		}, clientActs(op))
		after := strings.Replace(before, "  password: 'hush'\n", "  password: \""+newPassword+"\"\n  username: \"pg-test\"\n", 1)
		require.Equal(t, after, g.Content(primary, config.PatroniPath))
		require.Equal(t, fs.FileMode(0o750), open.Files[config.PatroniPath].Mode)
		require.Equal(t, []string{primary}, g.Bearers())
		followUps := strings.Join(textfmt.Strings(res.Plan.FollowUps()), "\n")
		require.Contains(t, followUps, "pg_etcd_password")
		require.Contains(t, followUps, "patronictl on "+fake.InfraHost)

		require.NotContains(t, pl.Text(v)+op.Transcript()+op.Printed(p, res, nil), newPassword)
		require.NoError(t, filepath.WalkDir(g.Dir, func(file string, _ fs.DirEntry, err error) error {
			if content, _ := os.ReadFile(file); strings.Contains(string(content), newPassword) && filepath.Base(file) != "all.yml" {
				return fmt.Errorf("%s has the password", file)
			}
			return err
		}))
		again := g.MustAs(g.AsRoot(), p).Plan
		require.True(t, again.Empty())
		require.Equal(t, followUps, strings.Join(again.WarningTexts(), "\n"), "a killed run has not printed them")
	})
}

func startBelowScript(_ *fake.Rig, m *fake.Machine) {
	m.Patroni.Process = &host.Process{PID: 7, Unit: config.PatroniUnit, Args: []string{"patroni", config.PatroniPath}}
}

func TestEnableAuthRefusesALoginThatItCannotGive(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	replica := fake.PgHosts[1]
	for name, c := range map[string]struct {
		change           func(g *fake.Rig, m *fake.Machine)
		safeguard, found string
	}{
		"no password": {func(g *fake.Rig, _ *fake.Machine) { g.AskOf(replica, "pg_etcd_password: ''") },
			"client-credentials", "pg_etcd_password is not set"},
		"an undefined template": {func(g *fake.Rig, _ *fake.Machine) { g.AskOf(replica, "pg_etcd_password: '{{ nowhere }}'") },
			"client-credentials", "cannot be resolved"},
		"two passwords": {func(g *fake.Rig, _ *fake.Machine) { g.AskOf(replica, "pg_etcd_password: another") },
			"client-credentials", "with a different password than"},
		"a login in the URL": {func(_ *fake.Rig, m *fake.Machine) {
			m.Replace(config.PatroniPath, "  protocol: https", "  url: "+fake.ClientURLs(1)[0])
		}, "client-credentials", "would override the login"},
		"an unknown reader of an open file": {func(_ *fake.Rig, m *fake.Machine) { m.Files[config.PatroniPath].Mode = 0o644 },
			"client-credentials", "every user can read it"},
		"a unit without ExecReload": {func(_ *fake.Rig, m *fake.Machine) {
			const unit = "/etc/systemd/system/patroni.service"
			m.Lay(unit, "root", "root", 0o644, "[Service]\nUser=postgres\n#ExecReload=/bin/kill -s HUP $MAINPID\n")
			m.Reloaded = map[string]host.Unit{config.PatroniUnit: {User: "postgres", Path: unit}}
		}, "client-credentials", "cannot make this client load a login"},
		"a Patroni below a script": {startBelowScript, "client-credentials", "main process"},
		"a Patroni that has outlived its script": {func(g *fake.Rig, m *fake.Machine) {
			startBelowScript(g, m)
			m.Patroni.On = false
		}, "client-credentials", "main process"},
		"a second Patroni": {func(_ *fake.Rig, m *fake.Machine) {
			const file = "/etc/patroni/second.yml"
			m.Lay(file, "postgres", "postgres", 0o600, strings.ReplaceAll(m.Text(config.PatroniPath), "pg-test", "second"))
			m.Patroni.Process = &host.Process{PID: 7, Args: []string{"patroni", file}}
		}, "client-credentials", "only one Patroni on a host"},
		"a Patroni that cannot log in": {func(_ *fake.Rig, m *fake.Machine) { m.Patroni.Version = "4.1.0" },
			"patroni-version", "Patroni 4.1.0"},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				withoutLogins(g)
				c.change(g, g.World.Machines[replica])
				r := g.Refusal(g.AsRoot(), auth.EnableAuth{}, c.safeguard)
				require.Equal(t, replica, r.Host)
				require.Contains(t, r.Found, c.found)
				require.NotContains(t, r.Text(), newPassword)
			})
		})
	}
}

func TestMissingPasswordIsNotADifferentOne(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		grants(g, "pg-test", "in-use", "/pg/pg-test/", authpb.READWRITE)
		pl, v, err := g.AsRoot().Runner.ExplainFully(g.T.Context(), auth.EnableAuth{})
		require.NoError(t, err)
		require.Contains(t, pl.Text(v), "pg_etcd_password is not set")
		require.NotContains(t, pl.Text(v), "already has the user")
	})
}

// A file that no process reads needs no reload. A user without a password is kept.
func TestEnableAuthCompletesTheLoginOfAnUnusedFile(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withoutLogins(g)
		const file = "/etc/patroni/spare.yml"
		m := g.World.Machines[fake.PgHosts[1]]
		m.Lay(file, "postgres", "postgres", 0o600, strings.ReplaceAll(m.Text(config.PatroniPath), "pg-test", "spare"))
		m.Replace(file, "  password: 'hush'", "  username: chosen")
		res := g.MustAs(g.AsRoot(), auth.EnableAuth{})
		require.Equal(t, newPassword, g.Etcd().Users["chosen"].Password)
		require.Contains(t, m.Text(file), newPassword)
		require.NotContains(t, strings.Join(textfmt.Strings(res.Plan.FollowUps()), "\n"), "patronictl")
	})
}

// Somebody else may log in as that user, so its password is neither replaced nor tried with authentication.
func TestEnableAuthRefusesAnotherPasswordOfAnExistingUser(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(g *fake.Rig)
		source  string
	}{
		"a new login":                      {func(*fake.Rig) {}, "pg_etcd_password"},
		"a new login, with authentication": {enableAuthByHand, "pg_etcd_password"},
		"a login in the files":             {func(g *fake.Rig) { clientUsers(g, "pg-test", "outdated") }, config.PatroniPath},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				withoutLogins(g)
				grants(g, "pg-test", "in-use", "/pg/pg-test/", authpb.READWRITE)
				c.prepare(g)
				pl, v, err := g.AsRoot().Runner.ExplainFully(g.T.Context(), auth.EnableAuth{})
				require.NoError(t, err)
				require.Len(t, pl.Objections(v), 1)
				r := g.Refusal(g.AsRoot(), auth.EnableAuth{}, "client-credentials")
				require.Equal(t, "etcd already has the user pg-test, with a different password than the one in "+c.source, r.Found)
			})
		})
	}
}

// The database is too large for a comparison, so the password is only tested with authentication.
func TestClientsKeepTheirLoginAfterARollback(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withoutLogins(g)
		grants(g, "pg-test", "in-use", "/pg/pg-test/", authpb.READWRITE)
		size := g.Etcd().DBSize
		g.Etcd().DBSize = 300 << 20
		op := g.AsRoot()
		res, err := op.Do(auth.EnableAuth{})
		require.ErrorContains(t, err, "Authentication is disabled again")
		require.Contains(t, op.Transcript(), "only tested once authentication is enabled: the database is larger")
		require.Equal(t, "in-use", g.Etcd().Users["pg-test"].Password)
		require.Empty(t, g.LockedOutClients())
		require.Contains(t, op.Printed(auth.EnableAuth{}, res, err), "Pending: enable authentication")

		g.Etcd().Users["pg-test"].Password = newPassword
		g.Etcd().DBSize = size
		op = watchingClients(g)
		g.MustAs(op, auth.EnableAuth{})
		require.Empty(t, clientActs(op))
	})
}

func enableAuthByHand(g *fake.Rig) {
	c := g.Etcd()
	c.Users["root"] = &fake.User{Password: fake.Secret, Roles: []string{"root"}}
	c.Roles["root"] = []*authpb.Permission{}
	c.Auth = true
}

func TestEnableAuthLetsLockedOutClientsIn(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withoutLogins(g)
		enableAuthByHand(g)
		require.Len(t, g.LockedOutClients(), 4)
		op := g.AsRoot()
		g.MustAs(op, auth.EnableAuth{})
		time.Sleep(fake.LoopWait)
		require.Empty(t, g.LockedOutClients())
		require.Equal(t, "reload Patroni "+fake.PgHosts[0], clientActs(op)[0], "the primary comes first")
		require.Regexp(t, `(?s)reload Patroni.*wait until Patroni reaches etcd.*reload Patroni`, op.Transcript())
	})
}

// Authentication is on, and somebody has edited the replica's file. Only a Patroni that works is left alone.
func TestEnableAuthReloadsAPatroniThatDoesNotSeeTheLeader(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.GiveClientsLogin("pg")
		enableAuthByHand(g)
		replica := g.World.Machines[fake.PgHosts[1]]
		replica.Files[config.PatroniPath].Since = time.Now()
		reloads := func() bool {
			pl, _, err := g.AsRoot().Runner.ExplainFully(g.T.Context(), auth.EnableAuth{})
			require.NoError(t, err)
			return slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool { return s.ID == plan.StepReloadPatroni })
		}
		require.False(t, reloads())
		replica.Patroni.Silent = true
		require.True(t, reloads())
		replica.Patroni.Silent = false
		g.Demote(replica.Patroni.Pg)
		require.True(t, reloads())
	})
}

// A new endpoint list makes the files newer than the processes, and is no reason for a restart.
func TestEnableAuthLeavesWorkingClientsAlone(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withoutLogins(g)
		g.MustAs(g.AsRoot(), auth.EnableAuth{})
		g.MustAs(g.AsRoot(), membership.AddMember{Host: fake.Hosts[3]})
		g.World.Machines[fake.PgHosts[1]].Files[config.PatroniPath].Since = time.Now()
		time.Sleep(time.Second)
		op := g.AsRoot()
		g.MustAs(op, auth.EnableAuth{})
		require.Empty(t, clientActs(op))
	})
}

// The process is killed. No client is locked out then, or during the second run.
func TestEnableAuthKilledLocksNoClientOut(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withoutLogins(g)
		clone := func(n int) *fake.Rig { return g.Clone(filepath.Join(fake.TempDir(g.T), fmt.Sprint(n))) }
		whole, points := clone(0), 0
		counting := whole.AsRoot()
		counting.Runner.Point = func(p engine.Point) { points = p.N }
		whole.MustAs(counting, auth.EnableAuth{})
		require.Greater(t, points, 50)
		for _, n := range fake.SweepPoints(g, points) {
			cut := clone(n)
			op := watchingClients(cut)
			died, at, err := op.DieAt(n, auth.EnableAuth{})
			require.NoError(t, err, op.Transcript())
			require.True(t, died, "point %d", n)
			require.Empty(t, cut.LockedOutClients(), "killed at %+v", at)
			again := watchingClients(cut)
			_, err = again.Do(auth.EnableAuth{})
			require.NoError(t, err, "killed at %+v, then\n%s", at, again.Transcript())
			require.True(t, cut.Etcd().Auth)
			require.Empty(t, cut.LockedOutClients(), "killed at %+v", at)
		}
	})
}
