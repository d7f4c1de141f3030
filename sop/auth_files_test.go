package sop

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
	"github.com/etcdrill/etcdrill/sop/config"
)

// logsIn checks that etcdctl on these members logs in as Pigsty 4 has it.
func (g *ground) logsIn(names ...string) {
	g.t.Helper()
	for _, name := range names {
		f := g.w.machines[name].file(config.PassPath)
		require.Equal(g.t, []any{secret, "root", "etcd", os.FileMode(0o640)}, []any{string(f.Content), f.Owner, f.Group, f.Mode}, name)
		env, err := config.ParseClientEnv([]byte(g.content(name, config.EnvPath)))
		require.NoError(g.t, err)
		require.Equal(g.t, config.PassPath, env.UserFile, name)
	}
}

// mustAs runs a procedure, and checks that neither its plan nor its journal shows the password.
func (g *ground) mustAs(op *operator, p Procedure) Result {
	g.t.Helper()
	res, err := op.do(p)
	require.NoError(g.t, err, op.story())
	require.NotContains(g.t, fmt.Sprintf("%+v %+v %s", op.records, res.Plan.Steps(), res.Plan.Text(res.View)), secret)
	return res
}

func (g *ground) createWithAuth() CreateCluster {
	p := g.create()
	p.Auth = true
	return p
}

// withoutPassword is an operator who may fall back on the members' etcd.pass.
func (g *ground) withoutPassword() *operator {
	op := g.operator()
	op.Site.DialAs = func(user, _ string) Dialer {
		op.user = user
		return op.Site.Dial
	}
	return op
}

func TestCreateWithAuth(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		p := g.createWithAuth()
		g.refusal(g.operator(), p, "root-password")
		g.mustAs(g.asRoot(), p)
		require.True(t, g.etcd().auth)
		require.Equal(t, &fakeUser{secret, []string{"root"}}, g.etcd().users["root"])
		g.logsIn(hosts[:3]...)
		require.True(t, g.mustAs(g.asRoot(), g.createWithAuth()).Plan.Empty())
	})
}

func TestCreateWithAuthResumes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 1, func(g *ground) {
		for n := 1; ; n++ {
			cut := g.clone(filepath.Join(scratch(t), fmt.Sprint(n)))
			died, at, err := cut.asRoot().dieAt(n, cut.createWithAuth())
			require.NoError(t, err)
			if !died {
				require.Greater(t, n, 20)
				return
			}
			time.Sleep(15 * time.Second)
			cut.mustAs(cut.asRoot(), cut.createWithAuth())
			require.True(t, cut.etcd().auth, "killed at %+v", at)
			cut.logsIn(hosts[0])
		}
	})
}

// -auth on a cluster that is in use is enableAuth, with its safeguards.
func TestCreateWithAuthLocksNoClientOut(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.refusal(g.asRoot(), g.createWithAuth(), "client-credentials")
	})
}

func TestNewMemberLogsIn(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.mustAs(g.asRoot(), g.createWithAuth())
		n := g.w.machines[hosts[1]].files[config.EnvPath]
		n.content = []byte(strings.Replace(string(n.content), "  root)", "  root|dba)", 1))
		g.mustAs(g.asRoot(), AddMember{Host: hosts[3]})
		g.logsIn(hosts[3])
		require.Contains(t, g.content(hosts[3], config.EnvPath), "root|dba)")
	})
}

func TestPasswordFromTheMembers(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.mustAs(g.asRoot(), g.createWithAuth())
		op := g.withoutPassword()
		op.plain = true
		_, _, err := op.Runner.Explain(g.t.Context(), AddMember{Host: hosts[3]})
		var r *Refusal
		require.ErrorAs(t, err, &r)
		require.Contains(t, r.Hint, "cannot be read without root")

		g.w.machines[hosts[0]].files[config.PassPath].content = []byte(secret + "\n")
		g.mustAs(g.withoutPassword(), AddMember{Host: hosts[3]})
		g.logsIn(hosts[3])
	})
}

