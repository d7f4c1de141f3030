package rehearsals

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
)

func TestRehearseAddMember(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
		Inventory: []byte(labtest.ThreeHosts), Args: []string{"addMember", "10.10.10.13", "-rehearse=true"},
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Seed: 3, Rate: labtest.Rate, Report: os.Stderr},
	})
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
	require.Zero(t, sum.LostWrites)
	require.Positive(t, sum.AckedWrites)
	require.Len(t, sum.Procedures, 2)
	require.Contains(t, sum.Text(), "pass (from the inventory only; not a test of production): ")
	add := sum.Procedures[1]
	require.True(t, add.UnderLoad)
	require.NotEmpty(t, add.Steps)
	require.Contains(t, labtest.Titles(add.Steps), "promote to voter")
}

func TestRehearse(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, args := range map[string][]string{
		"create":   {"createCluster"},
		"rebuild":  {"createCluster", "-clean=true"},
		"destroy":  {"destroyCluster", "-confirm=cafe"},
		"purge":    {"purgeCluster"},
		"snapshot": {"snapshot", "/nowhere/x.db"},
		"reload":   {"reloadConfig", "-only=10.10.10.11"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
				Inventory: []byte(labtest.ThreeHosts), Args: args,
				LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Seed: 3, Rate: labtest.Rate, Report: os.Stderr},
			})
			require.NoError(t, err)
			require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
			require.Zero(t, sum.LostWrites)
			require.Positive(t, sum.AckedWrites)
		})
	}
}

// TestRehearseInterrupted interrupts a rehearsal midway. The results so far are saved, the
// verdict is unknown, and no lab is left.
func TestRehearseInterrupted(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	root, out := t.TempDir(), t.TempDir()
	sum, err := rehearse.Rehearse(ctx, rehearse.RehearseSpec{
		Inventory: []byte(labtest.ThreeHosts), Args: []string{"addMember", "10.10.10.13"},
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: root, Out: out, Seed: 3, Rate: labtest.Rate, Report: writerFunc(func(b []byte) {
			if strings.Contains(string(b), "s  addMember") {
				time.AfterFunc(1500*time.Millisecond, interrupt)
			}
		})},
	})
	require.NoError(t, err)
	require.Equal(t, result.Unknown, sum.Verdict, sum.Reasons)
	require.FileExists(t, filepath.Join(sum.Dir, "summary.json"))
	require.FileExists(t, filepath.Join(sum.Dir, "history.jsonl"))
	labs, err := embedded.List(t.Context(), root)
	require.NoError(t, err)
	require.Empty(t, labs)
}

type writerFunc func([]byte)

func (f writerFunc) Write(b []byte) (int, error) { f(b); return len(b), nil }

// A command that production would refuse does not count as rehearsed, and the report gives the
// reason.
func TestRehearseRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
		Inventory: []byte(labtest.ThreeHosts), Args: []string{"removeMember", "10.10.10.99"},
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: t.TempDir(), Seed: 3, Rate: labtest.Rate},
	})
	require.NoError(t, err)
	require.Equal(t, result.Unknown, sum.Verdict)
	require.Contains(t, strings.Join(sum.Reasons, "\n"), "known-host")
}

// The twin is created without the host that is to be added, and then gets production's inventory.
func TestRehearseTwin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	drifted := strings.Replace(labtest.ThreeHosts, "10.10.10.12: { etcd_seq: 3 }\n", "10.10.10.12: { etcd_seq: 3 }\n        10.10.10.13: { etcd_seq: 4 }\n", 1)
	require.NotEqual(t, labtest.ThreeHosts, drifted)
	sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
		Inventory: []byte(drifted), Args: []string{"addMember", "10.10.10.13"},
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: t.TempDir(), Seed: 3, Rate: labtest.Rate, Report: os.Stderr},
	})
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
	require.NotContains(t, labtest.Titles(sum.Procedures[1].Steps), "add to the inventory", "it was listed already")
}

