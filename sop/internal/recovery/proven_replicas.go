package recovery

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A broken replica is common, and must not make the repair of an outage slow. An instance is no doubt if it was
// not the last primary and has no rows of its own, even though its WAL cannot be compared.

// isUnmeasuredStandby reports whether an instance has only received its WAL, and it is not known where that ends.
func (i Instance) isUnmeasuredStandby() bool {
	isStandby := i.Data.InRecovery && i.Data.Upstream != ""
	return isStandby && i.hasReadableData() && i.EndUnknown != nil
}

// mayBeExcused reports whether the last primary may lead although it cannot be compared with an instance.
// What is known of a standby's WAL must be in the WAL of another instance.
func (s Scope) mayBeExcused(i Instance) bool {
	hasItsWAL := func(other Instance) bool { return other.isComparable() && other.WAL.Contains(i.WAL) }
	return i.isMissing() || (i.isUnmeasuredStandby() && slices.ContainsFunc(s.Instances, hasItsWAL))
}

// isProvenReplica reports whether a doubt can be left to the leader key, which is read only after the repair.
func (r Return) isProvenReplica(v view.View, d Doubt) bool {
	acceptsNoWrites := d.State().Writes == activity.AcceptsNoWrites
	hasNoRowsOfItsOwn := r.mayBeExcused(d.Instance) && (acceptsNoWrites || d.IsSilent())
	if d.reason != cannotBeCompared || !hasNoRowsOfItsOwn || !r.Primary.hasLed() {
		return false
	}
	holder, _ := r.knownKeyHolder(v)
	if holder != "" {
		return r.Primary.isNamed(holder)
	}
	isCopy := d.isBeingCopied() || d.Data.IsUnusedCopy
	return isCopy || slices.ContainsFunc(r.Instances, r.Primary.isUpstreamOf)
}
