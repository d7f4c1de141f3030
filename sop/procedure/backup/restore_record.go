package backup

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// record returns the record of this restore. If the run resumes an earlier restore, it returns
// the existing record.
func (p Restore) record(v view.View) view.Restoring {
	earlier := v.Admin.Restoring
	if earlier != nil && p.resumes(v, *earlier) {
		return *earlier // no Patroni is added later, because the restored data has no pause for it
	}
	r := view.Restoring{
		SHA256:   p.Snapshot.SHA256,
		Revision: p.Snapshot.Revision,
		Taken:    p.Snapshot.Taken,
		Token:    p.Token,
		Stamp:    p.Stamp,
		Began:    p.Since,
		Again:    p.Again,
		Former:   OwnClusterIDs(v),
		Survivor: p.hasAllSurvivingData(v),
	}
	newest := view.NewestReport(v)
	r.Newest, r.Where = newest.Revision, newest.Host
	if len(view.RivalCopies(v)) > 0 {
		r.Where = severalHistories
	}
	if earlier != nil && p.isOutdated(v, *earlier) { // it has raised no revision
		setRevisionBump(&r, nil)
		r.Bump, r.Skipped = max(r.Bump, earlier.Bump), earlier.Skipped
	} else {
		setRevisionBump(&r, earlier)
	}
	discountOwnRevisions(&r, v.OwnRevisions)
	if id := p.Snapshot.ClusterID; id != 0 && !slices.Contains(r.Former, id) {
		r.Former = append(slices.Clone(r.Former), id)
	}
	step.RecordRestoreSettings(&r, v)
	p.recordStranded(&r, v)
	r.Code = plan.ConsentFor(v, "", p.String()).Code
	beginsAgain := earlier != nil && earlier.SHA256 == r.SHA256 && p.mustBeginAgain(v, *earlier)
	if beginsAgain && !health.MayHaveStarted(*earlier, v) {
		r.Code = earlier.Code // nothing more is lost than was confirmed
	}
	return r
}

// resumes reports whether this run belongs to an earlier restore.
func (p Restore) resumes(v view.View, earlier view.Restoring) bool {
	isSameRestore := earlier.SHA256 == p.Snapshot.SHA256 && health.RestoreMatchesHosts(earlier, v)
	return isSameRestore && !p.isOutdated(v, earlier) && !p.mustBeginAgain(v, earlier) && !p.repeats(v, earlier)
}

// isOutdated reports whether an earlier run of this restore has left the old cluster able to accept writes.
func (p Restore) isOutdated(v view.View, earlier view.Restoring) bool {
	isEarlierRun := earlier.SHA256 == p.Snapshot.SHA256 && earlier.Token != p.Token && !earlier.Done
	return isEarlierRun && health.RestoreMatchesHosts(earlier, v) && !health.RestoreIsUnderWay(earlier, v)
}

// repeats reports whether Again asks for a new restore in place of an earlier one.
func (p Restore) repeats(v view.View, earlier view.Restoring) bool {
	if !p.Again {
		return false
	}
	isOver := earlier.Done || (!earlier.Again && health.RestoredClusterServes(earlier, v))
	return isOver && view.RestoreLastActive(earlier).Before(p.Since.Truncate(time.Second))
}

// mustBeginAgain reports whether an unfinished restore has data in which Patroni is not paused, or which
// admits other clients than it should. That data cannot be corrected on some members only.
func (p Restore) mustBeginAgain(v view.View, begun view.Restoring) bool {
	isInUse := begun.Done || health.RestoredClusterServes(begun, v)
	if isInUse || begun.Token == p.Token {
		return false
	}
	data := p.dataWithLogins(v, begun)
	return data.LacksSeed(v) || data.AdmitsOthers(v)
}

// hasAllSurvivingData reports whether the snapshot contains all surviving data. That is so only if no
// other cluster has replaced its cluster since, and the data has not been written to again.
func (p Restore) hasAllSurvivingData(v view.View) bool {
	s := p.Snapshot
	isOtherCluster := func(id uint64) bool { return id != 0 && id != s.ClusterID }
	wasReplaced := slices.ContainsFunc(append(view.PresentClusters(v), v.Admin.ClusterID), isOtherCluster)
	return s.Survivor && !s.Behind && UntouchedSince(v, s.Taken) && !wasReplaced
}

// discountOwnRevisions keeps the revisions of etcdrill's lock from counting as lost writes.
func discountOwnRevisions(r *view.Restoring, own []int64) {
	for r.Newest > r.Revision && slices.Contains(own, r.Newest) {
		r.Newest--
	}
	for _, revision := range own {
		if revision > r.Revision && revision < r.Newest {
			r.Own++
		}
	}
}

// setRevisionBump sets how far a restore raises the revision, and how many revisions earlier restores
// have skipped.
func setRevisionBump(r, earlier *view.Restoring) {
	highest := r.Newest
	if earlier != nil { // no member may be left to report the revisions since that restore
		raised := earlier.Revision + view.RevisionBump(*earlier)
		highest = max(highest, raised+view.Bump-1)
		if r.Newest >= raised {
			byLastRestore := max(0, raised-max(earlier.Revision, r.Revision))
			byOlderRestores := max(0, earlier.Revision-r.Revision) / view.Bump * view.Bump
			r.Skipped = byLastRestore + byOlderRestores
		}
	}
	r.Bump = view.Bump * (1 + max(0, highest-r.Revision)/view.Bump)
}

// severalHistories is recorded in place of the host with the newest revision, if the hosts' data had diverged.
const severalHistories = "one of several histories"

// lostWrites describes what a restore loses. Revisions tell that only within one history.
func lostWrites(r view.Restoring) string {
	if r.Where == severalHistories {
		return "all writes that are not in the snapshot are lost; their number is unknown, " +
			"because the hosts have different histories"
	}
	return view.DescribeLostWrites(r)
}
