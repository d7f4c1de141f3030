package backupdir_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/sop/state/backupdir"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A state is what a cluster has when a backup is taken.
type state struct {
	cluster  uint64
	revision int64
	keys     int
	value    string // of each key; clusters with other histories have other values
}

func healthy(revision int64) state { return state{cluster: 1, revision: revision, keys: 8} }

// snapshotOf returns a snapshot with a write at each revision.
func snapshotOf(t *testing.T, s state) []byte { return compactedSnapshotOf(t, s, 0) }

// compactedSnapshotOf keeps only the first write of those before a revision.
func compactedSnapshotOf(t *testing.T, s state, compacted int64) []byte {
	path := filepath.Join(t.TempDir(), "db")
	defer os.RemoveAll(filepath.Dir(path))
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	require.NoError(t, err)
	require.NoError(t, db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte("key"))
		require.NoError(t, err)
		for revision := range s.revision + 1 {
			if revision > 1 && revision < compacted {
				continue
			}
			value, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte("key"), Value: []byte(s.value), ModRevision: revision})
			require.NoError(t, err)
			key := append(binary.BigEndian.AppendUint64(nil, uint64(revision)), "_\x00\x00\x00\x00\x00\x00\x00\x00"...)
			require.NoError(t, bucket.Put(key, value))
		}
		return nil
	}))
	require.NoError(t, db.Close())
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	sum := sha256.Sum256(content)
	return append(content, sum[:]...)
}

// save adds a backup as a run does, with a clock that goes back, and deletes what has expired.
func save(t *testing.T, path string, keep int, s state) view.Saved {
	t.Helper()
	return saveCompacted(t, path, keep, s, 0)
}

func saveCompacted(t *testing.T, path string, keep int, s state, compacted int64) view.Saved {
	t.Helper()
	return saveCompared(t, path, keep, s, compacted, view.Comparison{})
}

func saveCompared(t *testing.T, path string, keep int, s state, compacted int64, c view.Comparison) view.Saved {
	t.Helper()
	dir, err := backupdir.Lock(t.Context(), path)
	require.NoError(t, err)
	defer dir.Unlock()
	name, err := backupdir.NewName(time.Unix(2e9-3600*s.revision, 0), rand.Reader)
	require.NoError(t, err)
	file, content := filepath.Join(path, name), compactedSnapshotOf(t, s, compacted)
	require.NoError(t, os.WriteFile(file, content, 0o600))
	saved, err := snapshotfile.VerifySnapshot(file)
	require.NoError(t, err)
	saved.ClusterID, saved.Keys, saved.Compacted = s.cluster, s.keys, compacted
	saved.Comparison = c
	saved.Series, err = dir.NextInSeries(saved, bytes.NewReader(content))
	require.NoError(t, err)
	record, err := json.Marshal(saved)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file+".json", record, 0o600))

	all, err := backupdir.List(path)
	require.NoError(t, err)
	if loss := backupdir.LastLoss(backupdir.OfCluster(all, s.cluster)); loss != nil {
		require.NoError(t, dir.RecordLoss(*loss))
	}
	for _, b := range backupdir.Expired(backupdir.OfCluster(all, s.cluster), keep) {
		require.NoError(t, dir.Delete(b))
	}
	require.NoError(t, dir.RemoveOrphanedRecords(s.cluster))
	return saved
}

func revisionsIn(t *testing.T, dir string) (revisions []int64) {
	all, err := backupdir.List(dir)
	require.NoError(t, err)
	for _, b := range all {
		revisions = append(revisions, b.Revision)
	}
	slices.Sort(revisions)
	return revisions
}

