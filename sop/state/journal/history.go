package journal

import (
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A History is the journals of earlier runs, the oldest first. Each has at least one record.
type History [][]Record

// records returns the records of all runs, in order.
func (h History) records() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, run := range h {
			for _, r := range run {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// OfCluster leaves out the runs on other clusters, such as earlier ones of the same group.
// With ID 0, it leaves out nothing.
func (h History) OfCluster(id uint64) History {
	return slices.DeleteFunc(slices.Clone(h), func(run []Record) bool {
		of := ClusterOfRun(run)
		return id != 0 && of != 0 && of != id
	})
}

// HasActed reports whether a run recorded an action, and so may have changed something.
func HasActed(run []Record) bool {
	return slices.ContainsFunc(run, func(r Record) bool { return r.State == Recorded })
}

// HasFinished reports whether a run reached its goal.
func HasFinished(run []Record) bool { return run[len(run)-1].State == Finished }

// InterruptedAt returns the start time of a run that was interrupted after its first change,
// within the hour before now, and has not been finished since. A rerun resumes from that time.
func (h History) InterruptedAt(procedure string, now time.Time) (began time.Time, ok bool) {
	for _, run := range slices.Backward(h) {
		first := run[0]
		if first.Procedure != procedure || first.Time.After(now) { // a future time is from a clock that was ahead
			continue
		}
		if HasFinished(run) || now.Sub(first.Time) > time.Hour {
			break
		}
		if HasActed(run) {
			began, ok = first.Time, true // keep searching: an earlier run may have been the first
		}
	}
	return began, ok
}

// A Removal is a member that an earlier run began to remove.
type Removal struct {
	ID   uint64
	Host string
	// Interrupted is set if it was a removal by host that has not been finished.
	Interrupted bool
}

// LastRemoval finds the last removal of a member with this ID or name.
func (h History) LastRemoval(word string) (last Removal, found bool) {
	for r := range h.records() {
		id, err := strconv.ParseUint(r.Member, 16, 64)
		namesMember := err == nil && (view.MatchesID(word, id) || word == r.MemberName)
		switch {
		case r.State == Recorded && namesMember && word != r.ActHost:
			last, found = Removal{id, r.ActHost, r.Procedure == RemoveMemberTitle(r.ActHost)}, true
		case r.State == Finished && r.Procedure == RemoveMemberTitle(last.Host):
			last.Interrupted = false
		}
	}
	return last, found
}

// DepartingHosts returns the hosts whose members an unfinished procedure has moved elsewhere, with that
// procedure. removeMember does not count, because it is also the first half of a rebuild.
func (h History) DepartingHosts() map[string]string {
	all := map[string]string{}
	for r := range h.records() {
		_, isRemoveMember := operandOf(r, advice.TargetRemoveMember)
		switch {
		case r.State == Finished:
			maps.DeleteFunc(all, func(host, by string) bool {
				return r.Procedure == by || r.Procedure == RemoveMemberTitle(host)
			})
		case r.ActKind == plan.ActAddLearner:
			delete(all, r.ActHost)
		case r.ActKind == plan.ActRemoveMember && !isRemoveMember:
			all[r.ActHost] = r.Procedure
		}
	}
	return all
}

// Memberships returns which hosts were removed, which additions were started, and which
// procedures were started.
func (h History) Memberships() (removed, added map[string]time.Time, begun []string) {
	removed, added = map[string]time.Time{}, map[string]time.Time{}
	isBegun := map[string]bool{}
	for r := range h.records() {
		if name, ok := operandOf(r, advice.TargetRemoveMember); ok && (r.State == Finished || r.State == Recorded) {
			removed[name] = r.Time
		}
		if r.State != Recorded {
			continue
		}
		if !isBegun[r.Procedure] {
			isBegun[r.Procedure] = true
			begun = append(begun, r.Procedure)
		}
		if list, ok := operandOf(r, advice.TargetAddMember); ok {
			for name := range strings.SplitSeq(list, ",") {
				added[name] = r.Time
			}
		}
		// For procedures that move several members, the individual action names the host.
		switch {
		case r.ActHost == "": // a member whose host is unknown
		case r.ActKind == plan.ActAddLearner:
			added[r.ActHost] = r.Time
		case r.ActKind == plan.ActRemoveMember:
			removed[r.ActHost] = r.Time
		}
	}
	return removed, added, begun
}

// LastFileWrites returns, by host, when a run last wrote a file there.
func (h History) LastFileWrites() map[string]time.Time {
	last := map[string]time.Time{}
	for r := range h.records() {
		if r.ActKind == plan.ActRefreshEndpoints || r.ActKind == plan.ActWriteFile {
			last[r.ActHost] = r.Time
		}
	}
	return last
}

// operandOf returns what follows the target in the record's procedure, if it is that target.
func operandOf(r Record, target advice.TargetName) (string, bool) {
	return strings.CutPrefix(r.Procedure, string(target)+" ")
}
