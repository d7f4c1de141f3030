package procedure_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestMoveLeader(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		time.Sleep(time.Second)
		p := maintenance.MoveLeadership{To: fake.Hosts[2]}
		g.Must(p)
		require.Equal(g.T, g.IDOn(fake.Hosts[2]), g.Etcd().Leader)
		g.NothingToDo(p)
		away := maintenance.MoveLeadership{From: fake.Hosts[2]}
		g.Must(away)
		require.NotEqual(g.T, g.IDOn(fake.Hosts[2]), g.Etcd().Leader)
		g.NothingToDo(away)

		// From is empty if there was no leader when the command was issued. This is refused,
		// because the current leader may be the one that should step down.
		g.Refusal(g.Operator(), maintenance.MoveLeadership{}, "heir")
		g.Refusal(g.Operator(), maintenance.MoveLeadership{To: fake.Hosts[4]}, "known-host")
		g.Refusal(g.Operator(), maintenance.MoveLeadership{To: "no host"}, "valid-host")
		g.Refusal(g.Operator(), maintenance.MoveLeadership{To: "a/b:c:d"}, "valid-host")
		// With one member dead, the leadership can still be transferred, but not to the dead
		// member.
		g.Lead(fake.Hosts[0])
		g.World.Machines[fake.Hosts[2]].PowerOff()
		time.Sleep(6 * time.Second)
		r := g.Refusal(g.Operator(), maintenance.MoveLeadership{To: fake.Hosts[2]}, "heir")
		require.Equal(g.T, fake.Hosts[2], r.Host)
		g.Must(maintenance.MoveLeadership{To: fake.Hosts[1]})
		require.Equal(g.T, g.IDOn(fake.Hosts[1]), g.Etcd().Leader)
	})
}

// A transfer to the most up-to-date follower is not done twice. A run that was interrupted
// after its change is resumed.
func TestMoveLeaderCutOff(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		time.Sleep(time.Second)
		op := g.Operator()
		_, ok := maintenance.InterruptedMove(op.Site.StateDir().HistoryOf("moveLeader"), time.Now())
		require.False(g.T, ok)
		for n := 1; ; n++ {
			op = g.Operator()
			died, at, err := op.DieAt(n, maintenance.MoveLeadership{From: fake.Hosts[0]})
			require.NoError(g.T, err)
			if !died {
				break
			}
			p, ok := maintenance.InterruptedMove(g.Operator().Site.StateDir().HistoryOf("moveLeader"), time.Now())
			require.Equal(g.T, at.State != journal.Began, ok, "%+v", at)
			if ok {
				require.Equal(g.T, maintenance.MoveLeadership{From: fake.Hosts[0]}, p)
			}
		}
		_, ok = maintenance.InterruptedMove(g.Operator().Site.StateDir().HistoryOf("moveLeader"), time.Now())
		require.False(g.T, ok, "it was finished")
		require.Equal(g.T, []string{fake.Hosts[0]}, g.Did("move"), "once")
	})
}
