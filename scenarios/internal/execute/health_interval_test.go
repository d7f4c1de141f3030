package execute

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/internal/backend"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/sop"
)

func TestWhichScriptsStartEarly(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"list.sh": "etcdctl member list", "add.sh": "etcdctl member add x", "remove.py": "c.remove_member(1)"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	for command, early := range map[string]bool{
		"script true": true, "script ./list.sh": true, "restart": false, "script bash add.sh": false, "script python3 remove.py": false,
		"script curl $URL/v3/cluster/member/add": false, "script etcdrill migrate": false,
	} {
		require.Equal(t, early, mayStartEarly(scenario.Scenario{Procedure: command, Dir: dir}), command)
	}
}

type labWithLog struct {
	backend.Lab
	log string
}

func (l *labWithLog) Logs(_ context.Context, _ string, to io.Writer) error {
	_, err := io.WriteString(to, l.log)
	return err
}

func TestEarlyStartNeedsProofFromTheLogs(t *testing.T) {
	const refusal = "rejecting member add request; local member has not been connected to majority peers"
	line := func(after time.Duration, level, text string) string {
		return fmt.Sprintf(`{"level":%q,"ts":%q,"msg":%q}`+"\n", level, time.Now().Add(after).Format(time.RFC3339Nano), text)
	}
	synctest.Test(t, func(t *testing.T) {
		start := func(log string) (*Executor, *labWithLog, time.Duration) {
			lab, began := &labWithLog{log: log}, time.Now()
			ex := &Executor{Evidence: judge.Evidence{Rig: &rig.Rig{Backend: lab}, Members: []string{"a"}}, lastChange: began, early: &earlyStart{allowed: true}}
			require.NoError(t, ex.awaitHealthInterval(t.Context()))
			return ex, lab, time.Since(began)
		}
		_, _, waited := start(line(-time.Second, "error", "this member logs no warnings"))
		require.Greater(t, waited, sop.HealthInterval)

		started := line(-time.Second, "info", "ready")
		ex, lab, waited := start(started)
		require.Zero(t, waited)
		for log, mattered := range map[string]bool{
			started: false,
			started + line(time.Second, "warn", refusal):     true,
			started + line(time.Minute, "warn", refusal):     false, // the script's own doing
			line(time.Second, "info", "the log was rotated"): true,
		} {
			lab.log = log
			ex.early.review(t.Context(), ex.Rig)
			require.Equal(t, mattered, ex.early.mattered, log)
		}
	})
}