func TestWhichBackupsStay(t *testing.T) {
	for name, c := range map[string]struct {
		later  func(n int64) state // the nth of four backups after those at the revisions 10, 20 and 30
		stay   []int64
		newest int64 // for a restore of cluster 1; 0 if none is chosen
	}{
		"the cluster goes on":                           {func(n int64) state { return healthy(30 + n) }, []int64{33, 34}, 34},
		"nothing is written":                            {func(int64) state { return healthy(30) }, []int64{30, 30}, 30},
		"some keys are deleted":                         {func(n int64) state { return state{1, 30 + n, 4, ""} }, []int64{33, 34}, 34},
		"most keys are deleted":                         {func(n int64) state { return state{1, 30 + n, 3, ""} }, []int64{20, 30, 33, 34}, 0},
		"most keys are deleted, and others are written": {func(n int64) state { return state{1, 30 + n, int(3 * n), ""} }, []int64{20, 30, 33, 34}, 0},
		"all keys are deleted":                          {func(n int64) state { return state{1, 30 + n, 0, ""} }, []int64{20, 30, 33, 34}, 30},
		"a restore has changed its ID":                  {func(n int64) state { return state{2, 100 + n, 8, ""} }, []int64{20, 30, 103, 104}, 30},
		"it is installed again with its ID, and passes the old revision later": {
			func(n int64) state { return state{1, 25 * n, 8, ""} }, []int64{20, 30, 75, 100}, 0},
		"it is installed again with its ID, and has passed the old revision already": {
			func(n int64) state { return state{1, 40 + n, 8, "other"} }, []int64{20, 30, 43, 44}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for _, revision := range []int64{10, 20, 30} {
				save(t, dir, 2, healthy(revision))
			}
			for n := range int64(4) {
				save(t, dir, 2, c.later(n+1))
			}
			require.Equal(t, c.stay, revisionsIn(t, dir))
			newest, _, err := backupdir.Newest(dir, 1)
			require.Equal(t, c.newest, newest.Revision)
			require.Equal(t, c.newest == 0, err != nil, "%v", err)
		})
	}
}

// Two sites with the same addresses and the same token have one cluster ID, as has a cluster that is installed again.
func TestCompactionHidesNoOtherHistory(t *testing.T) {
	for value, stay := range map[string][]int64{"": {103, 104}, "other": {20, 30, 103, 104}} {
		dir := t.TempDir()
		save(t, dir, 2, healthy(20))
		save(t, dir, 2, healthy(30))
		for revision := int64(101); revision <= 104; revision++ {
			saveCompacted(t, dir, 2, state{1, revision, 8, value}, revision)
		}
		require.Equal(t, stay, revisionsIn(t, dir), "with the value %q", value)
	}
}

func TestOtherFilesStay(t *testing.T) {
	const similar = "etcdrill-20200101T000000Z-00000000.db"
	for name, plant := range map[string]func(t *testing.T, old string) (stay []string){
		"a file with such a name": func(t *testing.T, old string) []string {
			return []string{copyTo(t, old, similar)}
		},
		"a copy with its record": func(t *testing.T, old string) []string {
			return []string{copyTo(t, old, similar), copyTo(t, old+".json", similar+".json")}
		},
		"a user's partial download": func(t *testing.T, old string) []string {
			return []string{copyTo(t, old, "mine.db.part")}
		},
		"a backup that was overwritten": func(t *testing.T, old string) []string {
			require.NoError(t, os.WriteFile(old, snapshotOf(t, state{revision: 10, value: "mine"}), 0o600))
			return []string{old, old + ".json"}
		},
		"a backup that was replaced by a link": func(t *testing.T, old string) []string {
			target := copyTo(t, old, "archived.db")
			require.NoError(t, errors.Join(os.Remove(old), os.Symlink(target, old)))
			return []string{old, target, old + ".json"}
		},
		"a record that is a link": func(t *testing.T, old string) []string {
			target := copyTo(t, old+".json", "archived.json")
			require.NoError(t, errors.Join(os.Remove(old+".json"), os.Symlink(target, old+".json")))
			return []string{old, target}
		},
		"a record that names another file": func(t *testing.T, old string) []string {
			mine := copyTo(t, old, "mine.db")
			record, err := os.ReadFile(old + ".json")
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(old+".json", bytes.Replace(record, []byte(old), []byte(mine), 1), 0o600))
			return []string{mine}
		},
		"a backup that was compressed": func(t *testing.T, old string) []string {
			require.NoError(t, os.Rename(old, old+".gz"))
			return []string{old + ".gz", old + ".json"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			stay := plant(t, save(t, dir, 1, healthy(10)).Path)
			save(t, dir, 1, healthy(20))
			save(t, dir, 1, healthy(30))
			require.Equal(t, []int64{30}, revisionsIn(t, dir))
			for _, file := range stay {
				require.FileExists(t, file)
			}
		})
	}
}

