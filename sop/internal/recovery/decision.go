package recovery

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A Decision says which instance of a paused scope has all committed rows, and what speaks against that.
type Decision struct {
	// Primary is that instance. It is zero in a standby cluster, after a Conflict, and until the
	// instances in ToStart have reported their positions.
	Primary Instance
	// ToStart are the instances whose PostgreSQL has to run next.
	ToStart []Instance
	// Conflict says which facts contradict each other. Only a person can resolve that.
	Conflict string
	// Unknown are the instances that may have rows which the others lack. A waiver gives them up.
	Unknown []Instance
	// ConfigDoubt says why the dynamic configuration may be outdated.
	ConfigDoubt string
}

// Decide reads the instances of a scope. It is a pure function of their state, so it can be repeated
// after each step, and in a later run.
func Decide(s Scope, pause view.Pause) Decision {
	known := filter(s.Instances, func(i Instance) bool { return i.Unread == nil && i.hasData() })
	d := choose(known, pause.Primary)
	if s.config().isStandbyCluster() && d.Conflict == "" {
		d = forStandbyCluster(d)
	}
	d.Unknown = filter(s.Instances, func(i Instance) bool { return d.mayHaveMoreRows(i, s, pause) })
	d.ConfigDoubt = pause.ConfigDoubt
	mayHaveLed := []Instance{d.Primary}
	if s.config().isStandbyCluster() { // any of them may have been promoted
		mayHaveLed = slices.Concat(known, d.Unknown)
	}
	wasUnread := func(i Instance) bool { return slices.Contains(pause.MayHaveNewerConfig, i.Host) }
	if i, found := find(mayHaveLed, wasUnread); found && d.ConfigDoubt == "" {
		d.ConfigDoubt = fmt.Sprintf("it is that of another instance, because the copy of %s could not be read", i)
	}
	return d
}

// choose finds the newest data among instances that were read. demoted may be empty.
func choose(known []Instance, demoted string) Decision {
	if len(known) == 0 {
		return Decision{}
	}
	first := known[0]
	differs := func(i Instance) bool { return i.systemID() != first.systemID() }
	if other, found := find(known, differs); found {
		return conflict("%s and %s have different system identifiers", first, other)
	}
	if primary, found := find(known, isRunningPrimary); found {
		return checkPrimary(primary, known)
	}
	newest := slices.MaxFunc(known, compareData).possibleTimeline()
	mayBeNewest := func(i Instance) bool { return i.IsPrimary() && i.possibleTimeline() == newest }
	if primary, found := find(known, mayBeNewest); found {
		return unlessBranched(checkPrimary(primary, known), known, demoted)
	}
	replicas := filter(known, func(i Instance) bool { return !i.IsPrimary() })
	return unlessBranched(chooseReplica(replicas, demoted), known, demoted)
}

// unlessBranched doubts the choice of a later timeline if an earlier one has gone on beside it. The
// later one may be a dead end, as after a promotion by hand.
func unlessBranched(d Decision, known []Instance, demoted string) Decision {
	wentOn := func(i Instance) bool {
		isLonger := i.position() > d.Primary.position() || demoted != "" && i.Name == demoted
		return i.timeline() < d.Primary.timeline() && isLonger
	}
	if i, found := find(known, wentOn); found {
		return conflict("%s is on the latest timeline, but %s has gone on with an earlier one", d.Primary, i)
	}
	return d
}

// checkPrimary accepts a running or stopped primary unless another instance contradicts it. A primary
// writes its WAL before it sends it, so no replica on its timeline can have more.
func checkPrimary(primary Instance, known []Instance) Decision {
	if primary.possibleTimeline() > primary.timeline() {
		return conflict("%s was stopped in the middle of a promotion or a rewind", primary)
	}
	for _, other := range known {
		isRival := other.IsPrimary() && (other.Runs() || other.timeline() == primary.timeline())
		isAhead := other.timeline() == primary.timeline() && other.Data.Checkpoint > primary.position()
		switch {
		case other.Host == primary.Host && other.Config.Path == primary.Config.Path:
		case isRival:
			return conflict("%s and %s are both primaries", primary, other)
		case other.timeline() > primary.timeline():
			return conflict("%s is a primary, but %s is on a later timeline", primary, other)
		case isAhead && !primary.Runs():
			return conflict("%s was the primary, but %s has a later checkpoint", primary, other)
		}
	}
	if primary.Runs() {
		return Decision{Primary: primary}
	}
	return Decision{Primary: primary, ToStart: []Instance{primary}}
}

// chooseReplica finds the replica with the most WAL. The files of a stopped one do not show where its
// WAL ends, so it is started first, unless the demoted primary is known.
func chooseReplica(replicas []Instance, demoted string) Decision {
	wasPrimary := func(i Instance) bool { return demoted != "" && i.Name == demoted }
	best := slices.MaxFunc(replicas, func(a, b Instance) int {
		return cmp.Or(
			compareData(a, b),
			compareBool(a.mayBePromoted(), b.mayBePromoted()),
			compareBool(wasPrimary(a), wasPrimary(b)),
			cmp.Compare(len(a.Data.Slots), len(b.Data.Slots)),
			compareBool(!a.Streams(), !b.Streams()),
		)
	})
	stopped := filter(replicas, func(i Instance) bool { return !i.Runs() })
	if len(stopped) > 0 && !(best.Runs() && wasPrimary(best)) {
		mayBecomePrimary := func(i Instance) bool { return i.IsStopped() && !i.startsAsStandby() }
		if i, found := find(stopped, mayBecomePrimary); found {
			return conflict("%s was a replica, but it has no standby.signal", i)
		}
		return Decision{ToStart: stopped}
	}
	if i, found := find(replicas, func(i Instance) bool { return i.position() == 0 }); found {
		return conflict("%s reports no WAL position", i)
	}
	if !best.mayBePromoted() {
		return conflict("%s has the newest data, but its tags forbid a promotion", best)
	}
	return Decision{Primary: best}
}

// forStandbyCluster leaves the choice to Patroni: all rows of a standby cluster come from its source.
func forStandbyCluster(d Decision) Decision {
	if d.Primary.IsPrimary() {
		return conflict("%s is a primary, but the configuration has standby_cluster", d.Primary)
	}
	return Decision{}
}

// mayHaveMoreRows reports whether an instance whose data cannot be seen may have been a later primary.
func (d Decision) mayHaveMoreRows(i Instance, s Scope, pause view.Pause) bool {
	isLastPrimary := pause.Primary != "" && d.Primary.Name == pause.Primary
	switch {
	case i.Unread == nil && i.hasData():
		return false
	case isLastPrimary && pause.Confirmed:
		return false
	case i.Unread != nil:
		return !d.Primary.feeds(i)
	case isRunningPrimary(d.Primary):
		return false
	case !i.Data.Exists && !i.isAbsent: // its disk may not be mounted
		return true
	}
	return !s.config().isStandbyCluster() && !isLastPrimary && !d.Primary.IsPrimary()
}

func conflict(format string, instances ...fmt.Stringer) Decision {
	var names []any // for fmt
	for _, i := range instances {
		names = append(names, i)
	}
	return Decision{Conflict: fmt.Sprintf(format, names...)}
}
