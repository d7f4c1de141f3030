package recovery

import (
	"cmp"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// whyWALNotContained compares two instances as they are now. Positions can only show that the leader
// lacks something. That it lacks nothing is proved by the bytes, or by the other's streaming from it.
func whyWALNotContained(leader, other Instance) reason {
	owed := other.walOwedBy(leader)
	isAhead := other.hasData() && !leader.WAL.Contains(owed)
	switch {
	case isAhead && other.mayKeepUpWith(leader):
		return cannotBeCompared
	case isAhead:
		return hasOtherWAL
	case leader.feeds(other) && leader.compare(other.tail) != pgdata.Different:
		return isContained
	case !other.isComparable():
		return cannotBeCompared
	case other.standing.isSnapshot, owed.End == 0: // it has no bytes, or none are owed
		return isContained
	}
	tail := other.tail
	if isPartlyAbandoned := owed.End < other.WAL.End; isPartlyAbandoned {
		if other.checksums.HasRecycled(owed.End) {
			return isContained // the leader has a later timeline, so the positions decide
		}
		tail = other.tailAt(owed.End)
	}
	switch leader.compare(tail) {
	case pgdata.Equal:
		return isContained
	case pgdata.Different:
		return hasOtherRecords
	case pgdata.Recycled:
		if other.mayHaveOwnRows() {
			return isBeyondProof
		}
		return isContained
	}
	return cannotBeCompared
}

func (i Instance) compare(other pgdata.Tail) pgdata.Comparison {
	return i.checksums.Compare(i.WAL, other)
}

func (i Instance) tailAt(end pgdata.LSN) pgdata.Tail {
	return i.checksums.Tail(i.WAL, pgdata.TailEnds{Last: end})
}

// mayHaveOwnRows reports whether an instance may have written the end of its WAL as a primary, and no recorded failover
// has dealt with that. The signs outlast a standby.signal and an upstream that it was given afterwards.
func (i Instance) mayHaveOwnRows() bool {
	lastRanAsPrimary := i.Data.HasData && !i.Data.InRecovery
	endsWithShutdown := i.inspection.EndsWithShutdown(i.WAL.Timeline)
	mayHaveBeenPrimary := i.IsPrimary() || lastRanAsPrimary || endsWithShutdown || i.standing.hasLedItsTimeline
	return mayHaveBeenPrimary && i.standing.abandonedAt == 0
}

// walOwedBy returns the part of an instance's WAL that a leader must have.
func (i Instance) walOwedBy(leader Instance) pgdata.WAL {
	owed := i.WAL
	switch {
	case i.isSnapshotOvertakenBy(leader):
		return leader.WAL
	case i.isSnapshotBeyondKnownEndOf(leader), i.sharesSourceWith(leader), i.keepsUpWith(leader):
		owed.End = 0 // it must still be the same database, and the same branch of it
	case i.standing.abandonedAt != 0:
		owed.End = min(owed.End, i.standing.abandonedAt)
	}
	return owed
}

// isSnapshotOvertakenBy is true for the position in the snapshot, if the leader is known to have led since.
func (i Instance) isSnapshotOvertakenBy(leader Instance) bool {
	return i.standing.isSnapshot && leader.standing.isConfirmed
}

// isSnapshotBeyondKnownEndOf is true for the position in the snapshot, if the leader's is only a lower bound.
func (i Instance) isSnapshotBeyondKnownEndOf(leader Instance) bool {
	return i.standing.isSnapshot && leader.EndUnknown != nil && i.WAL.Timeline == leader.WAL.Timeline
}

// sharesSourceWith is true in a standby cluster, where the leader gets what it lacks from the source.
func (i Instance) sharesSourceWith(leader Instance) bool {
	return i.standing.hasSource && i.WAL.Timeline == leader.WAL.Timeline
}

// keepsUpWith is true for a follower of a leader whose position moves. Its own position may have been
// read later, and so be higher. The leader's bytes were read last. Streaming alone does not show this:
// a replica that is ahead of an older copy streams from it too.
func (i Instance) keepsUpWith(leader Instance) bool {
	switch {
	case i.WAL.Timeline != leader.WAL.Timeline:
		return leader.feeds(i) // it receives the next timeline already
	case leader.compare(i.tail) != pgdata.Equal:
		return false
	case leader.feeds(i):
		return true
	}
	// A primary whose crash recovery ended at a damaged record still has the later segments, but not
	// their rows. What it has written since then differs.
	written := cmp.Or(leader.tail, leader.tailAt(leader.WAL.End))
	return leader.runsAsPrimary() && i.compare(written) == pgdata.Equal
}

// mayKeepUpWith is true for a streaming replica if the bytes that keepsUpWith needs are not known.
func (i Instance) mayKeepUpWith(leader Instance) bool {
	return i.Streams() && leader.writesOnTimelineOf(i) && !leader.checksums.CanCompare(i.tail)
}

func (i Instance) writesOnTimelineOf(other Instance) bool {
	return i.runsAsPrimary() && i.WAL.SystemID == other.WAL.SystemID && i.WAL.Timeline == other.WAL.Timeline
}
