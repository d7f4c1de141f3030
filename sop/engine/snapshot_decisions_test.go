package engine

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/engine/runnotes"
	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestWhichSnapshotIsPrefetched(t *testing.T) {
	isPrefetched := func(a plan.SaveSnapshot, before ...plan.Step) bool {
		_, ok := snapshotToPrefetch(planOf(append(before, stepOf(a))...), Voters(3).View())
		return ok
	}
	install := stepOf(onC(host.InstallPackage{}))
	require.True(t, isPrefetched(plan.SaveSnapshot{}, install))
	require.False(t, isPrefetched(plan.SaveSnapshot{}), "there is nothing to overlap it with")
	require.False(t, isPrefetched(plan.SaveSnapshot{To: "backup.db"}, install), "the user's own file")
	require.False(t, isPrefetched(plan.SaveSnapshot{}, install, stepOf(plan.Expel{})), "the members change first")
}

func TestPrefetchedSnapshotIsUsedOnlyIfItIsCurrent(t *testing.T) {
	for _, c := range []struct {
		situation string
		view      view.View
		edit      func(d *perform.MemberDownload)
		want      bool
	}{
		{"nothing has changed", Voters(3).View(), func(*perform.MemberDownload) {}, true},
		{"an earlier step has taken it", Voters(3).View(), func(d *perform.MemberDownload) { d.Discard() }, false},
		{"its download has failed", Voters(3).View(), func(d *perform.MemberDownload) { d.Err = errStub }, false},
		{"it is too old", Voters(3).View(), func(d *perform.MemberDownload) { d.Ended = Now().Add(-perform.MaxPrefetchAge) }, false},
		{"it is of another cluster", Voters(3).View(), func(d *perform.MemberDownload) { d.Cluster = OtherClusterID }, false},
		{"a member was added", Voters(4).View(), func(*perform.MemberDownload) {}, false},
		{"its source has turned out to be corrupt", Voters(3).Corrupt(C).View(), func(*perform.MemberDownload) {}, false},
	} {
		t.Run(c.situation, func(t *testing.T) {
			part, err := os.Create(filepath.Join(t.TempDir(), "part"))
			require.NoError(t, err)
			d := &perform.MemberDownload{Download: &perform.Download{Part: part, Cancel: func() {}, Done: make(chan struct{})},
				From: view.Look{MemberID: IDOf(C)}, Cluster: ClusterID, Members: Voters(3).View().IDs(), Ended: Now()}
			close(d.Done)
			defer d.Discard()
			c.edit(d)
			ctx := context.WithValue(t.Context(), perform.PrefetchKey{}, d)
			require.Equal(t, c.want, perform.AwaitPrefetch(ctx, (&observe.Site{Now: Now}).Observer(), plan.SaveSnapshot{}, c.view) != nil)
		})
	}
}

func TestWhenAnotherDonorIsTried(t *testing.T) {
	for _, c := range []struct {
		situation string
		ctx       context.Context
		failure   error
		want      bool
	}{
		{"the data is damaged", t.Context(), perform.WithDonor(snapshotfile.ErrSnapshot, C, false), true},
		{"the user has chosen that data", t.Context(), perform.WithDonor(snapshotfile.ErrSnapshot, C, true), false},
		{"the connection has failed", t.Context(), perform.WithDonor(errStub, C, false), false},
		{"the user has pressed Ctrl-C", canceled(), perform.WithDonor(snapshotfile.ErrSnapshot, C, false), false},
	} {
		t.Run(c.situation, func(t *testing.T) {
			err := newStubRun(t, Voters(3).View()).planAgainOrFail(c.ctx, c.failure)
			require.Equal(t, c.want, errors.Is(err, errPlanAgain))
		})
	}
}

func TestOnlySourceOfASnapshot(t *testing.T) {
	isUsed := func(chosen bool) func(view.View) bool {
		return func(v view.View) bool {
			_, err := perform.PickSnapshotSource(t.Context(), nil, plan.WithDonorChosen(plan.SaveSnapshot{From: C, Only: true}, chosen), v)
			return err == nil
		}
	}
	row := Rows(t, isUsed(false))
	row("a surviving voter", Voters(3), true)
	row("another cluster answers in its place", Voters(3).InOtherCluster(C), false)
	row = Rows(t, isUsed(true))
	row("the user has chosen the other cluster", Voters(3).InOtherCluster(C), true)
	row("the chosen member is down", Voters(3).Stop(C), false)
}

func TestNoteOnASnapshotWithoutKeys(t *testing.T) {
	empty := Voters(1).Edit(OnAdminHost(func(a *view.AdminView) { a.Snapshot = &view.Saved{} })).View()
	saved := planOf(plan.Step{Until: isDone})
	require.Len(t, runnotes.UnrestorableNotes(saved, empty), 1)
	require.Empty(t, runnotes.UnrestorableNotes(saved, Voters(1).View()), "there is no snapshot")
	require.Empty(t, runnotes.UnrestorableNotes(plan.Plan{}, empty), "the run was refused, so it is an older one")
	require.Empty(t, runnotes.UnrestorableNotes(planOf(plan.Step{}), empty), "the run has failed, so it is an older one")
}

func TestSeedMustBeRecorded(t *testing.T) {
	_, err := perform.RecordedSeed(Voters(1).View(), "")
	require.NoError(t, err, "a cluster without a seed")
	_, err = perform.RecordedSeed(Voters(1).View(), "token")
	require.ErrorContains(t, err, "not recorded")
}

func TestUserOfAnInterruptedRunIsKept(t *testing.T) {
	require.False(t, perform.FailedToAdd(nil))
	require.False(t, perform.FailedToAdd(rpctypes.ErrGRPCRoleAlreadyExist))
	require.False(t, perform.FailedToAdd(rpctypes.ErrGRPCUserAlreadyExist))
	require.True(t, perform.FailedToAdd(rpctypes.ErrGRPCPermissionDenied))
}

func TestSnapshotOfAStoppedMember(t *testing.T) {
	fetch := func(a plan.BringSnapshot) error {
		r := newStubRun(t, Voters(3).Stop().View())
		a.Host, a.To = C, filepath.Join(r.observer.State, "backup.db")
		_, err := perform.SnapshotFromBackend(t.Context(), r.observer, a, r.view)
		require.NoFileExists(t, a.To)
		return err
	}
	require.ErrorContains(t, fetch(plan.BringSnapshot{}), "has not been read", "a survivor is chosen by its WAL")
	for _, index := range []uint64{0, 9} { // the stub sends an empty file
		err := fetch(plan.WithCopyChosen(plan.BringSnapshot{Index: index}, true))
		require.ErrorIs(t, err, snapshotfile.ErrSnapshot, "the user's choice needs no WAL")
		require.NotContains(t, err.Error(), "applied index")
	}
}
