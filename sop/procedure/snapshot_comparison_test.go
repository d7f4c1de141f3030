package procedure_test

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestABackupComesFromAMemberThatAgreesWithTheOthers(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Etcd().Revision = 100_000 // above that of the fake's snapshot
		var damage func()           // happens after the observation, whose own hashes would show it
		backUp := func(name string) view.View {
			time.Sleep(time.Second) // advances the fake clock, so that each backup has its own time
			op := g.Operator()
			op.Site.Throwaway = func(context.Context, string) (int64, uint32, error) { return 0, 0, nil }
			op.On = func(r journal.Record) {
				if r.State == journal.Recorded && damage != nil {
					damage()
				}
			}
			return g.MustAs(op, backup.Snapshot{File: filepath.Join(t.TempDir(), name)}).View
		}
		v := backUp("first.db")
		require.Len(t, v.Admin.Snapshot.Comparison.Agree, 1)
		require.NotNil(t, v.Admin.Snapshot.SourceHash, "%+v", v.Admin.Snapshot)
		source := step.SnapshotSources(v)[0]

		damage = func() { g.Etcd().Hashes[source.ID] = 1 }
		v = backUp("second.db")
		require.NotContains(t, v.Admin.Snapshot.From, v.HostOf(source))
		require.Equal(t, []string{v.HostOf(source)}, v.Admin.Snapshot.Comparison.Differ)
		require.True(t, v.Admin.Snapshot.Comparison.IsConfirmed())
		require.ErrorContains(t, view.DivergenceEvidence(v, v.HostOf(source)), "the backup of")

		damage = nil
		delete(g.Etcd().Hashes, source.ID)
		require.Empty(t, backUp("third.db").Admin.Outvoted, "a member that agrees again is not reported")
	})
}
