package sop

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Two clusters in one inventory share a journal directory. A run that was interrupted, removed
// a member or started on one cluster does not count for the other. Journals of earlier
// versions have no group and count for both.
func TestJournalsOfAnotherGroup(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	began := now.Add(-time.Minute)
	for i, p := range []Procedure{MoveLeadership{From: hosts[0]}, Restart{}, RemoveMember{Host: hosts[1]}} {
		s := &Site{State: dir, Group: "b", Now: func() time.Time { return began }}
		file, err := s.BeginRun(RunName(began.Add(time.Duration(i)), p))
		require.NoError(t, err)
		r := &Runner{Site: s, Journal: file}
		r.initState()
		require.NoError(t, r.record(Record{Procedure: p.String(), State: Recorded}))
		require.NoError(t, file.Close())
	}
	for group, own := range map[string]bool{"a": false, "b": true} {
		s := &Site{State: dir, Group: group, Now: time.Now}
		_, moved := s.CutOffMove(now)
		require.Equal(t, own, moved)
		_, restarted := s.CutOff("restart", now)
		require.Equal(t, own, restarted)
		removed, _, begun := s.past()
		require.Equal(t, own, len(removed) == 1)
		require.Equal(t, own, len(begun) == 3)
	}
	for _, name := range inside((&Site{State: dir}).RunsDir(), "*/journal.jsonl") {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(name, []byte(strings.Replace(string(text), `"group":"b",`, "", 1)), 0o600))
	}
	_, moved := (&Site{State: dir, Group: "a"}).CutOffMove(now)
	require.True(t, moved)
}

// A failed write leaves the previous content intact.
func TestWhatIsNotedIsWhole(t *testing.T) {
	s := &Site{State: t.TempDir()}
	require.NoError(t, s.remember(0xa1))
	require.NoError(t, os.Mkdir(s.idPath()+".part", 0o700)) // fails the write, like a full disk
	require.Error(t, s.remember(0xb2))
	require.EqualValues(t, 0xa1, s.rememberedID())
}
