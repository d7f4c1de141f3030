package view

import (
	"cmp"
	"fmt"
	"path"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Bump is added to the newest revision of a snapshot, several times if the cluster had
// been restored before. A cluster with a thousand writes per second needs eleven days for
// that many revisions.
const Bump = 1_000_000_000

// RevisionBump returns the amount that is added to the revision. Earlier versions did not record it.
func RevisionBump(r Restoring) int64 { return cmp.Or(r.Bump, Bump) }

// RestoreLastActive returns the last known time at which a run worked on this restore.
func RestoreLastActive(r Restoring) time.Time {
	if r.Ended.IsZero() {
		return r.Began
	}
	return r.Ended
}

// RestoreWorkDir returns the directory for incomplete files, within a data or WAL directory. It is
// inside the directory for data that is set aside, so that it is not mistaken for member data.
func RestoreWorkDir(r Restoring, dir string) string {
	return path.Join(host.AsidePath(dir, r.Stamp), "restore")
}

// RestoreCopyName returns the snapshot's file name on a host. The name is derived from its checksum.
func RestoreCopyName(r Restoring) string {
	return "snapshot-" + r.SHA256[:min(16, len(r.SHA256))] + ".db"
}

// NewestReport returns the report with the newest revision, with or without a quorum. It is zero if
// no member answers.
func NewestReport(v View) (newest Look) {
	for _, l := range v.Looks {
		if l.Answers() && l.Revision > newest.Revision {
			newest = l
		}
	}
	return newest
}

// DescribeLostWrites describes which acknowledged writes are lost, as far as that can be known.
func DescribeLostWrites(r Restoring) string {
	at := fmt.Sprintf("revision %d", r.Revision)
	if !r.Taken.IsZero() {
		at += ", taken " + r.Taken.UTC().Format("2006-01-02 15:04:05 MST")
	}
	lost := r.Newest - r.Revision - r.Skipped - r.Own
	switch {
	case r.Newest <= r.Revision && r.Survivor:
		return fmt.Sprintf("no data is lost from any readable member: the snapshot (%s) comes from the most advanced one", at)
	case r.Newest == 0:
		return fmt.Sprintf("all writes after the snapshot (%s) are lost; their number is unknown, because no member reports a revision", at)
	case r.Newest <= r.Revision:
		return fmt.Sprintf("no write is known to be lost: the snapshot (%s) is at least as new as the newest revision seen, %d on %s", at, r.Newest, r.Where)
	case lost <= 0:
		return fmt.Sprintf("no write is known to be lost: no client has written to the member on %s since the snapshot (%s)", r.Where, at)
	}
	gone := fmt.Sprintf("the writes of %d revisions, %d to %d, are lost", lost, r.Revision+1, r.Newest)
	if lost == 1 {
		gone = fmt.Sprintf("the writes of revision %d are lost", r.Newest)
	}
	if r.Skipped > 0 {
		gone += fmt.Sprintf(" (%d between them were skipped by an earlier restore)", r.Skipped)
	}
	if r.Own > 0 {
		gone += fmt.Sprintf(" (%d between them changed only etcdrill's lock)", r.Own)
	}
	return fmt.Sprintf("%s: the snapshot is at %s, and %s had revision %d; any later writes are lost too", gone, at, r.Where, r.Newest)
}

// RestoreInProgress returns the record of the restore that this run carries out, or the zero value.
func (v View) RestoreInProgress() Restoring {
	if r := v.Admin.Restoring; r != nil && !r.Done && v.Restoring {
		return *r
	}
	return Restoring{}
}
