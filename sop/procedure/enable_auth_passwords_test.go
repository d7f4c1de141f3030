package procedure_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

const nextRoot, nextClient = "next-for-root", "next-for-patroni"

// withAuth starts a cluster whose clients log in as a user.
func withAuth(g *fake.Rig, user string) {
	g.WithClients(3)
	if user == "root" {
		clientUsers(g, user, fake.Secret)
	} else {
		g.GiveClientsLogin(user)
	}
	for _, h := range fake.PgHosts {
		g.World.Machines[h].Files[config.PatroniPath].Since = time.Now()
		g.World.Machines[h].Files[config.VIPManagerPath].Since = time.Now()
	}
	time.Sleep(time.Second)
	g.MustAs(g.AsRoot(), auth.EnableAuth{})
	time.Sleep(10 * time.Minute)
}

// withRootPassword returns a run that reports each moment at which a client is locked out, or would be after a restart.
func withRootPassword(g *fake.Rig, password string) *fake.Operator {
	op := watchingClients(g)
	op.Site.Password = password
	op.AllowOtherLogins()
	op.Runner.Ask = func([]string) error { return nil }
	checkProcesses := op.On
	op.On = func(r journal.Record) {
		checkProcesses(r)
		for _, h := range fake.PgHosts {
			p, _ := config.ParsePatroni([]byte(g.Content(h, config.PatroniPath)))
			if user := g.Etcd().Users[p.User]; user == nil || user.Password != p.Password {
				g.T.Errorf("at %q, the file on %s has no valid login", r.Title, h)
			}
		}
	}
	return op
}

func askPasswords(g *fake.Rig, client string) {
	g.Ask("etcd_root_password: " + nextRoot + "\npg_etcd_password: " + client)
}

func changedPasswords(g *fake.Rig, rootPassword string) []string {
	op := g.AsRoot()
	op.Site.Password = rootPassword
	op.AllowOtherLogins()
	_, v, err := op.Runner.ExplainFully(g.T.Context(), auth.EnableAuth{})
	require.NoError(g.T, err)
	return auth.ChangedPasswords(v)
}

func requirePasswords(g *fake.Rig, root, client string) {
	g.T.Helper()
	require.Equal(g.T, map[string]*fake.User{
		"root":    {Password: root, Roles: []string{"root"}},
		"pg-test": {Password: client, Roles: []string{"pg-test"}},
	}, g.Etcd().Users)
	for _, h := range fake.Hosts[:3] {
		require.Equal(g.T, root, strings.TrimSpace(g.Content(h, config.PassPath)))
	}
	require.Contains(g.T, g.Content(fake.InfraHost, config.PatronictlInfraPath), root)
	for _, content := range g.ClientFiles() {
		require.Contains(g.T, content, client)
	}
	require.Empty(g.T, g.LockedOutClients())
	require.Empty(g.T, changedPasswords(g, root))
}

func TestEnableAuthChangesPasswords(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withAuth(g, "pg-test")
		require.Empty(t, changedPasswords(g, fake.Secret))
		askPasswords(g, nextClient)
		require.Equal(t, []string{"pg-test", "root"}, changedPasswords(g, nextRoot))
		infra := g.World.Machines[fake.InfraHost]
		infra.Files[config.PatronictlInfraPath].Mode = 0o644

		p, op := auth.EnableAuth{}, withRootPassword(g, nextRoot)
		pl, v, err := withRootPassword(g, nextRoot).Runner.ExplainFully(g.T.Context(), p)
		require.NoError(t, err)
		op.Runner.Expect, op.Runner.Ask = pl.Digest(v), nil
		res := g.MustAs(op, p)

		requirePasswords(g, nextRoot, nextClient)
		require.EqualValues(t, 0o644, infra.Files[config.PatronictlInfraPath].Mode)
		require.Equal(t, []string{fake.PgHosts[0]}, g.Bearers())
		printed := pl.Text(v) + op.Transcript() + op.Printed(p, res, nil) + fmt.Sprintf("%+v", op.Records)
		require.NotRegexp(t, "next-for|hush|"+fake.Secret, printed)
		again := g.MustAs(withRootPassword(g, nextRoot), p).Plan
		require.True(t, again.Empty())
	})
}

