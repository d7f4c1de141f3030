package incidents

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// In start-behind-partition, the wiped members sometimes elect a leader that commits nothing. This
// test writes that state, which chance decides there. A start of the stopped member is bad advice.
func TestWipedMembersAreFoundAfterTheirElection(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	in, err := incident.Parse("5 pigsty new records; stop 0; partition 1 2 3; reinstall 2 3 4")
	require.NoError(t, err)
	s, _ := newSimulation(t, in.Cluster)
	s.write()
	for _, e := range in.Events {
		s.damage(e)
	}
	s.settle()
	wiped := s.hosts[2:5]
	for _, h := range wiped {
		require.NoError(t, s.Rig.Lab.Host(h).Do(t.Context(), host.Systemctl{Verb: host.Stop, Unit: config.UnitName}))
		appendEntryOfNewLeader(t, s.dataFile(h, "wal"))
	}
	s.healNetwork()

	due, err := judge.NeedingAction(s.etcdrill(nil, "status", "-json", "-check"))
	require.NoError(t, err)
	require.Equal(t, "majority-lost", due[0].ID, "%s: %s", due[0].Message, due[0].Remedy)
	var found []string
	for _, d := range due {
		if d.ID == "member-wiped" {
			found = append(found, d.Host)
		}
	}
	require.ElementsMatch(t, wiped, found)
	s.incident = in
	require.NoError(t, s.followStatus())
}

// appendEntryOfNewLeader adds an empty entry of the next term to a WAL, and does not commit it.
func appendEntryOfNewLeader(t *testing.T, dir string) {
	log, err := wal.Open(nil, dir, &walpb.Snapshot{Index: new(uint64(0)), Term: new(uint64(0))})
	require.NoError(t, err)
	_, state, entries, err := log.ReadAll()
	require.NoError(t, err)
	state.Term = new(state.GetTerm() + 1)
	entry := &raftpb.Entry{Term: state.Term, Index: new(entries[len(entries)-1].GetIndex() + 1)}
	require.NoError(t, log.Save(state, []*raftpb.Entry{entry}))
	require.NoError(t, log.Close())
}
