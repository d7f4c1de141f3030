package compat

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/cmd/cli"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The files of 0486b30 are from a lab in which a cluster was created, saved and restored.
// Then 10.10.10.13 was added while the client 10.10.10.9 was down, and a restart was
// killed just before its first change.

// stored unpacks the files of a release.
func stored(t *testing.T, release string) string {
	t.Helper()
	archive, err := zip.OpenReader(filepath.Join("testdata", release, "stored.zip"))
	require.NoError(t, err)
	defer archive.Close()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, archive))
	return dir
}

func find(t *testing.T, dir, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	require.NotEmpty(t, paths, pattern)
	return paths
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return b
}

// requireWhole checks that a value, encoded again, has everything that the stored JSON had.
func requireWhole(t *testing.T, storedJSON []byte, value any) {
	t.Helper()
	decode := func(b []byte) (v any) {
		d := json.NewDecoder(bytes.NewReader(b))
		d.UseNumber()
		require.NoError(t, d.Decode(&v))
		return v
	}
	var within func(path string, old, current any)
	within = func(path string, old, current any) {
		switch old := old.(type) {
		case map[string]any:
			require.IsType(t, old, current, path)
			for key := range old {
				within(path+"."+key, old[key], current.(map[string]any)[key])
			}
		case []any:
			require.Len(t, current, len(old), path)
			for i := range old {
				within(path+"[]", old[i], current.([]any)[i])
			}
		default:
			require.Equal(t, old, current, path)
		}
	}
	again, err := json.Marshal(value)
	require.NoError(t, err)
	within("", decode(storedJSON), decode(again))
}

func TestJournalsOpen(t *testing.T) {
	var journals []string
	for _, release := range []string{"0486b30", "cdc751e", "730d342"} {
		journals = append(journals, find(t, stored(t, release), "*/.etcdrill/runs/*/journal.jsonl")...)
	}
	for _, path := range journals {
		content := read(t, path)
		records, err := journal.ReadJournal(bytes.NewReader(content))
		require.NoError(t, err)
		lines := slices.Collect(bytes.Lines(content))
		require.Len(t, records, len(lines))
		for i, r := range records {
			requireWhole(t, lines[i], r)
			if r.Step > 0 && r.Title != "" {
				require.True(t, r.StepID.Known(), "step ID of %q", r.Title)
			}
			if r.Act != "" {
				require.NotEmpty(t, r.ActKind, "kind of %q", r.Act)
			}
		}
	}
}

func offlineSite(dir string, now time.Time) *observe.Site {
	offline := errors.New("this test has no hosts")
	return &observe.Site{
		Inventory: filepath.Join(dir, "pigsty.yml"), Group: "etcd",
		State: filepath.Join(dir, ".etcdrill"), PKI: filepath.Join(dir, "files", "pki"),
		Now: func() time.Time { return now }, Deadlines: plan.StandardDeadlines(),
		Hosts: func(inventory.Host) (host.Host, error) { return nil, offline },
		Dial:  func(context.Context, string) (observe.Etcd, error) { return nil, offline },
	}
}

func TestAdminStateOpens(t *testing.T) {
	dir := filepath.Join(stored(t, "0486b30"), "admin")
	// The record names its snapshot by an absolute path.
	snapshot := find(t, dir, ".etcdrill/snapshots/*.db")[0]
	record := bytes.ReplaceAll(read(t, snapshot+".json"), []byte("/tmp/lab/etcdrill/labs/fixture"), []byte(dir))
	require.NoError(t, os.WriteFile(snapshot+".json", record, 0o600))

	now := time.Date(2026, 12, 26, 16, 5, 0, 0, time.UTC)
	site := offlineSite(dir, now)
	v, err := site.Observe(t.Context(), view.Scope{})
	require.NoError(t, err)
	a := v.Admin

	require.Equal(t, "cc3f432692cf1add", view.ID(a.ClusterID))
	require.Equal(t, []string{"10.10.10.9"}, a.PendingUpdates, "pending updates")
	require.Contains(t, a.Added, "10.10.10.13")
	requireWhole(t, read(t, filepath.Join(site.State, "restore.etcd")), a.Restoring)
	requireWhole(t, record, a.Snapshot)

	require.Empty(t, a.CAProblem)
	require.NotEmpty(t, a.CA)
	require.ElementsMatch(t, []string{"etcd-1", "etcd-2", "etcd-3", "etcd-4"}, slices.Collect(maps.Keys(a.Issued)))

	began, interrupted := site.Observer().StateDir().History().InterruptedAt("restart", now)
	require.True(t, interrupted, "the killed restart is resumed")
	require.Equal(t, "16:02:58", began.Format(time.TimeOnly))
	_, interrupted = site.Observer().StateDir().History().InterruptedAt("addMember 10.10.10.13", now)
	require.False(t, interrupted)

	saved, err := snapshotfile.ReadSnapshot(snapshot)
	require.NoError(t, err, "the snapshot matches its record")
	require.Equal(t, int64(1000000009), saved.Revision)
	require.Equal(t, a.ClusterID, saved.ClusterID)
}

