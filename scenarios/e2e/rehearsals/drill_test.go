package rehearsals

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestDrill(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	out := labtest.OutputDir(t)
	var printed strings.Builder
	sum, err := rehearse.Drill(t.Context(), rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: out, Seed: 7, Rate: labtest.Rate, Report: io.MultiWriter(os.Stderr, &printed)})
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
	require.Zero(t, sum.LostWrites)
	require.Positive(t, sum.AckedWrites)
	require.Positive(t, sum.MaxWriteGapMS)
	require.Regexp(t, `\npass: \d+ acknowledged writes, 0 lost.*\nreport: \S+/report.html\n$`, printed.String())
	require.Regexp(t, `(?s)\nmigrate +pass .*\nrestore +pass `, printed.String())
	for _, p := range sum.Procedures {
		require.Contains(t, printed.String(), "\n"+p.Name+"  ", "the table does not cut a name")
	}

	run := filepath.Join(out, ".etcdrill", "runs", "latest")
	page, err := os.ReadFile(filepath.Join(run, "report.html"))
	require.NoError(t, err)
	for _, want := range []string{"Passed: ", `class="bar leader"`, `class="bar learner"`, "etcdrill rehearse -seed=7"} {
		require.Contains(t, string(page), want)
	}
	content, err := os.ReadFile(filepath.Join(run, "summary.json"))
	require.NoError(t, err)
	// Other programs depend on these JSON keys.
	var fields struct {
		Verdict       *string  `json:"verdict"`
		Seed          *int64   `json:"seed"`
		EtcdVersion   *string  `json:"etcd_version"`
		AckedWrites   *int     `json:"acked_writes"`
		LostWrites    *int     `json:"lost_writes"`
		MaxWriteGapMS *float64 `json:"max_write_gap_ms"`
		Procedures    []struct {
			Name    *string  `json:"name"`
			Verdict *string  `json:"verdict"`
			Seconds *float64 `json:"seconds"`
			Steps   []struct {
				Title         *string  `json:"title"`
				Host          *string  `json:"host"`
				Seconds       *float64 `json:"seconds"`
				MaxWriteGapMS *float64 `json:"max_write_gap_ms"`
				LostWrites    *int     `json:"lost_writes"`
			} `json:"steps"`
		} `json:"procedures"`
	}
	require.NoError(t, json.Unmarshal(content, &fields))
	require.Equal(t, "pass", *fields.Verdict)
	require.Equal(t, int64(7), *fields.Seed)
	require.Regexp(t, `^3\.\d+\.\d+$`, *fields.EtcdVersion)
	require.NotNil(t, fields.AckedWrites)
	require.Zero(t, *fields.LostWrites)
	require.NotNil(t, fields.MaxWriteGapMS)
	steps := 0
	for _, p := range fields.Procedures {
		require.NotEmpty(t, *p.Name)
		require.Equal(t, "pass", *p.Verdict, *p.Name)
		require.Positive(t, *p.Seconds)
		require.NotNil(t, p.Steps, *p.Name)
		for _, s := range p.Steps {
			require.NotEmpty(t, *s.Title)
			require.NotNil(t, s.Host)
			require.NotNil(t, s.Seconds)
			require.NotNil(t, s.MaxWriteGapMS)
			require.NotNil(t, s.LostWrites)
			steps++
		}
	}
	require.Greater(t, steps, 50)

	for _, p := range sum.Procedures {
		require.FileExists(t, filepath.Join(run, p.Output+".out"))
		require.FileExists(t, filepath.Join(run, p.Output+".err"))
		require.Equal(t, strings.HasSuffix(p.Name, ", killed"), p.Killed, p.Name)
	}
	for _, host := range []string{"10.10.10.10", "10.10.10.15"} {
		require.FileExists(t, filepath.Join(run, "members", host+".log"))
	}
	history, err := workload.ReadHistory(filepath.Join(run, "history.jsonl"))
	require.NoError(t, err)
	require.Equal(t, sum.AckedWrites, history.Acked())
	log, err := os.Open(filepath.Join(run, "journal.jsonl"))
	require.NoError(t, err)
	defer log.Close()
	records, err := journal.ReadJournal(log)
	require.NoError(t, err)
	require.Equal(t, "createCluster", records[0].Procedure, "a run that was cut off is never found in here")
}
