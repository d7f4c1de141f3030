package procedure_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
)

func TestRestart(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		time.Sleep(time.Second)
		var order []string
		most := 0
		g.World.Hazards = func(where, what string) fake.Fault {
			if strings.HasPrefix(what, "systemctl restart") {
				order = append(order, where)
			}
			down := 0
			for _, m := range g.World.Machines {
				if m.Files[fake.WantsPath] != nil && (m.Proc == nil || !m.Proc.Ready) {
					down++
				}
			}
			most = max(most, down)
			return fake.Fault{}
		}
		p := maintenance.Restart{Since: time.Now(), Soak: 2 * time.Second}
		before := map[string]int{}
		for _, h := range fake.Hosts[:3] {
			before[h] = g.World.Machines[h].Proc.Pid
		}
		g.Must(p)
		require.Equal(g.T, []string{fake.Hosts[1], fake.Hosts[2], fake.Hosts[0]}, order, "the leader comes last")
		require.Equal(g.T, 1, most, "one at a time")
		require.Contains(g.T, strings.Join(g.World.Sent, "\n"), "move at "+fake.Hosts[0])
		for _, h := range fake.Hosts[:3] {
			require.NotEqual(g.T, before[h], g.World.Machines[h].Proc.Pid)
		}
		g.NothingToDo(p)
		time.Sleep(time.Second)
		res := g.Must(maintenance.Restart{Since: time.Now(), Soak: 0})
		require.False(g.T, res.Plan.Empty(), "another restart is another event")
	})
}

// When an interrupted restart is resumed, a member whose configuration file changed in the
// meantime is restarted again.
func TestRestartAgainWhereTheFileWasChanged(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		since := time.Now()
		time.Sleep(time.Second)
		g.KillAtNth(maintenance.Restart{Since: since}, "restart etcd", 2)
		pids := etcdPIDs(g)
		time.Sleep(time.Minute)
		conf := g.World.Machines[fake.Hosts[0]].Files[config.ConfPath]
		conf.Since = time.Now()
		time.Sleep(time.Second)
		g.Must(maintenance.Restart{Since: since})
		for i, h := range fake.Hosts[:3] {
			require.NotEqual(g.T, pids[i], etcdPIDs(g)[i], h)
		}
		pids = etcdPIDs(g)
		g.Must(maintenance.Restart{Since: since})
		require.Equal(g.T, pids, etcdPIDs(g))
	})
}