func TestEnableAuthLeavesForeignFilesAlone(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		n := g.w.machines[hosts[1]].files[config.EnvPath]
		n.content = append(n.content, "export ETCDCTL_USER=me:mine\n"...)
		r := g.refusal(g.asRoot(), EnableAuth{}, "env-credentials")
		require.Equal(t, hosts[1], r.Host)
		before := g.content(hosts[1], config.EnvPath)
		op := g.asRoot()
		op.Runner.Waive = []string{"env-credentials:" + hosts[1]}
		g.mustAs(op, EnableAuth{})
		require.Equal(t, before, g.content(hosts[1], config.EnvPath))
		g.logsIn(hosts[0], hosts[2])
	})
}

func authDiagnoses(v View) (messages []string) {
	for _, d := range Diagnose(v, Caller{}) {
		if d.ID == "auth-disabled" {
			messages = append(messages, d.Message)
		}
	}
	return messages
}

func TestRebuildSaysThatAuthIsLost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const lost = "the replaced cluster had it on; these users are lost, with their roles: pg-meta, root"
	yes := true
	for name, destroyFirst := range map[string]bool{"at once": false, "destroyed first": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.mustAs(g.asRoot(), g.createWithAuth())
				g.grants("pg-meta", "pg-secret", "/pg/", authpb.READWRITE)
				time.Sleep(time.Minute)
				if destroyFirst {
					g.mustAs(g.asRoot(), DestroyCluster{Clean: &yes, Stamp: stampNow()})
				}
				p := g.create()
				p.Clean = &yes
				op := g.asRoot()
				res := g.mustAs(op, p)
				if !destroyFirst {
					require.Contains(t, strings.Join(op.consent[0].Shown, "\n"), lost)
				}
				require.Contains(t, strings.Join(res.Plan.Warnings, "\n"), lost)
				require.Contains(t, strings.Join(strings.Fields(Ending{Procedure: p, Result: res}.Text()), " "), "authentication is off, although "+lost)
				v, err := g.operator().Site.Observe(g.t.Context(), Scope{AllHosts: true})
				require.NoError(t, err)
				require.Equal(t, []string{"authentication is off, although " + lost}, authDiagnoses(v))

				require.Empty(t, authDiagnoses(g.mustAs(g.withoutPassword(), EnableAuth{}).View))
				require.NoFileExists(t, op.Site.lostUsersPath())
			})
		})
	}
}

func TestCreateSaysThatThePasswordIsUnused(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		require.Empty(t, authDiagnoses(g.must(g.create()).View))
	})
	bubble(t, 3, func(g *ground) {
		g.write(inventoryText(3, "", "") + "  vars: { etcd_root_password: " + secret + " }\n")
		res := g.mustAs(g.asRoot(), g.create())
		require.Contains(t, strings.Join(res.Plan.Warnings, "\n"), "the inventory sets etcd_root_password")
		require.Equal(t, []string{"authentication is off, although the inventory sets etcd_root_password"}, authDiagnoses(res.View))
	})
}

func TestClientLogin(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		login := func(op *operator, save bool) ClientLogin {
			v, err := op.Site.Observe(g.t.Context(), Scope{})
			require.NoError(t, err)
			return op.Site.ClientLogin(v, false, save)
		}
		g.up()
		require.Zero(t, login(g.asRoot(), true))
		g.mustAs(g.asRoot(), EnableAuth{})
		require.Contains(t, login(g.operator(), true).Note, "etcdctl needs a password: set ETCDCTL_USER")
		require.Equal(t, ClientLogin{Needed: true}, login(g.asRoot(), false))
		wrong := g.asRoot()
		wrong.Site.Password = "wrong"
		require.Contains(t, login(wrong, true).Note, "etcd rejects user root")

		file := login(g.withoutPassword(), true).PasswordFile
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, secret, passwordIn(content))
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
	})
}
