package incidents

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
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
	for range 30 { // each later election adds an entry to the new logs, which must stay shorter
		s.write()
	}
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

	requireAllFound := func() {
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
	}
	requireAllFound()

	// Two of them win the vote of the member that has the data. Their leader then panics, because its log is too short.
	for _, h := range wiped[:2] {
		start := host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true}
		require.NoError(t, s.Rig.Lab.Host(h).Do(t.Context(), start))
	}
	hasPanicked := func(h string) bool {
		facts, err := s.Rig.Lab.Host(h).Look(t.Context(), host.Question{Journals: []string{config.UnitName}})
		require.NoError(t, err)
		return strings.Contains(facts.Journals[config.UnitName], "need non-empty snapshot")
	}
	require.True(t, s.until(time.Minute, func() bool { return slices.ContainsFunc(wiped, hasPanicked) }))
	requireAllFound()
	s.incident = in
	require.NoError(t, s.followStatus())
}

// appendEntryOfNewLeader adds an empty entry of a later term to a WAL, and does not commit it.
func appendEntryOfNewLeader(t *testing.T, dir string) {
	log, err := wal.Open(nil, dir, &walpb.Snapshot{Index: new(uint64(0)), Term: new(uint64(0))})
	require.NoError(t, err)
	_, state, entries, err := log.ReadAll()
	require.NoError(t, err)
	state.Term = new(state.GetTerm() + 10)
	entry := &raftpb.Entry{Term: state.Term, Index: new(entries[len(entries)-1].GetIndex() + 1)}
	require.NoError(t, log.Save(state, []*raftpb.Entry{entry}))
	require.NoError(t, log.Close())
}

// Wiped members can found a cluster whose quorum needs a member with the old data. That member answers
// heartbeats, and rejects new raft entries. So the cluster confirms reads, and commits no write.
func TestClusterThatCommitsNothingIsRestored(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	in, err := incident.Parse("3 pigsty new records; partition 0; stop 1 2; reinstall 1 2")
	require.NoError(t, err)
	s, _ := newSimulation(t, in.Cluster)
	s.write()
	for _, e := range in.Events {
		s.damage(e)
	}
	old, stays, leaves := s.hosts[0], s.hosts[1], s.hosts[2]
	commits := func() bool {
		_, isAcknowledged := s.put(stays, "/probe/")
		return isAcknowledged
	}
	// Later terms make the logs conflict, and a longer log keeps the old member from leading.
	for range 3 {
		require.True(t, s.until(time.Minute, func() bool { return s.moveLeader(stays, leaves) }))
		require.True(t, s.until(time.Minute, func() bool { return s.moveLeader(leaves, stays) }))
	}
	for range 30 {
		require.True(t, s.until(time.Minute, commits))
	}
	s.healNetwork()
	systemctl := func(verb host.Verb) {
		require.NoError(t, s.Rig.Lab.Host(leaves).Do(t.Context(), host.Systemctl{Verb: verb, Unit: config.UnitName}))
	}
	// A leader that is elected after the stop confirms no read, so an election means another attempt.
	require.True(t, s.until(3*time.Minute, func() bool {
		systemctl(host.Start)
		require.True(t, s.until(time.Minute, func() bool {
			return s.statusOf(old).GetLeader() != 0 && s.moveLeader(leaves, stays) && commits()
		}))
		systemctl(host.Stop)
		return slices.Contains(s.serving(), stays)
	}))
	require.False(t, commits())
	s.incident = in
	require.NoError(t, s.followStatus())
}

// moveLeader reports whether the member on one host leads already, or has taken over from the other.
func (s *simulation) moveLeader(from, to string) bool {
	heir := s.statusOf(to)
	if heir == nil {
		return false
	}
	return heir.Leader == heir.Header.MemberId || s.ask(from, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.MoveLeader(ctx, heir.Header.MemberId)
		return err
	})
}
