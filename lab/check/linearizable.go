package check

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// Linearizable checks that everything the clients saw is consistent with the order of the
// revisions: (a) to (c) of the package comment.
func Linearizable() Checker {
	return Checker{Name: "linearizable", Check: func(_ context.Context, e Evidence) error {
		h := e.History
		if h == nil || h.Acked() == 0 {
			return Undecidedf("no write was acknowledged")
		}
		t := e.timeline()
		var found, vague faults
		found.and(t.faults)
		t.checkTime(&found)
		t.checkFound(&found, &vague)
		if err := found.err(); err != nil {
			return Violationf("%w", err)
		}
		if err := t.strange.err(); err != nil {
			return Undecidedf("the history is incomplete: %w", err)
		}
		if err := vague.err(); err != nil {
			return Undecidedf("the event log is needed to decide: %w", err)
		}
		return nil
	}}
}

// A moment is the time at which an operation was called.
type moment struct {
	at time.Duration
	op int32
}

// checkTime checks rule (b): a request sent after a reply has at least that reply's revision.
func (t *timeline) checkTime(found *faults) {
	calls := make([]moment, 0, len(t.ops))
	for i := range t.ops {
		o := &t.ops[i]
		_, inferred := t.inferred[int32(i)]
		switch {
		case o.Kind == workload.SerializableGet || o.Kind == workload.KeepAlive: // may be stale
		case o.Outcome == workload.OK, inferred:
			// An unanswered request may have taken effect at any time after its call.
			calls = append(calls, moment{o.Call, int32(i)})
		}
	}
	slices.SortFunc(calls, func(a, b moment) int { return cmp.Compare(a.at, b.at) })

	newest, by := int64(0), int32(-1) // highest revision returned so far, and its operation
	next := 0
	for _, c := range calls {
		for ; next < len(t.seen) && t.seen[next].at < c.at; next++ {
			if s := t.seen[next]; s.revision > newest {
				newest, by = s.revision, s.op
			}
		}
		o := &t.ops[c.op]
		revision, inferred := t.inferred[c.op]
		if !inferred {
			revision = o.Revision
		}
		switch {
		case revision < newest:
			found.add("revision %d was returned after revision %d had been seen: %s; %s", revision, newest, o, t.witness(by))
		case revision == newest && (inferred || o.Acked()):
			found.add("a write created revision %d, which had been seen before the write was sent: %s; %s", revision, o, t.witness(by))
		}
	}
}

// witness describes the operation or watcher that saw a revision.
func (t *timeline) witness(op int32) string {
	if op < 0 {
		return "a watcher"
	}
	return t.ops[op].String()
}

// checkFound checks rule (c): an operation finds the latest change of its key. Before the
// first change, all operations find the same value. The values of writes were already compared
// when the timeline was built.
func (t *timeline) checkFound(found, vague *faults) {
	before := make([]Value, len(t.names)) // values from before the load
	known := make([]bool, len(t.names))
	for i := range t.ops {
		o := &t.ops[i]
		k := t.keyOf[i]
		if o.Outcome != workload.OK || k < 0 {
			continue
		}
		if o.Kind == workload.Txn && o.Done != (o.ModRevision == o.Expect) {
			found.add("the comparison with mod revision %d had the wrong result: %s, mod revision %d", o.Expect, o, o.ModRevision)
			continue
		}
		if o.ModRevision > o.Revision || o.ModRevision == o.Revision && o.Acked() {
			found.add("mod revision %d was returned too early, at revision %d: %s", o.ModRevision, o.Revision, o)
			continue
		}
		c, says := t.judge(i)
		switch says {
		case missed:
			found.add("mod revision %d was found instead of %d: %s; %s", o.ModRevision, c.live(), o, t.describe(c))
			continue
		case doubtful:
			vague.add("nothing was found instead of mod revision %d: %s; %s", c.live(), o, t.describe(c))
			continue
		}
		if c.revision > 0 || o.ModRevision > t.start {
			continue
		}
		value, mod := o.Found()
		switch there := (Value{value, mod}); {
		case !known[k]:
			before[k], known[k] = there, true
		case before[k] != there:
			found.add("clients disagree on the value before the load, %v or %v: %s", before[k], there, o)
		}
	}
}

// live returns the key's mod revision after the change, or 0 if the key was deleted.
func (c change) live() int64 {
	if c.dead {
		return 0
	}
	return c.revision
}

// saying classifies what an operation found at its key.
type saying int

const (
	right    saying = iota
	missed          // it should have found another change
	doubtful        // a delete with an unknown outcome may explain it
)

// judge compares what an operation found at its key with the key's latest change, and returns
// that change. The change is empty if the key has not changed since the load began.
func (t *timeline) judge(op int) (change, saying) {
	o := &t.ops[op]
	return t.holds(t.keyOf[op], o.ModRevision, readAt(o), o.Return)
}

// holds checks whether key k can have had mod revision mod at revision at. The observation was
// made no later than the time by.
func (t *timeline) holds(k int32, mod, at int64, by time.Duration) (change, saying) {
	c, ok := t.newest(k, at)
	switch {
	case !ok, mod == c.live(), mod > c.revision: // the last case is reported as an unexplained value
		return c, right
	case mod != 0 || t.log.covers(at) && t.log.covers(c.revision):
		return c, missed
	case t.leaseOf(c) != 0:
		return c, right // the lease may have expired; Leases checks that
	case t.deleted[c] != 0 && at >= t.deleted[c]:
		return c, right
	}
	for _, d := range t.hazyDeletes[k] {
		if _, used := t.inferred[d]; (!used || t.begunLate()) && t.ops[d].Call < by {
			return c, doubtful
		}
	}
	return c, missed
}
