package diagnose

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/state/backupdir"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// lossIsNewsFor is how long after the last whole backup a loss is reported. That allows for daily backups, and
// ends the finding by itself if the keys were deleted on purpose.
const lossIsNewsFor = 48 * time.Hour

func backupRule() Rule {
	return Rule{
		ID: "keys-lost-since-backup", Severity: advice.SeverityWarning, detect: keysLostSinceBackup,
		meaning: "A backup has shown that the cluster has lost its history or most of its keys within the last two days.",
		Cause:   advice.UnknownCauseWith("somebody may have deleted keys, or the members may have started without their data"),
	}
}

func skippedBackupRule() Rule {
	return Rule{
		ID: "backup-skipped", Severity: advice.SeverityWarning, detect: skippedBackups,
		meaning: "The newest backup is damaged, has failed its proof, or is gone. One that is only gone is a note.",
		Cause:   advice.UnknownCauseWith("the disk of the backups may be failing or full, or a program may have changed the files"),
	}
}

// examineBackups checks the newest snapshot more closely than an observation does, and compares it with the others.
func examineBackups(state statedir.Dir, v view.View) view.View {
	verify := func(saved view.Saved) error {
		if v.Linear && saved.Bytes > guard.MaxHashedSize { // a check every five minutes need not read gigabytes
			return nil
		}
		return backupdir.Verify(saved)
	}
	own := cmp.Or(v.ClusterID(), v.Admin.ClusterID)
	v.Admin.Snapshot = state.NewestSnapshotThat(own, v.Taken, func(b backupdir.Backup) bool { return verify(b.Saved) == nil })
	v.Admin.SkippedBackups = state.LostDirectory(own, v.Taken)
	used := cmp.Or(v.Admin.Snapshot, new(view.Saved))
	for _, dir := range state.BackupDirs(own, v.Taken) {
		v.Admin.SkippedBackups = append(v.Admin.SkippedBackups, backupdir.SkippedAfter(dir, *used, verify)...)
	}
	v.Admin.LossBetweenBackups = findLossBetweenBackups(state, own, v.Taken, verify)
	return v
}

func skippedBackups(v view.View) []advice.Finding {
	skipped := v.Admin.SkippedBackups
	if len(skipped) == 0 {
		return nil
	}
	f := advice.Finding{Message: strings.Join(textfmt.Strings(skipped), "; ")}
	if !slices.ContainsFunc(skipped, func(b view.SkippedBackup) bool { return !b.IsGone }) {
		f.Severity = advice.SeverityInfo
	}
	f.Instruct("Find out what has happened to those files. The next backup that succeeds ends this finding.")
	if at := slices.IndexFunc(skipped, func(b view.SkippedBackup) bool { return !b.IsGone }); at >= 0 && v.Linear {
		f.Recommend(advice.Run(advice.TargetSnapshot, filepath.Dir(skipped[at].Path)+"/"))
	}
	return []advice.Finding{f}
}

// findLossBetweenBackups reads the cluster's directories of backups.
// It names the last backup before the loss that is not damaged.
func findLossBetweenBackups(state statedir.Dir, own uint64, now time.Time, verify func(view.Saved) error) *view.LossBetweenBackups {
	for _, dir := range state.BackupDirs(own, now) {
		all, _ := backupdir.List(dir) // the next backup reports the error
		all = backupdir.OfCluster(all, own)
		for loss := backupdir.LastLoss(all); loss != nil && now.Sub(loss.Before.Taken) <= lossIsNewsFor; loss = backupdir.LastLoss(all) {
			if verify(loss.Before) == nil {
				return loss
			}
			all = slices.DeleteFunc(all, func(b backupdir.Backup) bool { return b.Path == loss.Before.Path })
		}
	}
	return nil
}

func keysLostSinceBackup(v view.View) []advice.Finding {
	loss := v.Admin.LossBetweenBackups
	if loss == nil {
		return nil
	}
	return []advice.Finding{{
		Message: loss.String(),
		Advice: advice.Steps{
			advice.Say("If you need those keys, bring them back from etcd's history before it is compacted, or restore that backup. " +
				"If not, move it and the older ones to another directory, or wait until it is two days old."),
		},
	}}
}
