package statedir_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
)

func TestOnlyJournalsOfRoutineBackupsAreDeleted(t *testing.T) {
	d := statedir.Dir{Path: t.TempDir(), Group: "etcd"}
	write := func(hour int, name, procedure string) string {
		run := journal.RunStamp(time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC)) + "-" + name
		require.NoError(t, os.MkdirAll(filepath.Join(d.RunsDir(), run), 0o700))
		content := `{"procedure":"` + procedure + `","state":"began","detail":"cluster 1, plan ab12, reason: CHG-1, urgent"}` + "\n" +
			`{"procedure":"` + procedure + `","state":"recorded","step":1,"act_host":"a"}` + "\n"
		file := filepath.Join(d.RunsDir(), run, "journal.jsonl")
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		return file
	}
	stay := []string{
		write(0, "addMember-snapshot", "addMember snapshot"),
		write(1, "snapshot", "snapshot /rescued.db -survivors"),
	}
	oldest := write(2, "snapshot", "snapshot /backups/")
	for hour := range statedir.BackupRunsToKeep {
		stay = append(stay, write(3+hour, "snapshot", "snapshot /backups/"))
	}
	d.PruneBackupRuns()
	require.NoDirExists(t, filepath.Dir(oldest))
	for _, file := range stay {
		require.FileExists(t, file)
	}

	require.Len(t, d.History(), 1)
	runs, damage := d.Summaries()
	require.Empty(t, damage)
	require.Equal(t, []journal.Summary{{
		Invocation: journal.Invocation{Command: "addMember snapshot", Reason: "CHG-1, urgent"},
		Plan:       "ab12", Changed: true, Hosts: []string{"a"}, Result: journal.ResultUnfinished,
	}}, runs, "a journal of b290c77 has no invocation")
}
