package check

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// explainCompacted handles the keys that disappeared in revisions that were compacted before
// anyone read their events. Such a disappearance is correct if a delete with an unknown outcome
// accounts for it. That needs a delete of its own which was sent in time, an unused revision,
// and no later operation that finds the old value again.
func (t *timeline) explainCompacted(views []View, end time.Duration) {
	if !t.begunLate() {
		return
	}
	type absence struct {
		change
		revision int64         // the first at which the key was missing
		by       time.Duration // the first time at which it was missing
	}
	absences := map[change]absence{}
	found := func(k int32, mod, at int64, by time.Duration) {
		if c, says := t.holds(k, mod, at, by); says == doubtful {
			a := cmp.Or(absences[c], absence{c, at, by})
			absences[c] = absence{c, min(a.revision, at), min(a.by, by)}
		}
	}
	for i := range t.ops {
		if o := &t.ops[i]; o.Outcome == workload.OK && t.keyOf[i] >= 0 {
			found(t.keyOf[i], o.ModRevision, readAt(o), o.Return)
		}
	}
	for _, v := range views {
		for k, name := range t.names {
			if v.Err == "" && !v.IsLearner {
				found(int32(k), v.Final[name].ModRevision, v.Revision, end)
			}
		}
	}
	all := slices.SortedFunc(maps.Values(absences), func(a, b absence) int { return cmp.Compare(a.revision, b.revision) })
	t.deleted = map[change]int64{}
	spent := map[int32]bool{}
	for _, a := range all {
		there := a.change.revision // the last revision at which the key was found
		for i := range t.ops {
			if o := &t.ops[i]; t.keyOf[i] == a.key && o.Outcome == workload.OK && o.ModRevision == a.change.revision {
				there = max(there, readAt(o))
			}
		}
		for _, d := range t.hazyDeletes[a.key] {
			if !spent[d] && t.ops[d].Call < a.by && t.hasUnusedRevision(max(there, t.knownAt(t.ops[d].Call)), a.revision) {
				spent[d], t.deleted[a.change] = true, a.revision
				break
			}
		}
	}
}

// readAt returns the revision whose state an operation found.
func readAt(o *workload.Op) int64 {
	if o.Acked() {
		return o.Revision - 1 // a write finds the state just before its own revision
	}
	return o.Revision
}

// hasUnusedRevision reports whether a compacted revision in (above, upTo] has no known change.
func (t *timeline) hasUnusedRevision(above, upTo int64) bool {
	for r := above + 1; r <= min(upTo, t.log.From-1); r++ {
		if _, used := slices.BinarySearchFunc(t.changes, r, func(c change, r int64) int { return cmp.Compare(c.revision, r) }); !used {
			return true
		}
	}
	return false
}
