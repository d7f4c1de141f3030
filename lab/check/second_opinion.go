package check

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/etcdrill/etcdrill/lab/workload"
)

const (
	// A window ends when its key is first idle after windowWanted operations, a size that
	// porcupine checks quickly. With more than windowMost operations porcupine may never
	// finish, so longer windows are split by revision.
	windowWanted = 100
	windowMost   = 400
	// mostWindows is the maximum number of windows checked. They are sampled evenly.
	mostWindows = 400
	// windowPatience is the timeout of porcupine's search in one window.
	windowPatience = 20 * time.Second
)

// SecondOpinion has porcupine search for a valid order of the operations without using
// revisions. Each key is a register, checked in windows that begin and end when no
// operation on it is in flight. If a key is never idle, revisions are used only to split
// it into windows. Keys with leases are left out, because etcd itself deletes them. One
// inconclusive window makes the whole check inconclusive.
func SecondOpinion() Checker {
	return Checker{Name: "second-opinion", Check: func(ctx context.Context, e Evidence) error {
		h := e.History
		if h == nil || h.Acked() == 0 {
			return undecided("no write was acknowledged")
		}
		t := e.timeline()
		windows, tooLong := t.windows(h)
		stride := max(1, (len(windows)+mostWindows-1)/mostWindows)
		model := register()
		var found faults
		var unsure error
		for i := 0; i < len(windows); i += stride {
			if err := ctx.Err(); err != nil {
				return undecided("%w", err)
			}
			w := windows[i]
			switch porcupine.CheckOperationsTimeout(model, w.calls, windowPatience) {
			case porcupine.Illegal:
				found.add("the history of %s is not linearizable: no valid order exists for %d operations from %s to %s",
					w.key, len(w.calls), w.from.Round(time.Microsecond), w.to.Round(time.Microsecond))
			case porcupine.Unknown:
				unsure = undecided("%d operations on %s, starting at %s: porcupine did not finish within %s", len(w.calls), w.key, w.from, windowPatience)
			}
		}
		if err := found.err(); err != nil {
			return violation("%w", err)
		}
		if unsure == nil && tooLong != "" {
			unsure = undecided("%s has more than %d overlapping operations, including deletes with an unknown outcome: too many for porcupine to search", tooLong, windowMost)
		}
		return unsure
	}}
}

// A window holds the operations on one key between two times at which the key is idle.
type window struct {
	key      string
	from, to time.Duration
	calls    []porcupine.Operation
}

// windows splits the history into windows. tooLong names a key that was never idle and could
// not be split.
func (t *timeline) windows(h *workload.History) (all []window, tooLong string) {
	byKey := make([][]int32, len(t.names))
	leased := make([]bool, len(t.names))
	whole := t.log != nil && !t.begunLate()
	for i := range t.ops {
		o := &t.ops[i]
		k := t.keyOf[i]
		if k < 0 {
			continue
		}
		leased[k] = leased[k] || o.Lease != 0
		_, took := t.inferred[int32(i)]
		// A write that was never observed can be ignored. A delete leaves no value to observe
		// and may have taken effect at any time after its call. Only a complete event log can
		// rule that out.
		pending := !whole && o.Kind == workload.Delete && o.Outcome == workload.Unknown
		if o.Kind != workload.SerializableGet && (took || pending || o.Outcome == workload.OK) {
			byKey[k] = append(byKey[k], int32(i))
		}
	}
	end := h.End() + 1
	for k, ops := range byKey {
		if leased[k] {
			continue
		}
		slices.SortFunc(ops, func(a, b int32) int { return cmp.Compare(t.ops[a].Call, t.ops[b].Call) })
		values := t.valuesOf(ops)
		w := window{key: t.names[k]}
		rest := time.Duration(math.MinInt64)
		flush := func() {
			w.to = rest
			switch parts, ok := t.cut(w); {
			case !ok:
				tooLong = w.key
			case len(w.calls) > 0:
				all = append(all, parts...)
			}
			w.calls = nil
		}
		for _, i := range ops {
			o := &t.ops[i]
			if o.Call > rest && len(w.calls) >= windowWanted {
				flush()
			}
			returned := o.Return
			if o.Outcome == workload.Unknown {
				returned = end
			}
			if revision, inferred := t.inferred[i]; inferred && !(o.Kind == workload.Delete && t.begunLate()) {
				// The write had completed by the time its revision was first seen.
				if at, ok := t.provedAt(revision); ok {
					returned = max(at, o.Call)
				}
			}
			if len(w.calls) == 0 {
				w.from = o.Call
			}
			rest = max(rest, returned)
			w.calls = append(w.calls, porcupine.Operation{ClientId: o.Client, Call: int64(o.Call), Return: int64(returned),
				Input: question{o, i, values}, Output: o.Outcome == workload.OK})
		}
		flush()
	}
	return all, tooLong
}

