package rehearsals

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
)

// A twin is prepared so that a maintenance procedure has work to do on it. If a snapshot is
// given, the twin also has production's data.
func TestRehearseMaintenance(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "s.db")
	t.Run("production", func(t *testing.T) {
		rig := labtest.Build(t, labtest.ThreeHosts)
		labtest.MustRun(t, rig, labtest.CreateWithNewToken(t, nil, nil))
		labtest.On(rig).Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
			_, err := c.Put(ctx, "/data", strings.Repeat("x", 1<<20))
			require.NoError(t, err)
		})
		labtest.MustRun(t, rig, backup.Snapshot{File: file, Since: time.Now()})
	})
	for name, c := range map[string]struct {
		args  []string
		does  string // an expected step; empty if there is nothing to do
		holds bool   // the twin has production's data
	}{
		"move the leader": {args: []string{"moveLeader"}, does: "transfer the leadership", holds: true},
		"defragment":      {args: []string{"defrag"}},
		"compact":         {args: []string{"compact", "-revision=48211"}, does: "compact"},
		"rotate":          {args: []string{"rotateCerts"}, does: "issue the certificate", holds: true},
		"another CA":      {args: []string{"rotateCerts", "-ca=trust"}, does: "restart etcd"},
		"sign":            {args: []string{"rotateCerts", "-ca=sign"}, does: "issue the certificate"},
		"retire":          {args: []string{"rotateCerts", "-ca=retire"}, does: "archive the CA's files"},
		"disarm":          {args: []string{"alarm:disarm"}},
		"client env":      {args: []string{"clientEnv", "-notafter=00:00"}, does: "write etcdctl.sh"},
		"enable auth":     {args: []string{"enableAuth"}, does: "enable authentication", holds: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			spec := rehearse.RehearseSpec{
				Inventory: []byte(labtest.ThreeHosts), Args: c.args, Revision: 50_000,
				LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Seed: 3, Rate: labtest.Rate, Report: os.Stderr},
			}
			if c.holds {
				spec.Snapshot = file
			}
			sum, err := rehearse.Rehearse(t.Context(), spec)
			require.NoError(t, err)
			require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
			require.Zero(t, sum.LostWrites)
			require.Positive(t, sum.AckedWrites)
			p := sum.Procedures[len(sum.Procedures)-1]
			require.True(t, p.UnderLoad)
			require.Equal(t, c.holds, len(sum.Expect) > 0, "what the data lets one expect")
			if c.does == "" {
				require.Empty(t, p.Steps)
				return
			}
			require.Contains(t, strings.Join(labtest.Titles(p.Steps), "\n"), c.does)
		})
	}
}

// The duration of a defragmentation is measured with the user's own data, including its free
// space.
func TestRehearseDefragWithData(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts)
	labtest.MustRun(t, rig, labtest.CreateWithNewToken(t, nil, nil))
	labtest.On(rig).Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
		for range 24 {
			_, err := c.Put(ctx, "/waste", strings.Repeat("x", 1<<20))
			require.NoError(t, err)
		}
		r, err := c.Delete(ctx, "/waste")
		require.NoError(t, err)
		_, err = c.Compact(ctx, r.Header.Revision, clientv3.WithCompactPhysical())
		require.NoError(t, err)
	})
	file := filepath.Join(t.TempDir(), "s.db")
	labtest.MustRun(t, rig, backup.Snapshot{File: file, Since: time.Now()})
	for _, args := range [][]string{{"defrag", "-least=1MiB"}, {"compact", "-keep=5"}} {
		sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
			Inventory: []byte(labtest.ThreeHosts), Args: append(args, "-snapshot="+file), Snapshot: file, Revision: 26,
			LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Seed: 3, Rate: labtest.Rate, Report: os.Stderr},
		})
		require.NoError(t, err)
		require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
		p := sum.Procedures[len(sum.Procedures)-1]
		require.NotContains(t, p.Command, "-snapshot")
		require.NotEmpty(t, p.Steps)
		require.NotEmpty(t, sum.Expect)
	}
}
