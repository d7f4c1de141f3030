package sop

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
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
)

// A slowDonor sends a snapshot in four parts, after a pause of a little over a second each.
type slowDonor struct {
	Etcd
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
			if sleep(ctx, 1100*time.Millisecond) == nil {
				_, _ = w.Write(part)
			}
		}
		_ = w.CloseWithError(ctx.Err())
	}()
	return r, nil
}

// withSlowDonors returns the number of downloads that the operator has started.
func (op *operator) withSlowDonors(failFirst bool) *atomic.Int32 {
	downloads, dial := new(atomic.Int32), op.Site.Dial
	op.Site.Dial = func(ctx context.Context, endpoint string) (Etcd, error) {
		c, err := dial(ctx, endpoint)
		return slowDonor{c, downloads, failFirst}, err
	}
	return downloads
}

func TestSnapshotRecordsItsProgress(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		op := g.operator()
		op.withSlowDonors(false)
		_, err := op.do(Snapshot{File: g.file(), Since: time.Now()})
		require.NoError(g.t, err)
		var progress []string
		for _, r := range op.records {
			if r.StepID == StepSnapshot && r.State == Waiting {
				require.Regexp(g.t, `^[0-9.]+ (B|KiB) of [0-9.]+ .iB received$`, r.Detail)
				progress = append(progress, r.Detail)
			}
		}
		require.Len(g.t, slices.Compact(progress), 4)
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
		"is repeated if it is old": {pause: prefetchAge + time.Minute, downloads: 2},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 4, func(g *ground) {
				g.up()
				op := g.operator()
				downloads, checked := op.withSlowDonors(c.failFirst), 0
				op.Runner.Point = func(p Point) {
					kept := inside(op.Site.snapshotsDir(), "*.db")
					switch {
					case p.N == 1:
						synctest.Wait()
						require.NotEqual(g.t, StepSnapshot, p.StepID)
						require.EqualValues(g.t, 1, downloads.Load(), "the download has begun")
						time.Sleep(c.pause)
					case p.StepID == StepSnapshot && p.State == Recorded:
						require.Empty(g.t, kept, "nothing is kept before the journal has the step")
					case (p.StepID == StepTransferLeader || p.StepID == StepRemoveMember) && p.State == Began:
						require.Len(g.t, kept, 1)
						_, err := ReadSnapshot(kept[0])
						require.NoError(g.t, err)
						checked++
					}
				}
				_, err := op.do(RemoveMember{Host: hosts[0], Stamp: stampNow()})
				require.NoError(g.t, err)
				require.NotZero(g.t, checked)
				require.Equal(g.t, c.downloads, downloads.Load())
				require.Empty(g.t, inside(op.Site.snapshotsDir(), "*"+partSuffix))
			})
		})
	}
}

func TestRunThatStopsEarlyLeavesNoDownload(t *testing.T) {
	bubble(t, 4, func(g *ground) {
		g.up()
		op := g.operator()
		op.withSlowDonors(false)
		ctx, interrupt := context.WithCancel(context.Background())
		defer interrupt()
		op.Runner.Point = func(p Point) {
			if p.N == 1 {
				require.Len(g.t, inside(op.Site.snapshotsDir(), "*"+partSuffix), 1)
				interrupt()
			}
		}
		_, err := op.doCtx(ctx, RemoveMember{Host: hosts[0], Stamp: stampNow()})
		require.ErrorIs(g.t, err, context.Canceled)
		require.Empty(g.t, inside(op.Site.snapshotsDir(), "*"))
	})
}

func TestOnlyAbandonedDownloadsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "killed.db.part"), []byte("half"), 0o600))
	d, err := startDownload(t.Context(), filepath.Join(dir, "running.db"), 0, func(ctx context.Context, _ io.Writer) error {
		<-ctx.Done()
		return ctx.Err()
	})
	require.NoError(t, err)
	defer d.discard()
	removeAbandonedDownloads(dir)
	require.Equal(t, []string{filepath.Join(dir, "running.db.part")}, inside(dir, "*"))
}

func TestTrailerCheckTakesWritesOfAnySize(t *testing.T) {
	snapshot := snapshotBytes()
	for _, size := range []int{1, 31, 32, 33, 4096, len(snapshot)} {
		sum := datadir.NewTrailerCheck()
		for part := range slices.Chunk(snapshot, size) {
			_, _ = sum.Write(part)
		}
		saved, err := sum.Result()
		require.NoError(t, err, size)
		require.Equal(t, Digest(string(snapshot)), saved.File[:12], size)
	}
}

// bbolt would hand out a page that is in use, or never use a free one again.
func TestFreelistMustMatchTheTree(t *testing.T) {
	sound := snapshotBytes()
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
		_, err := readBackup(t, t.TempDir(), withSum(body))
		require.ErrorIs(t, err, ErrSnapshot)
		require.ErrorContains(t, err, want)
	}
}