// withRacingPatronis is a site whose Patronis have keys in etcd, and are locked out by a wrong password.
func withRacingPatronis(g *fake.Rig, user string) (pg *fake.Postgres, isPaused func() bool) {
	withAuth(g, user)
	primary := g.World.Machines[fake.PgHosts[0]]
	pg = primary.Patroni.Pg
	pg.Races = true
	site{Rig: g}.put("/pg/pg-test/config", `{"ttl":30}`)
	g.World.Machines[pg.Leader].Lead(g.Etcd())
	g.World.Tick()
	return pg, func() bool { return strings.Contains(site{Rig: g}.key("/pg/pg-test/config"), "pause") }
}

func TestAPasswordEndsWhilePatroniIsPaused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		_, isPaused := withRacingPatronis(g, "pg-test")
		g.Ask("pg_etcd_password: " + nextClient)
		op := withRootPassword(g, fake.Secret)
		var wasPaused bool
		watch := op.On
		op.On = func(r journal.Record) {
			watch(r)
			if r.StepID == plan.StepChangePassword {
				wasPaused = isPaused()
			}
		}
		g.MustAs(op, auth.EnableAuth{})
		require.True(t, wasPaused, op.Transcript())
		require.False(t, isPaused())
		require.Equal(t, nextClient, g.Etcd().Users["pg-test"].Password)
	})
}

func TestPatroniIsNotPausedIfItCouldNotBeResumed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		_, isPaused := withRacingPatronis(g, "pg-test")
		site{Rig: g}.put("/pg/pg-test/initialize", "1") // the identifier of another database
		g.Ask("pg_etcd_password: " + nextClient)
		g.Refusal(withRootPassword(g, fake.Secret), auth.EnableAuth{}, "postgres-leader")
		require.False(t, isPaused())
	})
}

func TestAutobasesVariablesGiveTheClientsTheirLogin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		for _, h := range fake.PgHosts {
			g.World.Machines[h].Replace(config.PatroniPath, "  password: 'hush'\n", "")
			g.World.Machines[h].Replace(config.VIPManagerPath, "etcd-password: \"hush\"\n", "")
		}
		g.Ask("patroni_etcd_username: patroni\npatroni_etcd_password: " + nextClient)
		g.MustAs(g.AsRoot(), auth.EnableAuth{})
		require.True(t, g.Etcd().Users["patroni"].Accepts(nextClient))
		require.Empty(t, g.LockedOutClients())
	})
}

func TestAPasswordIsPutBackIfAPatroniDoesNotFollowItsFile(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for user, former := range map[string]string{"pg-test": "hush", "root": fake.Secret} {
		t.Run(user, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				pg, isPaused := withRacingPatronis(g, user)
				leader, timeline := pg.Leader, pg.Timeline
				g.World.Machines[leader].Patroni.HiddenPassword = former
				askPasswords(g, nextClient)
				asRoot := func() *fake.Operator {
					op := g.AsRoot()
					op.Site.Password = nextRoot
					op.AllowOtherLogins()
					return op
				}
				pl, v, err := asRoot().Runner.ExplainFully(g.T.Context(), auth.EnableAuth{})
				require.NoError(t, err)
				op := asRoot()
				op.Runner.Expect = pl.Digest(v) // the rollback is another plan, and needs no review

				_, err = op.Do(auth.EnableAuth{})
				require.ErrorContains(t, err, user+" has its former password again", op.Transcript())
				require.Equal(t, former, g.Etcd().Users[user].Password)
				require.False(t, isPaused())
				require.Equal(t, leader, pg.Leader)
				require.Equal(t, timeline, pg.Timeline)
				require.Empty(t, g.LockedOutClients())
			})
		})
	}
}

func TestEnableAuthChangesThePasswordOfClientsThatLogInAsRoot(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withAuth(g, "root")
		g.Ask("etcd_root_password: " + nextRoot)
		g.MustAs(withRootPassword(g, nextRoot), auth.EnableAuth{})
		require.Equal(t, map[string]*fake.User{"root": {Password: nextRoot, Roles: []string{"root"}}}, g.Etcd().Users)
	})
}

