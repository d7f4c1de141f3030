package engine_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
)

// A slowDonor sends a snapshot in four parts, after a pause of a little over a second each.
type slowDonor struct {
	observe.Etcd
	downloads *atomic.Int32
	failFirst bool
}

func (d slowDonor) Snapshot(ctx context.Context) (io.ReadCloser, error) {
	if d.downloads.Add(1) == 1 && d.failFirst {
		return nil, errors.New("connection reset")
	}
	from, err := d.Etcd.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	all, _ := io.ReadAll(from)
	r, w := io.Pipe()
	go func() {
		for part := range slices.Chunk(all, len(all)/4+1) {
			if wait.Sleep(ctx, 1100*time.Millisecond) == nil {
				_, _ = w.Write(part)
			}
		}
		_ = w.CloseWithError(ctx.Err())
	}()
	return r, nil
}

// withSlowDonors returns the number of downloads that the operator has started.
func withSlowDonors(op *fake.Operator, failFirst bool) *atomic.Int32 {
	downloads, dial := new(atomic.Int32), op.Site.Dial
	op.Site.Dial = func(ctx context.Context, endpoint string) (observe.Etcd, error) {
		c, err := dial(ctx, endpoint)
		return slowDonor{c, downloads, failFirst}, err
	}
	return downloads
}

func TestSnapshotRecordsItsProgress(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		withSlowDonors(op, false)
		_, err := op.Do(backup.Snapshot{File: g.File(), Since: time.Now()})
		require.NoError(g.T, err)
		var progress []string
		for _, r := range op.Records {
			if r.StepID == plan.StepSnapshot && r.State == journal.Waiting {
				require.Regexp(g.T, `^[0-9.]+ (B|KiB) of [0-9.]+ .iB received$`, r.Detail)
				progress = append(progress, r.Detail)
			}
		}
		require.Len(g.T, slices.Compact(progress), 4)
	})
}

// removeMember edits the clients' files before its snapshot.
func TestSnapshotOverlapsWithEarlierSteps(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		failFirst bool
		pause     time.Duration // at the first change of a file
		downloads int32
	}{
		"is used":                  {downloads: 1},
		"is repeated if it failed": {failFirst: true, downloads: 2},
		"is repeated if it is old": {pause: perform.MaxPrefetchAge + time.Minute, downloads: 2},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 4, func(g *fake.Rig) {
				g.UpWith()
				op := g.Operator()
				downloads, checked := withSlowDonors(op, c.failFirst), 0
				op.Runner.Point = func(p engine.Point) {
					kept := statedir.GlobIn(op.Site.StateDir().SnapshotsDir(), "*.db")
					switch {
					case p.N == 1:
						synctest.Wait()
						require.NotEqual(g.T, plan.StepSnapshot, p.StepID)
						require.EqualValues(g.T, 1, downloads.Load(), "the download has begun")
						time.Sleep(c.pause)
					case p.StepID == plan.StepSnapshot && p.State == journal.Recorded:
						require.Empty(g.T, kept, "nothing is kept before the journal has the step")
					case (p.StepID == plan.StepTransferLeader || p.StepID == plan.StepRemoveMember) && p.State == journal.Began:
						require.Len(g.T, kept, 1)
						_, err := snapshotfile.ReadSnapshot(kept[0])
						require.NoError(g.T, err)
						checked++
					}
				}
				_, err := op.Do(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
				require.NoError(g.T, err)
				require.NotZero(g.T, checked)
				require.Equal(g.T, c.downloads, downloads.Load())
				require.Empty(g.T, statedir.GlobIn(op.Site.StateDir().SnapshotsDir(), "*"+snapshotfile.PartSuffix))
			})
		})
	}
}

func TestRunThatStopsEarlyLeavesNoDownload(t *testing.T) {
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		withSlowDonors(op, false)
		ctx, interrupt := context.WithCancel(context.Background())
		defer interrupt()
		op.Runner.Point = func(p engine.Point) {
			if p.N == 1 {
				require.Len(g.T, statedir.GlobIn(op.Site.StateDir().SnapshotsDir(), "*"+snapshotfile.PartSuffix), 1)
				interrupt()
			}
		}
		_, err := op.DoCtx(ctx, membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
		require.ErrorIs(g.T, err, context.Canceled)
		require.Empty(g.T, statedir.GlobIn(op.Site.StateDir().SnapshotsDir(), "*"))
	})
}

func TestOnlyAbandonedDownloadsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "killed.db.part"), []byte("half"), 0o600))
	d, err := perform.StartDownload(t.Context(), filepath.Join(dir, "running.db"), 0, func(ctx context.Context, _ io.Writer) error {
		<-ctx.Done()
		return ctx.Err()
	})
	require.NoError(t, err)
	defer d.Discard()
	perform.RemoveAbandonedDownloads(dir)
	require.Equal(t, []string{filepath.Join(dir, "running.db.part")}, statedir.GlobIn(dir, "*"))
}

func TestTrailerCheckTakesWritesOfAnySize(t *testing.T) {
	snapshot := fake.SnapshotBytes()
	for _, size := range []int{1, 31, 32, 33, 4096, len(snapshot)} {
		sum := datadir.NewTrailerCheck()
		for part := range slices.Chunk(snapshot, size) {
			_, _ = sum.Write(part)
		}
		saved, err := sum.Result()
		require.NoError(t, err, size)
		require.Equal(t, plan.Digest(string(snapshot)), saved.File[:12], size)
	}
}

// bbolt would hand out a page that is in use, or never use a free one again.
func TestFreelistMustMatchTheTree(t *testing.T) {
	sound := fake.SnapshotBytes()
	sound = sound[:len(sound)-32]
	pageSize := os.Getpagesize()
	order := binary.NativeEndian
	meta := sound[16:]
	if other := sound[pageSize+16:]; order.Uint64(other[48:]) > order.Uint64(meta[48:]) {
		meta = other
	}
	root, freelist := order.Uint64(meta[16:]), int(order.Uint64(meta[32:]))*pageSize
	for want, damage := range map[string]func(page []byte){
		"it is used twice":      func(page []byte) { order.PutUint64(page[16:], root) },
		"neither used nor free": func(page []byte) { order.PutUint16(page[10:], 0) },
	} {
		body := slices.Clone(sound)
		damage(body[freelist:])
		_, err := fake.ReadBackup(t, t.TempDir(), fake.WithSum(body))
		require.ErrorIs(t, err, snapshotfile.ErrSnapshot)
		require.ErrorContains(t, err, want)
	}
}
