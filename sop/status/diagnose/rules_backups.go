package diagnose

import (
	"path/filepath"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/state/backupdir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// lossIsNewsFor is how long after the last whole backup a loss is reported. That allows for daily backups, and
// ends the finding by itself if the keys were deleted on purpose.
const lossIsNewsFor = 48 * time.Hour

func backupRule() Rule {
	return Rule{
		ID: "keys-lost-since-backup", Severity: advice.SeverityWarning, detect: keysLostSinceBackup,
		meaning: "The newest backup lacks the history or most keys of one from the last two days.",
		Cause:   advice.UnknownCauseWith("somebody may have deleted keys, or the members may have started without their data"),
	}
}

// findLossBetweenBackups reads the directory of the newest backup, if that is one of a series.
func findLossBetweenBackups(v view.View) *view.LossBetweenBackups {
	newest := v.Admin.Snapshot
	if newest == nil || newest.Series == nil || newest.ClusterID != v.ClusterID() {
		return nil
	}
	all, _ := backupdir.List(filepath.Dir(newest.Path)) // the next backup reports the error
	loss := backupdir.LastLoss(backupdir.OfCluster(all, newest.ClusterID))
	if loss == nil || v.Taken.Sub(loss.Before.Taken) > lossIsNewsFor {
		return nil
	}
	return loss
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