func TestEnableAuthEnablesAuthAndChangesAPasswordInOneRun(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.GiveClientsLogin("pg-test")
		for _, h := range fake.PgHosts {
			g.World.Machines[h].Files[config.PatroniPath].Since = time.Now()
			g.World.Machines[h].Files[config.VIPManagerPath].Since = time.Now()
		}
		time.Sleep(time.Second)
		g.Ask("pg_etcd_password: " + nextClient)
		g.MustAs(withRootPassword(g, fake.Secret), auth.EnableAuth{})
		requirePasswords(g, fake.Secret, nextClient)
	})
}

func TestEnableAuthFinishesAChangeThatWasMadeOnlyInEtcd(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withAuth(g, "pg-test")
		askPasswords(g, nextClient)
		g.Etcd().Users["root"].Password = nextRoot
		g.Etcd().Users["pg-test"].Password = nextClient
		require.Equal(t, []string{"pg-test", "root"}, changedPasswords(g, nextRoot))
		op := g.AsRoot()
		op.Site.Password = nextRoot
		g.MustAs(op, auth.EnableAuth{})
		time.Sleep(fake.LoopWait)
		requirePasswords(g, nextRoot, nextClient)
	})
}

func TestOutdatedPatronictlIsReportedAndRepaired(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withAuth(g, "pg-test")
		g.World.Machines[fake.InfraHost].Replace(config.PatronictlInfraPath, fake.Secret, "outdated")
		_, text := g.Status(g.AsRoot())
		require.Contains(t, text, config.PatronictlInfraPath)
		g.MustAs(g.AsRoot(), auth.InstallClientEnv{})
		requirePasswords(g, fake.Secret, "hush")
		_, text = g.Status(g.AsRoot())
		require.NotContains(t, text, config.PatronictlInfraPath)
	})
}

func TestTheEnvironmentOnlyLogsIn(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withAuth(g, "pg-test")
		g.Ask("etcd_root_password: " + nextRoot)
		for _, h := range fake.Hosts[:3] {
			delete(g.World.Machines[h].Files, config.PassPath)
		}
		g.Refusal(withRootPassword(g, "mistyped"), auth.EnableAuth{}, "auth")
		g.Refusal(g.AsRoot(), auth.EnableAuth{}, "root-password") // it cannot log in with another password
		g.MustAs(withRootPassword(g, fake.Secret), auth.EnableAuth{})
		requirePasswords(g, nextRoot, "hush")
	})
}

func TestPasswordChangesOnlyWithConsent(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withAuth(g, "pg-test")
		askPasswords(g, nextClient)
		script := withRootPassword(g, nextRoot)
		script.Runner.Ask = nil
		r := g.Refusal(script, auth.EnableAuth{}, "consent")
		require.Regexp(t, "user pg-test is replaced.*user root is replaced", r.Found)

		declining := withRootPassword(g, nextRoot)
		declining.Runner.Ask = func(changes []string) error { return &plan.Refusal{Safeguard: "consent", Found: changes[0]} }
		g.Refusal(declining, auth.EnableAuth{}, "consent")
	})
}

func TestEnableAuthRefusesAPasswordThatCannotWork(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withAuth(g, "pg-test")
		g.Ask(`etcd_root_password: "next\n"`)
		require.Contains(t, g.Refusal(withRootPassword(g, "next\n"), auth.EnableAuth{}, "password-usable").Found, "line break")
		askPasswords(g, strings.Repeat("x", 73))
		require.Contains(t, g.Refusal(withRootPassword(g, nextRoot), auth.EnableAuth{}, "password-usable").Found, "pg_etcd_password")
	})
}