func copyTo(t *testing.T, file, name string) string {
	content, err := os.ReadFile(file)
	require.NoError(t, err)
	to := filepath.Join(filepath.Dir(file), name)
	require.NoError(t, os.WriteFile(to, content, 0o600))
	return to
}

func TestDamagedBackupReplacesNone(t *testing.T) {
	dir := t.TempDir()
	save(t, dir, 2, healthy(10))
	require.NoError(t, os.Truncate(save(t, dir, 2, healthy(20)).Path, 100))
	save(t, dir, 2, healthy(30))
	require.Equal(t, []int64{10, 30}, revisionsIn(t, dir))
}

func TestOneBadFileHidesNoOther(t *testing.T) {
	for why, spoil := range map[string]func(file string) error{
		"moved or deleted": os.Remove,
		"has changed":      func(file string) error { return os.Truncate(file, 100) },
		"its record":       func(file string) error { return os.Truncate(file+".json", 10) },
		"sha256": func(file string) error {
			content, err := os.ReadFile(file)
			content[len(content)/2] ^= 1
			return errors.Join(err, os.WriteFile(file, content, 0o600))
		},
	} {
		dir := t.TempDir()
		good := save(t, dir, 2, healthy(20))
		bad := save(t, dir, 2, healthy(10+good.Revision))
		require.NoError(t, spoil(bad.Path))
		newest, skipped, err := backupdir.Newest(dir, 1)
		require.NoError(t, err)
		require.Equal(t, good.Path, newest.Path)
		if why == "its record" { // only the name shows its age, and this clock goes back
			skipped = backupdir.SkippedAfter(dir, view.Saved{}, backupdir.Verify)
		}
		require.Len(t, skipped, 1, why)
		require.Contains(t, skipped[0].String(), bad.Path)
		require.Contains(t, skipped[0].String(), why)
	}
}

func TestRemainsOfKilledRunsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	old := save(t, dir, 1, healthy(10)).Path
	require.NoError(t, os.Rename(old, old+snapshotfile.PartSuffix))
	newest := save(t, dir, 1, healthy(20)).Path
	left, err := filepath.Glob(filepath.Join(dir, "etcdrill-*"))
	require.NoError(t, err)
	require.Equal(t, []string{newest, newest + ".json"}, left)
}

func TestSecondRunWaits(t *testing.T) {
	dir := t.TempDir()
	first, err := backupdir.Lock(t.Context(), dir)
	require.NoError(t, err)
	ended, stop := context.WithCancel(t.Context())
	stop()
	_, err = backupdir.Lock(ended, dir)
	require.ErrorContains(t, err, "another run is saving a backup there")
	first.Unlock()
	save(t, dir, 1, healthy(10))
}

func TestNewestDoesNotGuessTheCluster(t *testing.T) {
	dir := t.TempDir()
	_, _, err := backupdir.Newest(dir, 0)
	require.ErrorContains(t, err, "has no valid backup")
	first := save(t, dir, 1, healthy(10))
	only, _, err := backupdir.Newest(dir, 3)
	require.NoError(t, err)
	require.Equal(t, first.Path, only.Path)
	second := save(t, dir, 1, state{cluster: 2, revision: 20, keys: 1})
	_, _, err = backupdir.Newest(dir, 3)
	require.ErrorContains(t, err, first.Path)
	require.ErrorContains(t, err, second.Path)
}

