package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/state/backupdir"
	"github.com/etcdrill/etcdrill/sop/status/metrics"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// writeMetrics writes the result of a check.
func (s *session) writeMetrics(path string, r report.Report, v view.View) error {
	inventory, _ := filepath.Abs(s.inv.Path) // it is only a label
	file := metrics.New(inventory, s.site.Group, time.Now())
	file.AddReport(r, v)
	newest := v.Admin.Snapshot
	own := cmp.Or(v.OwnClusterID(), v.Admin.LastSeenCopy.Cluster)
	if newest != nil && newest.ClusterID != own {
		newest = nil
	}
	isProven := func(b backupdir.Backup) bool {
		isSkipped := slices.ContainsFunc(v.Admin.SkippedBackups, func(s view.SkippedBackup) bool { return s.Path == b.Path })
		return b.ClusterID == own && b.IsProven && !isSkipped
	}
	file.AddBackups(newest, s.site.Observer().StateDir().NewestSnapshotThat(own, time.Now(), isProven))
	return file.Write(path)
}

// writeFailedCheck replaces the metrics of the last check, which would otherwise pass for the present state.
func writeFailedCheck(path string) error {
	inventory, _ := inventoryPath() // it is only a label
	return metrics.New(inventory, os.Getenv(envCluster), time.Now()).Write(path)
}