func TestEnableAuthRefusesAPasswordThatAClientCannotGet(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	replica := fake.PgHosts[1]
	for name, c := range map[string]struct {
		change           func(g *fake.Rig, m *fake.Machine)
		safeguard, found string
	}{
		"a host with another password": {func(g *fake.Rig, _ *fake.Machine) { g.AskOf(replica, "pg_etcd_password: another") },
			"password-change", "differs from that of another host"},
		"a Patroni below a script": {startBelowScript, "password-change", "main process"},
		"a Patroni that does not answer": {func(_ *fake.Rig, m *fake.Machine) { m.Patroni.Silent = true },
			"password-change", "could not be confirmed"},
		"a password in an anchor": {func(_ *fake.Rig, m *fake.Machine) {
			m.Replace(config.PatroniPath, "  password: 'hush'\n", "  password: &secret 'hush'\n  copy: *secret\n")
		}, "password-change", "cannot replace it"},
		"a host that is down": {func(_ *fake.Rig, m *fake.Machine) { m.PowerOff() }, "client-credentials", "cannot be reached"},
		"a script with the password": {func(g *fake.Rig, m *fake.Machine) {
			m.Lay("/opt/report.env", "root", "root", 0o600, "ENDPOINTS="+strings.Join(fake.ClientURLs(1, 2, 3), ",")+"\nPASSWORD=hush\n")
			g.AskOf(replica, "etcd_client_files: [/opt/report.env]")
		}, "password-copies", "/opt/report.env"},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				withAuth(g, "pg-test")
				g.Ask("pg_etcd_password: " + nextClient)
				c.change(g, g.World.Machines[replica])
				pl, v, err := g.AsRoot().Runner.ExplainFully(g.T.Context(), auth.EnableAuth{})
				require.NoError(t, err)
				var found []string
				for _, r := range pl.Objections(v) {
					found = append(found, r.Safeguard+": "+r.Found)
				}
				require.Regexp(t, c.safeguard+": .*"+c.found, strings.Join(found, "\n"))
				_, err = g.AsRoot().Do(auth.EnableAuth{})
				require.Error(t, err)
				require.Len(t, g.Etcd().Users, 2)
				require.NotContains(t, fmt.Sprint(g.ClientFiles()), nextClient)
			})
		})
	}
}

func TestUnreadPasswordIsNotAnUnchangedOne(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withAuth(g, "pg-test")
		g.Ask("pg_etcd_password: " + nextClient)
		for _, h := range fake.PgHosts {
			g.World.Machines[h].PowerOff()
		}
		r := g.Refusal(g.AsRoot(), auth.EnableAuth{}, "password-change")
		require.Contains(t, r.Found, "no host of pg-test can be reached")
	})
}

// The second run has no records. In every other case, the inventory has got yet another password by then.
func TestKilledPasswordChangeLocksNoClientOut(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withAuth(g, "pg-test")
		askPasswords(g, nextClient)
		clone := func(n int) *fake.Rig { return g.Clone(filepath.Join(fake.TempDir(g.T), fmt.Sprint(n))) }
		whole, points := clone(0), 0
		counting := withRootPassword(whole, nextRoot)
		counting.Runner.Point = func(p engine.Point) { points = p.N }
		whole.MustAs(counting, auth.EnableAuth{})
		require.Greater(t, points, 90)
		for i, n := range fake.SweepPoints(g, points) {
			cut, wanted := clone(n), nextClient
			op := withRootPassword(cut, nextRoot)
			died, at, err := op.DieAt(n, auth.EnableAuth{})
			require.NoError(t, err, op.Transcript())
			require.True(t, died, "point %d", n)
			require.Empty(t, cut.LockedOutClients(), "killed at %+v", at)
			time.Sleep(2 * time.Minute) // the locks expire
			require.NoError(t, os.RemoveAll(op.Site.State))
			if i%2 == 1 {
				wanted = "yet-another"
				askPasswords(cut, wanted)
			}
			again := withRootPassword(cut, nextRoot)
			_, err = again.Do(auth.EnableAuth{})
			require.NoError(t, err, "killed at %+v, then\n%s", at, again.Transcript())
			requirePasswords(cut, nextRoot, wanted)
		}
	})
}

func TestDefaultPasswordReplacesNoSecret(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const published = "Etcd.Root"
	for name, isOn := range map[string]bool{"with authentication": true, "after a rollback": false} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				withAuth(g, "pg-test")
				g.Etcd().Auth = isOn
				g.Ask("etcd_root_password: " + published)
				r := g.Refusal(withRootPassword(g, published), auth.EnableAuth{}, "root-password")
				require.Contains(t, r.Found, "default password")
				require.Equal(t, fake.Secret, g.Etcd().Users["root"].Password)

				g.Waive = []string{"root-password"}
				g.MustAs(withRootPassword(g, published), auth.EnableAuth{})
				require.Equal(t, published, g.Etcd().Users["root"].Password)
			})
		})
	}
}