func TestFilesOnHostsOpen(t *testing.T) {
	etc := filepath.Join(stored(t, "0486b30"), "host", "etc")
	member, err := config.ParseMember(read(t, filepath.Join(etc, "etcd/etcd.conf")))
	require.NoError(t, err)
	require.Equal(t, "etcd-4", member.Name)
	require.Equal(t, "/data/etcd", member.DataDir)
	env, err := config.ParseClientEnv(read(t, filepath.Join(etc, "profile.d/etcdctl.sh")))
	require.NoError(t, err)
	require.Len(t, env.Endpoints, 4)
	unit, err := config.ParseUnit(read(t, filepath.Join(etc, "systemd/system/etcd.service")))
	require.NoError(t, err)
	require.Equal(t, "/usr/bin/etcd", unit.Binary)
}

func TestRunDirectoryOpens(t *testing.T) {
	for release, command := range map[string]string{"0486b30": `title="addMember 10.10.10.13: killed, from`, "cdc751e": `moveLeader`} {
		t.Run(release, func(t *testing.T) { requireRunOpens(t, filepath.Join(stored(t, release), "run"), command) })
	}
}

func requireRunOpens(t *testing.T, dir, command string) {
	summary, err := judge.Check(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, result.Pass, summary.Verdict)
	require.Positive(t, summary.AckedWrites)

	report, err := judge.WriteReport(t.Context(), dir)
	require.NoError(t, err)
	require.Contains(t, string(read(t, report)), command, "its commands are on the timeline")

	content := read(t, filepath.Join(dir, "summary.json"))
	var decoded result.Summary
	require.NoError(t, json.Unmarshal(content, &decoded))
	requireWhole(t, content, decoded)
}

// clientEnv builds its JSON without a type, so its keys are taken from what it prints.
func TestKeysOfClientEnv(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pigsty.yml")
	const nobodyListens = "etcd: { hosts: { 127.0.0.11: { etcd_seq: 1 } }, vars: { etcd_port: 2, ansible_port: 2 } }\n"
	require.NoError(t, os.WriteFile(path, []byte(nobodyListens), 0o600))
	t.Setenv("INVENTORY", path)
	var stdout, stderr strings.Builder
	p := cli.Program{Args: []string{"etcdrill", "clientEnv", "-json"}, Stdout: &stdout, Stderr: &stderr}
	read, err := command.Read(p.Args[1:], target.All())
	require.NoError(t, err)
	calls := read.Calls
	require.NoError(t, p.Run(t.Context(), calls[0]), stderr.String())
	var printed map[string]any
	require.NoError(t, json.Unmarshal([]byte(stdout.String()), &printed))
	require.Subset(t, slices.Collect(maps.Keys(printed)), []string{"endpoints", "cacert", "cert", "key", "warnings"})
}

func TestExitStatuses(t *testing.T) {
	refusal := &plan.Refusal{Safeguard: "quorum"}
	require.Equal(t, 0, output.ExitStatus(nil, true))
	require.Equal(t, 1, output.ExitStatus(refusal, true))
	require.Equal(t, 2, output.ExitStatus(view.ErrInventory, false))
	require.Equal(t, 3, output.ExitStatus(refusal, false))
	require.Equal(t, 4, output.ExitStatus(engine.ErrUndecided, true))
	require.Equal(t, 5, output.ExitStatus(view.ErrInfrastructure, false))
	require.Equal(t, 130, output.ExitStatus(plan.ErrInterrupted, true))
}