// A twin omits the binaries, packages, versions and keys that exist only in production, and
// the report lists them.
func TestRehearseOfWhatOnlyProductionHas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
		Inventory: []byte(labtest.ThreeHosts + `        etcd_version: 3.4.30
        etcd_binary: /opt/etcd/bin/etcd
        etcd_binary_from: bin/etcd
        etcd_binary_sha256: ` + strings.Repeat("0", 64) + `
        etcd_package: our-etcd
        etcd_package_version: 3.4.30-1*
        etcd_client_cert: /nowhere/production.crt
        etcd_client_key: /nowhere/production.key
        etcd_client_ca: /nowhere/production-ca.crt
`), Args: []string{"addMember", h13}, Cache: "/dev/null/none",
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: t.TempDir(), Seed: 3, Rate: labtest.Rate, Report: os.Stderr},
	})
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
	for _, name := range []string{"etcd_version", "etcd_binary", "etcd_package", "etcd_client_key"} {
		require.Contains(t, strings.Join(sum.Unknown, "\n"), name)
	}
}

// An inventory that differs from the member list is not a violation if the run must not edit
// it.
func TestRehearseApart(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
		Inventory: []byte(labtest.ThreeHosts), Args: []string{"addMember", "10.10.10.13", "-inventory=patch"},
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: t.TempDir(), Seed: 3, Rate: labtest.Rate, Report: os.Stderr},
	})
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
}

// The twin has the data from a snapshot of the real cluster, and the report says what to
// expect in production.
func TestRehearseWithData(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts)
	labtest.MustRun(t, rig, labtest.CreateWithNewToken(t, nil, nil))
	const keys, size = 400, 50_000
	labtest.On(rig).Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
		for i := range keys {
			_, err := c.Put(ctx, fmt.Sprintf("/data/%d", i), strings.Repeat("x", size))
			require.NoError(t, err)
		}
	})
	file := filepath.Join(t.TempDir(), "s.db")
	labtest.MustRun(t, rig, backup.Snapshot{File: file, Since: time.Now()})
	// The hardest form of a backup: compressed, and without a checksum like member/snap/db.
	snapshot, err := os.ReadFile(file)
	require.NoError(t, err)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err = z.Write(snapshot[:len(snapshot)-32])
	require.NoError(t, err)
	require.NoError(t, z.Close())
	file += ".gz"
	require.NoError(t, os.WriteFile(file, packed.Bytes(), 0o600))
	sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
		Inventory: []byte(labtest.ThreeHosts), Args: []string{"addMember", "10.10.10.13", "-rehearse=true", "-snapshot=" + file}, Snapshot: file,
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Seed: 3, Rate: labtest.Rate, Report: os.Stderr},
	})
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
	require.Len(t, sum.Procedures, 3)
	require.Equal(t, "restore the data into the twin", sum.Procedures[1].Name)
	require.NotContains(t, sum.Procedures[2].Command, "-snapshot")
	require.Len(t, sum.Expect, 3)
	require.Regexp(t, `the learner received the (19|2\d)\.\d MiB in`, sum.Expect[2])
	require.Contains(t, strings.Join(sum.Unknown, "\n"), "the data is production's")
}

// Production has authentication enabled, which is Pigsty's default. Its snapshot can be used
// like any other, and is not modified.
func TestRehearseWithUsers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig, _ := labtest.WithUsers(t, "rehearsed-users")
	file := filepath.Join(t.TempDir(), "s.db")
	labtest.MustRun(t, rig, backup.Snapshot{File: file, Since: time.Now()}, labtest.AsUser(rig, "root", labtest.Password))
	was := labtest.SumOfFile(t, file)
	out := t.TempDir()
	for _, c := range []struct {
		args   []string
		expect string
	}{
		{[]string{"replaceMember", h12, h13}, "the learner received the"},
		{[]string{"migrate", strings.Join([]string{h12, h13, h14}, ",")}, "the slowest of 2 learners received the"},
		{[]string{"restore", file}, ""},
	} {
		snapshot := file
		if c.args[0] == "restore" {
			snapshot = ""
		}
		sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
			Inventory: []byte(labtest.ThreeHosts + "        etcd_root_password: " + labtest.Password + "\n"), Args: c.args, Snapshot: snapshot,
			LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: out, Seed: 3, Rate: labtest.Rate, Report: os.Stderr},
		})
		require.NoError(t, err)
		require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
		require.Contains(t, strings.Join(sum.Unknown, "\n"), "disabled in the twin")
		require.Contains(t, strings.Join(sum.Expect, "\n"), c.expect)
	}
	require.Equal(t, was, labtest.SumOfFile(t, file))
	left, err := filepath.Glob(filepath.Join(out, "twin*"))
	require.NoError(t, err)
	require.Empty(t, left, "the copy is gone")
}
