package perform

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/backupdir"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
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
	answer, unproven := withProof(ctx, s, a, saved, answer)
	if ctx.Err() != nil {
		return answer, cmp.Or(unproven, ctx.Err())
	}
	// Also after a failed proof, or a timer would fill the disk.
	answer, loss, err := DeleteExpiredBackups(s, dir, saved, a.Keep, answer)
	switch {
	case unproven != nil || err != nil:
		return answer, errors.Join(unproven, err)
	case saved.Comparison.Dispute() != "":
		return answer, warningOfDifferences(saved)
	}
	s.Run().SavedBackup.Store(&saved)
	return answer, asWarnings(warningOfDifferences(saved), WarningOfLoss(loss))
}

// WarningOfLoss returns nil if there is no loss.
func WarningOfLoss(loss *view.LossBetweenBackups) error {
	if loss == nil {
		return nil
	}
	return fmt.Errorf("%s. That backup and those before it stay until you delete them", loss)
}

// receiveBackup writes the record before the file gets its name, because a file without one would never be deleted.
func receiveBackup(ctx context.Context, s *observe.Observer, dir *backupdir.Locked, a plan.SaveSnapshot, v view.View) (view.Saved, error) {
	d, saved, err := receiveSnapshot(ctx, s, a, v)
	if err != nil {
		return saved, err
	}
	defer d.Discard()
	if saved.Series, err = dir.NextInSeries(saved, d.Part); err != nil {
		return saved, err
	}
	if err := snapshotfile.WriteRecord(saved.Path+".json", saved); err != nil {
		return saved, err
	}
	if _, err := d.commit(); err != nil {
		return saved, fmt.Errorf("save snapshot: %w", err)
	}
	return saved, nil
}

// DeleteExpiredBackups applies -keep to a directory, and returns a loss of keys that it has found between the backups.
func DeleteExpiredBackups(
	s *observe.Observer, dir *backupdir.Locked, saved view.Saved, keep int, answer string,
) (_ string, loss *view.LossBetweenBackups, _ error) {
	all, err := backupdir.List(filepath.Dir(saved.Path))
	if err != nil {
		return answer, nil, err
	}
	own := backupdir.OfCluster(all, saved.ClusterID)
	if loss = backupdir.LastLoss(own); loss != nil {
		if err := dir.RecordLoss(*loss); err != nil {
			return answer, loss, err
		}
	}
	restoring := s.StateDir().ReadRestoreRecord()
	isInUse := func(b backupdir.Backup) bool {
		return restoring != nil && !restoring.Done && restoring.SHA256 == b.SHA256
	}
	expired := slices.DeleteFunc(backupdir.Expired(own, keep), isInUse)
	for _, b := range expired {
		if err := dir.Delete(b); err != nil {
			return answer, loss, fmt.Errorf("%s is saved, but an old backup cannot be deleted: %w", saved.Path, err)
		}
	}
	if err := dir.RemoveOrphanedRecords(saved.ClusterID); err != nil {
		return answer, loss, fmt.Errorf("%s is saved, but an old record cannot be deleted: %w", saved.Path, err)
	}
	if len(expired) > 0 {
		answer += "; deleted " + textfmt.Pluralize(len(expired), "older backup")
	}
	if others := len(all) - len(own); others > 0 && keep > 0 {
		answer += "; left " + textfmt.Pluralize(others, "backup") + " of other or former clusters"
	}
	return answer, loss, nil
}
