package procedure_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// logsIn checks that etcdctl on these members logs in as Pigsty 4 has it.
func logsIn(g *fake.Rig, names ...string) {
	g.T.Helper()
	for _, name := range names {
		f := g.World.Machines[name].File(config.PassPath)
		require.Equal(g.T, []any{fake.Secret, "root", "etcd", os.FileMode(0o640)}, []any{string(f.Content), f.Owner, f.Group, f.Mode}, name)
		env, err := config.ParseClientEnv([]byte(g.Content(name, config.EnvPath)))
		require.NoError(g.T, err)
		require.Equal(g.T, config.PassPath, env.UserFile, name)
	}
}

func createWithAuth(g *fake.Rig) lifecycle.CreateCluster {
	p := g.Create()
	p.Auth = true
	return p
}

// withoutPassword is an operator who may fall back on the members' etcd.pass.
func withoutPassword(g *fake.Rig) *fake.Operator {
	op := g.Operator()
	op.Site.DialAs = func(user, _ string) observe.Dialer {
		op.User = user
		return op.Site.Dial
	}
	return op
}

func TestCreateWithAuth(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		p := createWithAuth(g)
		g.Refusal(g.Operator(), p, "root-password")
		g.MustAs(g.AsRoot(), p)
		require.True(t, g.Etcd().Auth)
		require.True(t, g.Etcd().Users["root"].Accepts(fake.Secret))
		require.Equal(t, []string{"root"}, g.Etcd().Users["root"].Roles)
		logsIn(g, fake.Hosts[:3]...)
		require.True(t, g.MustAs(g.AsRoot(), createWithAuth(g)).Plan.Empty())
	})
}

func TestCreateWithAuthResumes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		for n := 1; ; n++ {
			cut := g.Clone(filepath.Join(fake.TempDir(t), fmt.Sprint(n)))
			died, at, err := cut.AsRoot().DieAt(n, createWithAuth(cut))
			require.NoError(t, err)
			if !died {
				require.Greater(t, n, 20)
				return
			}
			time.Sleep(15 * time.Second)
			cut.MustAs(cut.AsRoot(), createWithAuth(cut))
			require.True(t, cut.Etcd().Auth, "killed at %+v", at)
			logsIn(cut, fake.Hosts[0])
		}
	})
}

// -auth on a cluster that is in use is enableAuth, with its safeguards.
func TestCreateWithAuthLocksNoClientOut(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.Refusal(g.AsRoot(), createWithAuth(g), "client-credentials")
	})
}

func TestNewMemberLogsIn(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.MustAs(g.AsRoot(), createWithAuth(g))
		n := g.World.Machines[fake.Hosts[1]].Files[config.EnvPath]
		n.Content = []byte(strings.Replace(string(n.Content), "  root)", "  root|dba)", 1))
		g.MustAs(g.AsRoot(), membership.AddMember{Host: fake.Hosts[3]})
		logsIn(g, fake.Hosts[3])
		require.Contains(t, g.Content(fake.Hosts[3], config.EnvPath), "root|dba)")
	})
}

func TestPasswordFromTheMembers(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.MustAs(g.AsRoot(), createWithAuth(g))
		op := withoutPassword(g)
		op.Plain = true
		_, _, err := op.Runner.Explain(g.T.Context(), membership.AddMember{Host: fake.Hosts[3]})
		var r *plan.Refusal
		require.ErrorAs(t, err, &r)
		require.Contains(t, r.Hint.String(), "cannot be read without root")

		g.World.Machines[fake.Hosts[0]].Files[config.PassPath].Content = []byte(fake.Secret + "\n")
		g.MustAs(withoutPassword(g), membership.AddMember{Host: fake.Hosts[3]})
		logsIn(g, fake.Hosts[3])
	})
}

func TestEnableAuthLeavesForeignFilesAlone(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		n := g.World.Machines[fake.Hosts[1]].Files[config.EnvPath]
		n.Content = append(n.Content, "export ETCDCTL_USER=me:mine\n"...)
		r := g.Refusal(g.AsRoot(), auth.EnableAuth{}, "env-credentials")
		require.Equal(t, fake.Hosts[1], r.Host)
		before := g.Content(fake.Hosts[1], config.EnvPath)
		op := g.AsRoot()
		op.Runner.Waive = []string{"env-credentials:" + fake.Hosts[1]}
		g.MustAs(op, auth.EnableAuth{})
		require.Equal(t, before, g.Content(fake.Hosts[1], config.EnvPath))
		logsIn(g, fake.Hosts[0], fake.Hosts[2])
	})
}

