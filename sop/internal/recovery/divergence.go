package recovery

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The evidence that two instances have different records does not last. A primary recycles its segments.
// A replica that connects to it overwrites its own last segment with the primary's, and keeps its rows.
// So the record of the pause keeps the tails of both, and a leader has to match those too.

// newlyDiverged returns the tails of the instances that differ from another, and are not recorded yet.
func newlyDiverged(all []Instance) (found []view.DivergedInstance) {
	for _, i := range all {
		others := filter(all, func(other Instance) bool { return !other.is(i) })
		differs := func(other Instance) bool { return hasDivergedFrom(i, other) || hasDivergedFrom(other, i) }
		isNew := i.standing.diverged.Tail.IsZero() && !i.tail.IsZero()
		if !isNew || !slices.ContainsFunc(others, differs) {
			continue
		}
		seen := view.DivergedInstance{Host: i.Host, Name: i.Name, SystemID: i.WAL.SystemID, Tail: i.tail}
		for _, other := range others {
			if whyWALNotContained(other, i) == isContained {
				seen.ContainedIn = append(seen.ContainedIn, other.Name)
			}
		}
		found = append(found, seen)
	}
	return found
}

// hasDivergedFrom also counts an instance that a running primary is behind, because that primary
// writes other records at those positions. And it counts a former primary that is beyond proof, because
// that looks like any replica once Patroni has given it an upstream.
func hasDivergedFrom(i, other Instance) bool {
	switch whyWALNotContained(other, i) {
	case hasOtherRecords, isBeyondProof:
		return true
	case hasOtherWAL:
		return other.writesOnTimelineOf(i) && other.checksums.CanCompare(i.tail)
	}
	return false
}

// haveDivergedBefore reports whether a difference that was recorded still separates two instances.
func haveDivergedBefore(leader, other Instance) bool {
	switch seen := other.standing.diverged; {
	case leader.hasOverwrittenItsTail():
		return true
	case slices.Contains(seen.ContainedIn, leader.Name): // it differed from a third instance
		return false
	case !seen.Tail.IsZero():
		isReplaced := other.IsPrimary() && leader.compare(other.tail) == pgdata.Equal
		return leader.compare(seen.Tail) != pgdata.Equal && !isReplaced
	case other.standing.wasAheadOfPrimary && !leader.feeds(other):
		return leader.compare(other.tail) != pgdata.Equal
	}
	return false
}

// hasOverwrittenItsTail reports whether the WAL of a replica no longer describes its rows.
func (i Instance) hasOverwrittenItsTail() bool {
	return !i.IsPrimary() && i.compare(i.standing.diverged.Tail) == pgdata.Different
}

// recordedDivergence returns what the record of a pause has for an instance, or the zero value.
func recordedDivergence(pause view.Pause, i Instance) view.DivergedInstance {
	for _, seen := range pause.Diverged {
		mayHaveItsName := seen.Name == i.Name || i.Name == "" // that of a silent host is not known
		if seen.Host == i.Host && mayHaveItsName {
			return seen
		}
	}
	return view.DivergedInstance{}
}