// cut splits a window that is too long by revision. It returns false if an operation has no
// revision.
func (t *timeline) cut(w window) ([]window, bool) {
	if len(w.calls) <= windowMost {
		return []window{w}, true
	}
	type placed struct {
		revision int64
		after    int // a write sorts before the reads of its revision
		call     porcupine.Operation
	}
	all := make([]placed, len(w.calls))
	for i, c := range w.calls {
		q := c.Input.(question)
		p := placed{revision: q.op.Revision, call: c}
		if p.revision == 0 {
			p.revision = t.inferred[q.index]
		}
		if p.revision == 0 {
			return nil, false
		}
		if q.op.Outcome == workload.OK && !q.op.Acked() {
			p.after = 1
		}
		all[i] = p
	}
	slices.SortStableFunc(all, func(a, b placed) int {
		return cmp.Or(cmp.Compare(a.revision, b.revision), cmp.Compare(a.after, b.after))
	})
	var parts []window
	for chunk := range slices.Chunk(all, windowWanted) {
		part := window{key: w.key, from: time.Duration(chunk[0].call.Call)}
		for _, p := range chunk {
			part.calls = append(part.calls, p.call)
			part.to = max(part.to, time.Duration(p.call.Return))
		}
		parts = append(parts, part)
	}
	return parts, true
}

// valuesOf maps each mod revision to its value, as far as the clients observed them. A txn
// always expects a value that its client has seen.
func (t *timeline) valuesOf(ops []int32) map[int64]string {
	values := map[int64]string{}
	for _, i := range ops {
		o := &t.ops[i]
		if o.Outcome != workload.OK {
			continue
		}
		if value, mod := o.Found(); mod != 0 {
			values[mod] = value
		}
		if o.Acked() && o.Kind != workload.Delete {
			values[o.Revision] = o.Value
		}
	}
	return values
}

// A question is an operation as input to the register model. Its reply is valid only if the
// output is true.
type question struct {
	op     *workload.Op
	index  int32 // in the history
	values map[int64]string
}

// A content is the state of a key. The zero value matches any state, because the state at the
// start of a window is unknown.
type content struct {
	known, present bool
	value          string
}

// register returns the model of one key, without revisions.
func register() porcupine.Model {
	return porcupine.Model{
		Init:  func() any { return content{} },
		Equal: func(a, b any) bool { return a == b },
		Step: func(state, input, output any) (bool, any) {
			now, in := state.(content), input.(question)
			o := in.op
			if output.(bool) {
				value, mod := o.Found()
				met := content{true, mod != 0, value}
				if now.known && now != met {
					return false, now
				}
				now = met
			}
			written := content{true, true, o.Value}
			switch {
			case o.Kind == workload.Put:
				return true, written
			case o.Kind == workload.Delete:
				return true, content{known: true}
			case o.Kind == workload.Txn && output.(bool):
				expected, seen := in.expects()
				if seen && o.Done != (now == expected) {
					return false, now
				}
				if o.Done {
					return true, written
				}
			case o.Kind == workload.Txn: // known to have taken effect, so its comparison succeeded
				if expected, seen := in.expects(); seen && now.known && now != expected {
					return false, now
				}
				return true, written
			}
			return true, now
		},
		DescribeOperation: func(input, _ any) string { return input.(question).op.String() },
		DescribeState:     func(state any) string { return fmt.Sprint(state.(content)) },
	}
}

// expects returns the content that a txn expects. It returns false if no client has seen that
// value.
func (a question) expects() (content, bool) {
	if a.op.Expect == 0 {
		return content{known: true}, true
	}
	value, ok := a.values[a.op.Expect]
	return content{true, true, value}, ok
}