func TestAnotherClustersBackupIsNoSubstituteForADamagedOne(t *testing.T) {
	dir := t.TempDir()
	save(t, dir, 1, state{cluster: 2, revision: 20, keys: 1})
	own := save(t, dir, 1, healthy(10))
	require.NoError(t, os.Truncate(own.Path, 100))
	_, skipped, err := backupdir.Newest(dir, 1)
	require.ErrorContains(t, err, "no valid backup of this cluster")
	require.Equal(t, own.Path, skipped[0].Path)
}

func TestALossIsKnownAfterTheBackupThatShowedItIsDeleted(t *testing.T) {
	dir := t.TempDir()
	save(t, dir, 1, healthy(10))
	empty := save(t, dir, 1, state{cluster: 1, revision: 11, keys: 1})
	require.NoError(t, errors.Join(os.Remove(empty.Path), os.Remove(empty.Path+".json")))
	save(t, dir, 1, healthy(20))
	require.Equal(t, []int64{10, 20}, revisionsIn(t, dir))
}

func TestTheNewestConfirmedBackupStays(t *testing.T) {
	dir := t.TempDir()
	saveCompared(t, dir, 1, healthy(10), 0, view.Comparison{Agree: []string{"b"}})
	save(t, dir, 1, healthy(20))
	save(t, dir, 1, healthy(30))
	require.Equal(t, []int64{10, 30}, revisionsIn(t, dir))
}

func TestBackupsThatAreNotValidReplaceOnlyEachOther(t *testing.T) {
	dir := t.TempDir()
	save(t, dir, 1, healthy(10))
	for _, revision := range []int64{20, 30, 40} {
		saveCompared(t, dir, 1, healthy(revision), 0, view.Comparison{Differ: []string{"b"}})
	}
	require.Equal(t, []int64{10, 40}, revisionsIn(t, dir))
}

func TestProofs(t *testing.T) {
	dir := t.TempDir()
	prove := func(saved view.Saved, revision int64, failure error) error {
		restore := func(context.Context, string) (int64, uint32, error) { return revision, 0, failure }
		_, err := snapshotfile.Prove(t.Context(), saved.Path, restore, time.Now())
		return err
	}
	newestRevision := func() int64 {
		b, _, err := backupdir.Newest(dir, 1)
		require.NoError(t, err)
		return b.Revision
	}
	require.NoError(t, prove(save(t, dir, 2, healthy(10)), 10, nil))
	require.ErrorContains(t, prove(save(t, dir, 2, healthy(20)), 0, syscall.ENOSPC), "no space")
	require.EqualValues(t, 20, newestRevision(), "a full disk says nothing about a backup")
	require.ErrorContains(t, prove(save(t, dir, 2, healthy(30)), 29, nil), "has revision 29, but the source had 30")
	require.EqualValues(t, 20, newestRevision())
	save(t, dir, 2, healthy(40))
	require.Equal(t, []int64{10, 20, 30, 40}, revisionsIn(t, dir), "the proven one stays, and the failed one does not count")
	require.NoError(t, prove(save(t, dir, 2, healthy(50)), 50, nil))
	save(t, dir, 2, healthy(60))
	require.Equal(t, []int64{50, 60}, revisionsIn(t, dir))
}

// BenchmarkExpired measures the retention after one more backup, by the value of -keep.
func BenchmarkExpired(b *testing.B) {
	for _, keep := range []int{168, 1680, 16800} {
		b.Run(fmt.Sprint(keep), func(b *testing.B) {
			backups := make([]backupdir.Backup, keep+1)
			for i := range backups {
				backups[i].Series = &view.Series{Number: i + 1, Generation: 1}
			}
			for b.Loop() {
				require.Len(b, backupdir.Expired(backups, keep), 1)
			}
		})
	}
}
