package procedure_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
)

func TestReloadConfig(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.NothingToDo(rollout.ReloadConfig{})
		spoil := func(name string) {
			m := g.World.Machines[name]
			env := strings.ReplaceAll(string(m.File(config.EnvPath).Content), "https://10.10.10.13:2379", "https://10.10.10.19:2379")
			m.Files[config.EnvPath] = &fake.Node{Content: []byte(env), Owner: "root", Group: "root", Mode: 0o755}
			conf, err := config.EditMember(m.File(config.ConfPath).Content, config.MemberEdit{Initial: &[]config.Peer{{Name: "etcd-1", URL: "https://10.10.10.11:2380"}}})
			require.NoError(g.T, err)
			m.Files[config.ConfPath] = &fake.Node{Content: conf, Owner: "etcd", Group: "etcd", Mode: 0o640}
		}
		spoil(fake.Hosts[0])
		spoil(fake.Hosts[1])
		pids := g.World.Machines[fake.Hosts[0]].Proc.Pid
		g.Must(rollout.ReloadConfig{Only: []string{fake.Hosts[0]}})
		require.NotEqual(g.T, fake.ClientURLs(1, 2, 3), g.Env(fake.Hosts[1]), "only the one host")
		g.Must(rollout.ReloadConfig{Only: []string{"etcdctl.sh"}})
		require.Len(g.T, g.Conf(fake.Hosts[1]).Initial, 1, "only the one kind of file")
		g.Must(rollout.ReloadConfig{})
		g.ReferencesName(1, 2, 3)
		require.Equal(g.T, os.FileMode(0o755), g.World.Machines[fake.Hosts[0]].File(config.EnvPath).Mode, "the file keeps its mode")
		require.Equal(g.T, pids, g.World.Machines[fake.Hosts[0]].Proc.Pid, "nothing was restarted")
		p := rollout.ReloadConfig{Restart: true, Since: time.Now()}
		g.Must(p)
		require.NotEqual(g.T, pids, g.World.Machines[fake.Hosts[0]].Proc.Pid)
		g.NothingToDo(p)
	})
}

// A client file that points to another etcd cluster is not changed.
func TestReloadLeavesOthersAlone(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		m := g.World.Machines[fake.Hosts[0]]
		foreign := config.ClientEnv{Endpoints: []string{"https://10.9.9.9:2379"}}.Render()
		m.Files[config.EnvPath] = &fake.Node{Content: foreign, Owner: "root", Group: "root", Mode: 0o644}
		g.NothingToDo(rollout.ReloadConfig{})
		require.Equal(g.T, string(foreign), string(m.File(config.EnvPath).Content))
	})
}

// An unreachable host that was waived does not block the other hosts.
func TestClientEnvWithOneOutOfReach(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[0]].Reach = false
		delete(g.World.Machines[fake.Hosts[2]].Files, config.EnvPath)
		require.Contains(g.T, g.Refusal(g.Operator(), auth.InstallClientEnv{}, "references-reachable").Host, fake.Hosts[0])
		op := g.Operator()
		op.Runner.Waive = []string{"references-reachable:" + fake.Hosts[0]}
		_, err := op.Do(auth.InstallClientEnv{})
		require.NoError(g.T, err, op.Transcript())
		require.NotEmpty(g.T, g.Env(fake.Hosts[2]))
	})
}
