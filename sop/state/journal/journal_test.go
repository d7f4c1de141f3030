package journal_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestReadJournal(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal.jsonl")
	j, err := journal.OpenJournal(path)
	require.NoError(t, err)
	began := time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC)
	var want []journal.Record
	for i := range 3 {
		r := journal.Record{Time: began, Run: "r", Procedure: "addMember 10.10.10.13", Seq: i + 1, Step: i, State: journal.Recorded, StepID: plan.StepAddLearner, Title: "add as learner", Act: "add", Took: time.Second}
		want = append(want, r)
		require.NoError(t, j.Append(r))
	}
	require.NoError(t, j.Close())
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, 3, bytes.Count(content, []byte("\n")), "a line each")
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())

	got, err := journal.ReadJournal(bytes.NewReader(content))
	require.NoError(t, err)
	require.Equal(t, want, got)
	// A truncated last line is ignored, wherever it is cut: its action was never performed.
	last := bytes.LastIndexByte(content[:len(content)-1], '\n') + 1
	for cut := last; cut < len(content)-1; cut++ {
		got, err := journal.ReadJournal(bytes.NewReader(content[:cut]))
		require.NoError(t, err, "cut off at %d", cut)
		require.Equal(t, want[:2], got, "cut off at %d", cut)
	}
	// A corrupt line in the middle is an error, and the other records are returned.
	broken := bytes.Replace(content, []byte(`"seq":2`), []byte(`"seq":"x"`), 1)
	got, err = journal.ReadJournal(bytes.NewReader(broken))
	require.ErrorContains(t, err, "line 2 ")
	require.Equal(t, []journal.Record{want[0], want[2]}, got)
	// So is one that was cut short, wherever that is.
	second := bytes.IndexByte(content, '\n') + 1
	for cut := second + 1; cut < last-1; cut++ {
		got, err := journal.ReadJournal(bytes.NewReader(slices.Concat(content[:cut], content[last-1:])))
		require.Error(t, err, "cut off at %d", cut)
		require.Equal(t, []journal.Record{want[0], want[2]}, got, "cut off at %d", cut)
	}
	// Reopening the journal appends to it and never truncates it.
	j, err = journal.OpenJournal(path)
	require.NoError(t, err)
	require.NoError(t, j.Append(want[0]))
	require.NoError(t, j.Close())
	longer, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, bytes.HasPrefix(longer, content))
	// Appending to a closed journal is an error.
	require.Error(t, j.Append(want[0]))
}

// The first journal is authoritative: the others get a record only if the first accepted it.
func TestTee(t *testing.T) {
	full := errors.New("no space left on device")
	var second []journal.Record
	j := journal.Tee(journal.JournalFunc(func(journal.Record) error { return full }), journal.JournalFunc(func(r journal.Record) error { second = append(second, r); return nil }))
	require.ErrorIs(t, j.Append(journal.Record{}), full)
	require.Empty(t, second, "no other journal sees what the first could not take")
	var first []journal.Record
	j = journal.Tee(journal.JournalFunc(func(r journal.Record) error { first = append(first, r); return nil }), journal.JournalFunc(func(r journal.Record) error { second = append(second, r); return nil }))
	require.NoError(t, j.Append(journal.Record{Seq: 7}))
	require.Equal(t, first, second)
}
