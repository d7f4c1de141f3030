package recovery

import (
	"cmp"
	"slices"
)

// choose is the rule: an instance may lead only if its WAL contains the WAL of every other instance.
// It returns the candidate that comes closest, and the instances that it is not known to contain.
// That candidate may lead once each of those is given up.
func choose(candidates, all []Instance) (Instance, []Doubt) {
	best := slices.MinFunc(candidates, func(a, b Instance) int {
		ofA, ofB := doubtsAbout(a, all), doubtsAbout(b, all)
		return cmp.Or(
			cmp.Compare(len(unwaived(ofA)), len(unwaived(ofB))),
			cmp.Compare(len(ofA), len(ofB)),
			-comparePreference(a, b),
		)
	})
	return best, doubtsAbout(best, all)
}

func doubtsAbout(leader Instance, all []Instance) (doubts []Doubt) {
	for _, other := range all {
		if reason := whyNotContained(leader, other); reason != isContained {
			doubts = append(doubts, Doubt{Instance: other, reason: reason})
		}
	}
	return doubts
}

func whyNotContained(leader, other Instance) reason {
	switch {
	case leader.is(other), other.Unread != nil && leader.feeds(other):
		return isContained
	case other.runsAsPrimary():
		return takesWrites
	case other.hasData() && !leader.WAL.Contains(other.walOwedBy(leader)):
		return hasOtherWAL
	case other.hasData() && haveBothWritten(leader, other):
		return wroteSeparately
	case len(slotsOnlyOn(other, leader)) > 0:
		return hasOtherSlots
	case other.isComparable(), leader.standing.isConfirmed:
		return isContained
	}
	return cannotBeCompared
}

// comparePreference orders instances that may equally well lead, the preferred one last. A choice
// that has been acted on stays, and the last primary has the replication slots.
func comparePreference(a, b Instance) int {
	return cmp.Or(
		compareBool(a.runsAsPrimary(), b.runsAsPrimary()),
		compareBool(a.standing.isElected, b.standing.isElected),
		cmp.Compare(a.WAL.Timeline, b.WAL.Timeline),
		cmp.Compare(a.WAL.End, b.WAL.End),
		compareBool(a.IsPrimary(), b.IsPrimary()),
		compareBool(a.standing.isLastPrimary, b.standing.isLastPrimary),
		cmp.Compare(len(a.Data.Slots), len(b.Data.Slots)),
		compareBool(a.standing.ledInSnapshot, b.standing.ledInSnapshot),
		compareBool(a.isUp(), b.isUp()),
		compareBool(!a.Streams(), !b.Streams()),
	)
}

// haveBothWritten reports whether two instances show signs of different records at the same positions
// of one timeline. Positions alone cannot show that. It happens after two promotions at the same
// position, and when a replica or an older copy is started as a primary without a promotion.
func haveBothWritten(leader, other Instance) bool {
	if leader.lacksCheckpointOf(other) || leader.wasAheadOf(other) || other.wasAheadOf(leader) {
		return true
	}
	if leader.IsPrimary() && other.IsPrimary() && leader.WAL.Timeline == other.WAL.Timeline {
		return true
	}
	checkpoint := leader.Data.Redo
	endsBeforeCheckpoint := other.WAL.Timeline == checkpoint.Timeline && other.WAL.End <= checkpoint.End
	return endsBeforeCheckpoint && other.isComparable() && !checkpoint.Time.IsZero() &&
		other.lastWrite().After(checkpoint.Time)
}

// lacksCheckpointOf reports whether the WAL has passed the last checkpoint of another instance without its record.
func (i Instance) lacksCheckpointOf(other Instance) bool {
	checkpoint := other.Data.LastCheckpoint()
	end, hasTimeline := i.WAL.EndOn(checkpoint.Timeline)
	return hasTimeline && checkpoint.At < end && i.records.Lacks(other.records, checkpoint)
}

// slotsOnlyOn returns the replication slots that a primary would lose to a replica of its own timeline.
// A slot on an earlier timeline was given up with that failover.
func slotsOnlyOn(other, leader Instance) []string {
	if other.WAL.Timeline != leader.WAL.Timeline {
		return nil
	}
	isKept := func(slot string) bool { return slices.Contains(leader.Data.Slots, slot) }
	return slices.DeleteFunc(slices.Clone(other.standing.ownSlots), isKept)
}

func (i Instance) wasAheadOf(primary Instance) bool {
	return i.standing.wasAheadOf != "" && i.standing.wasAheadOf == primary.Name
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
