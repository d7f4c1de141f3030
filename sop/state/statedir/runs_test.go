package statedir_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
)

// A rerun continues from the start time of the first interrupted run.
func TestCutOff(t *testing.T) {
	s := statedir.Dir{Path: t.TempDir()}
	base := time.Date(2026, 1, 1, 10, 0, 0, 0, time.UTC)
	run := func(minute int, procedure string, states ...journal.State) {
		at := base.Add(time.Duration(minute) * time.Minute)
		dir := filepath.Join(s.RunsDir(), at.Format("20060102T150405.000Z")+"-"+procedure)
		require.NoError(t, os.MkdirAll(dir, 0o700))
		j, err := journal.OpenJournal(filepath.Join(dir, "journal.jsonl"))
		require.NoError(t, err)
		defer j.Close()
		for _, state := range states {
			require.NoError(t, j.Append(journal.Record{Time: at, Procedure: procedure, State: state}))
		}
	}
	at := func(minute int) (int, bool) {
		began, ok := s.HistoryOf("restart").InterruptedAt("restart", base.Add(time.Duration(minute)*time.Minute))
		return int(began.Sub(base) / time.Minute), ok
	}
	none := func(minute int) {
		t.Helper()
		_, ok := at(minute)
		require.False(t, ok)
	}
	none(0)
	run(1, "restart", journal.Began, journal.Recorded, journal.Finished)
	none(2)
	run(3, "restart", journal.Began, journal.Refused)
	none(4)
	run(5, "restart", journal.Began, journal.Recorded)
	run(6, "status", journal.Began, journal.Finished)
	run(7, "restart", journal.Began, journal.Recorded, journal.Failed)
	run(8, "restart", journal.Began, journal.Refused)
	require.NoError(t, os.Symlink(filepath.Base(base.Add(5*time.Minute).Format("20060102T150405.000Z")+"-restart"), filepath.Join(s.RunsDir(), "latest")))
	began, ok := at(9)
	require.True(t, ok)
	require.Equal(t, 5, began)
	none(9 + 60)
	run(10, "restart", journal.Began, journal.Recorded, journal.Finished)
	none(11)
	// A drill's journal in the same directory is ignored.
	dir := filepath.Join(s.RunsDir(), "20260101T101100.000Z")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "journal.jsonl"), []byte(`{"time":"2026-01-01T10:11:00Z","procedure":"restart","state":"recorded"}`), 0o600))
	none(12)
	// A run dated in the future by a fast clock is ignored, because no process can have
	// started since then.
	run(40, "restart", journal.Began, journal.Recorded)
	none(13)
}

// BenchmarkHistory measures what every command reads at its start, by the number of runs. Each run is a
// snapshot to a file of another name, as from an hourly job.
func BenchmarkHistory(b *testing.B) {
	for _, runs := range []int{876, 26280} {
		b.Run(fmt.Sprint(runs), func(b *testing.B) {
			d := statedir.Dir{Path: b.TempDir()}
			for hour := range runs {
				began := time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC)
				var lines []byte
				for _, state := range []journal.State{journal.Began, journal.Recorded, journal.Answered, journal.Done, journal.Finished} {
					line, err := json.Marshal(journal.Record{Time: began, Procedure: "snapshot " + backupPath(hour), State: state})
					require.NoError(b, err)
					lines = fmt.Appendf(lines, "%s\n", line)
				}
				dir := filepath.Join(d.RunsDir(), journal.RunStamp(began)+"-snapshot")
				require.NoError(b, os.MkdirAll(dir, 0o700))
				require.NoError(b, os.WriteFile(filepath.Join(dir, "journal.jsonl"), lines, 0o600))
			}
			b.ReportAllocs()
			for b.Loop() {
				_, _, begun := d.History().Memberships()
				require.Empty(b, begun)
			}
		})
	}
}
