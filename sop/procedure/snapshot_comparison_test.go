package procedure_test

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestABackupComesFromAMemberThatAgreesWithTheOthers(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		backUp := func(name string) view.View {
			time.Sleep(time.Second)
			op := g.Operator()
			op.Site.Throwaway = func(context.Context, string) (int64, uint32, error) { return 0, 0, nil }
			return g.MustAs(op, procedure.Snapshot{File: filepath.Join(t.TempDir(), name)}).View
		}
		v := backUp("first.db")
		require.Len(t, v.Admin.Snapshot.Comparison.Agree, 1)
		source := step.SnapshotSources(v)[0]

		g.Etcd().Hashes[source.ID] = 1
		v = backUp("second.db")
		require.NotContains(t, v.Admin.Snapshot.From, v.HostOf(source))
		require.Equal(t, []string{v.HostOf(source)}, v.Admin.Snapshot.Comparison.Differ)
		require.True(t, v.Admin.Snapshot.Comparison.IsConfirmed())
		require.ErrorContains(t, view.DivergenceEvidence(v, v.HostOf(source)), "the backup of")

		delete(g.Etcd().Hashes, source.ID)
		require.Empty(t, backUp("third.db").Admin.Outvoted, "a member that agrees again is not reported")
	})
}
