package recovery

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/view"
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
	case leader.is(other):
		return isContained
	case other.runsAsPrimary():
		return takesWrites
	}
	inWAL := whyWALNotContained(leader, other)
	switch {
	case inWAL != isContained && inWAL != cannotBeCompared:
		return inWAL
	case haveDivergedBefore(leader, other):
		return divergedBefore
	case len(slotsOnlyOn(other, leader)) > 0:
		return hasOtherSlots
	case leader.standing.isConfirmed: // no instance was promoted after it
		return isContained
	}
	return inWAL
}

// comparePreference orders instances that may equally well lead, the preferred one last. A choice
// that has been acted on stays, and the last primary has the replication slots.
func comparePreference(a, b Instance) int {
	return cmp.Or(
		view.CompareBools(a.runsAsPrimary(), b.runsAsPrimary()),
		view.CompareBools(a.standing.isElected, b.standing.isElected),
		CompareWAL(a, b),
		view.CompareBools(a.IsPrimary(), b.IsPrimary()),
		view.CompareBools(a.standing.isLastPrimary, b.standing.isLastPrimary),
		view.CompareBools(a.wroteItsWAL(), b.wroteItsWAL()),
		cmp.Compare(a.failoverPriority(), b.failoverPriority()),
		cmp.Compare(len(a.Data.Slots), len(b.Data.Slots)),
		view.CompareBools(a.standing.ledInSnapshot, b.standing.ledInSnapshot),
		view.CompareBools(a.isUp(), b.isUp()),
		view.CompareBools(!a.Streams(), !b.Streams()),
	)
}

// CompareWAL orders instances by timeline and position. That does not prove that one contains the other.
func CompareWAL(a, b Instance) int {
	return cmp.Or(cmp.Compare(a.WAL.Timeline, b.WAL.Timeline), cmp.Compare(a.WAL.End, b.WAL.End))
}