func authDiagnoses(v view.View) (messages []string) {
	for _, d := range report.Diagnose(v, advice.Caller{}) {
		if d.ID == "auth-disabled" {
			messages = append(messages, d.Message)
		}
	}
	return messages
}

func TestRebuildSaysThatAuthIsTurnedOff(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const lost = "the replaced cluster had it on"
	yes := true
	for name, destroyFirst := range map[string]bool{"at once": false, "destroyed first": true} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.MustAs(g.AsRoot(), createWithAuth(g))
				grants(g, "pg-meta", "pg-secret", "/pg/", authpb.READWRITE)
				time.Sleep(time.Minute)
				if destroyFirst {
					g.MustAs(g.AsRoot(), lifecycle.DestroyCluster{Clean: &yes, Stamp: fake.StampNow()})
				}
				p := g.Create()
				p.Clean = &yes
				p.NoAuth = true
				op := g.AsRoot()
				res := g.MustAs(op, p)
				require.True(t, g.Etcd().Users["pg-meta"].Accepts("pg-secret"), "the users stay")
				if !destroyFirst {
					require.Contains(t, strings.Join(op.Consent[0].Lines(), "\n"), lost)
				}
				require.Contains(t, strings.Join(res.Plan.WarningTexts(), "\n"), lost)
				require.Contains(t, strings.Join(strings.Fields(output.Ending{Procedure: p, Result: res}.Text()), " "), "authentication is off, although "+lost)
				v, err := g.Operator().Site.Observe(g.T.Context(), view.Scope{AllHosts: true})
				require.NoError(t, err)
				require.Equal(t, []string{"authentication is off, although " + lost}, authDiagnoses(v))

				require.Empty(t, authDiagnoses(g.MustAs(withoutPassword(g), auth.EnableAuth{}).View))
				require.NoFileExists(t, op.Site.StateDir().LostAuthPath())
			})
		})
	}
}

func TestCreateSaysThatThePasswordIsUnused(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		require.Empty(t, authDiagnoses(g.Must(g.Create()).View))
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "") + "  vars: { etcd_root_password: " + fake.Secret + " }\n")
		res := g.MustAs(g.AsRoot(), g.Create())
		require.Contains(t, strings.Join(res.Plan.WarningTexts(), "\n"), "the inventory sets etcd_root_password")
		require.Equal(t, []string{"authentication is off, although the inventory sets etcd_root_password"}, authDiagnoses(res.View))
	})
}

func TestClientLogin(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		login := func(op *fake.Operator, save bool) describe.ClientLogin {
			v, err := op.Site.Observe(g.T.Context(), view.Scope{})
			require.NoError(t, err)
			return describe.LoginFor(op.Site, v, false, save)
		}
		g.UpWith()
		require.Zero(t, login(g.AsRoot(), true))
		g.MustAs(g.AsRoot(), auth.EnableAuth{})
		require.Contains(t, login(g.Operator(), true).Note, "etcdctl needs a password: set ETCDCTL_USER")
		require.Equal(t, describe.ClientLogin{Needed: true}, login(g.AsRoot(), false))
		wrong := g.AsRoot()
		wrong.Site.Password = "wrong"
		require.Contains(t, login(wrong, true).Note, "etcd rejects user root")

		file := login(withoutPassword(g), true).PasswordFile
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, fake.Secret, observe.ParsePassword(content))
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
	})
}

func TestNoHostGetsAPasswordThatNoMemberKeeps(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, procedureFor := range map[string]func(*fake.Rig) plan.Procedure{
		"replaceMember": func(*fake.Rig) plan.Procedure { return fake.Replace(2, 4) },
		"addMember beside an outdated file": func(g *fake.Rig) plan.Procedure {
			g.World.Machines[fake.Hosts[1]].Lay(config.PassPath, "root", "root", 0o600, "an earlier password")
			return membership.AddMember{Host: fake.Hosts[3]}
		},
		"restore": func(g *fake.Rig) plan.Procedure {
			g.MustAs(g.AsRoot(), g.Snapshot())
			for _, name := range fake.Hosts[1:3] {
				g.World.Machines[name].Kill()
			}
			g.Settle()
			return g.Restore(time.Now())
		},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.MustAs(g.AsRoot(), createWithAuth(g))
				for _, name := range fake.Hosts[:3] {
					delete(g.World.Machines[name].Files, config.PassPath)
					delete(g.World.Machines[name].Files, config.EnvPath)
				}
				g.Settle()

				g.MustAs(g.AsRoot(), procedureFor(g))

				for _, name := range fake.Hosts[:4] {
					for path, file := range g.World.Machines[name].Files {
						require.NotEqual(g.T, fake.Secret, string(file.Content), "%s on %s", path, name)
					}
				}
			})
		})
	}
}
