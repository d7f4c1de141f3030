package observe_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
)

// Two clusters in one inventory share a journal directory. A run that was interrupted, removed
// a member or started on one cluster does not count for the other. Journals of earlier
// versions have no group and count for both.
func TestJournalsOfAnotherGroup(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	began := now.Add(-time.Minute)
	for i, p := range []plan.Procedure{maintenance.MoveLeadership{From: fake.Hosts[0]}, maintenance.Restart{}, membership.RemoveMember{Host: fake.Hosts[1]}} {
		s := (&observe.Site{State: dir, Group: "b", Now: func() time.Time { return began }}).Observer()
		file, err := s.StateDir().BeginRun(journal.RunName(began.Add(time.Duration(i)), p, plan.TraitsOf(p).Subjects))
		require.NoError(t, err)
		r := &engine.Runner{Site: s.Site, Journal: file}
		r.InitState()
		require.NoError(t, r.Record(journal.Record{Procedure: p.String(), State: journal.Recorded}))
		require.NoError(t, file.Close())
	}
	for group, own := range map[string]bool{"a": false, "b": true} {
		s := (&observe.Site{State: dir, Group: group, Now: time.Now}).Observer()
		_, moved := maintenance.InterruptedMove(s.StateDir().HistoryOf("moveLeader"), now)
		require.Equal(t, own, moved)
		_, restarted := s.StateDir().HistoryOf("restart").InterruptedAt("restart", now)
		require.Equal(t, own, restarted)
		removed, _, begun := s.StateDir().History().Memberships()
		require.Equal(t, own, len(removed) == 1)
		require.Equal(t, own, len(begun) == 3)
	}
	for _, name := range statedir.GlobIn(statedir.Dir{Path: dir}.RunsDir(), "*/journal.jsonl") {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(name, []byte(strings.Replace(string(text), `"group":"b",`, "", 1)), 0o600))
	}
	_, moved := maintenance.InterruptedMove(statedir.Dir{Path: dir, Group: "a"}.HistoryOf("moveLeader"), now)
	require.True(t, moved)
}

// A record is replaced and never written in place, so a failed write leaves the previous content intact.
func TestWhatIsNotedIsWhole(t *testing.T) {
	s := (&observe.Site{State: t.TempDir()}).Observer()
	require.NoError(t, s.StateDir().RecordClusterID(0xa1))
	previous := statedir.Dir{Path: t.TempDir()}
	require.NoError(t, os.Link(s.StateDir().ClusterIDPath(), previous.ClusterIDPath()))
	require.NoError(t, s.StateDir().RecordClusterID(0xb2))
	require.EqualValues(t, 0xb2, s.StateDir().RecordedClusterID())
	require.EqualValues(t, 0xa1, previous.RecordedClusterID())
}
