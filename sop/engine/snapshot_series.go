package engine

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/backupdir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// saveToSeries adds a backup to a directory, and then deletes those that have expired. It is one action, because
// the directory stays locked throughout: another run could otherwise delete this backup, or rely on it before its proof.
func saveToSeries(ctx context.Context, s *observe.Observer, a plan.SaveSnapshot, v view.View) (string, error) {
	path := filepath.Dir(a.To)
	dir, err := backupdir.Lock(ctx, path)
	if err != nil {
		return "", fmt.Errorf("save snapshot: %w", err)
	}
	defer dir.Unlock()
	saved, err := receiveBackup(ctx, s, dir, a, v)
	if err != nil {
		return "", err
	}
	answer := filepath.Base(saved.Path) + ": " + describeSnapshot(saved)
	all, err := backupdir.List(path)
	if err != nil {
		return answer, err
	}
	hidesBetterOne := saved.Keys == 0 && slices.ContainsFunc(all, func(b backupdir.Backup) bool { return b.Keys > 0 })
	if !hidesBetterOne {
		recordElsewhere(s, saved)
	}
	if answer, err = withProof(ctx, s, a, saved, answer); err != nil {
		return answer, err
	}
	s.Run().SavedBackup.Store(&saved)
	return deleteExpiredBackups(s, dir, saved, a.Keep, answer)
}

// receiveBackup writes the record before the file gets its name, because a file without one would never be deleted.
func receiveBackup(ctx context.Context, s *observe.Observer, dir *backupdir.Locked, a plan.SaveSnapshot, v view.View) (view.Saved, error) {
	d, saved, err := receiveSnapshot(ctx, s, a, v)
	if err != nil {
		return saved, err
	}
	defer d.Discard()
	if saved.Series, err = dir.NextInSeries(saved, d.part); err != nil {
		return saved, err
	}
	if err := writeSnapshotRecord(saved.Path+".json", saved); err != nil {
		return saved, err
	}
	if _, err := d.commit(); err != nil {
		return saved, fmt.Errorf("save snapshot: %w", err)
	}
	return saved, nil
}

func deleteExpiredBackups(s *observe.Observer, dir *backupdir.Locked, saved view.Saved, keep int, answer string) (string, error) {
	all, err := backupdir.List(filepath.Dir(saved.Path))
	if err != nil {
		return answer, err
	}
	own := backupdir.OfCluster(all, saved.ClusterID)
	restoring := s.StateDir().ReadRestoreRecord()
	isInUse := func(b backupdir.Backup) bool {
		return restoring != nil && !restoring.Done && restoring.SHA256 == b.SHA256
	}
	expired := slices.DeleteFunc(backupdir.Expired(own, keep), isInUse)
	paths := map[string]bool{}
	for _, b := range expired {
		paths[b.Path] = true
	}
	s.StateDir().ForgetSnapshots(paths) // first, because no later run would find the record of a deleted backup
	for _, b := range expired {
		if err := dir.Delete(b); err != nil {
			return answer, fmt.Errorf("%s is saved, but an old backup cannot be deleted: %w", saved.Path, err)
		}
	}
	if err := dir.RemoveOrphanedRecords(saved.ClusterID); err != nil {
		return answer, fmt.Errorf("%s is saved, but an old record cannot be deleted: %w", saved.Path, err)
	}
	if len(expired) > 0 {
		answer += "; deleted " + textfmt.Pluralize(len(expired), "older backup")
	}
	if others := len(all) - len(own); others > 0 && keep > 0 {
		answer += "; left " + textfmt.Pluralize(others, "backup") + " of other or former clusters"
	}
	if loss := backupdir.LastLoss(own); loss != nil {
		return answer, harmlessFailure{fmt.Errorf("%s. That backup and those before it stay until you delete them", loss)}
	}
	return answer, nil
}
