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
			return Undecidedf("no write was acknowledged")
		}
		t := e.timeline()
		windows := t.windows(h)
		stride := max(1, (len(windows)+mostWindows-1)/mostWindows)
		model := register()
		var found faults
		var unsure error
		for i := 0; i < len(windows); i += stride {
			if err := ctx.Err(); err != nil {
				return Undecidedf("%w", err)
			}
			w := windows[i]
			switch porcupine.CheckOperationsTimeout(model, w.calls, windowPatience) {
			case porcupine.Illegal:
				found.add("the history of %s is not linearizable: no valid order exists for %d operations from %s to %s",
					w.key, len(w.calls), w.from.Round(time.Microsecond), w.to.Round(time.Microsecond))
			case porcupine.Unknown:
				unsure = Undecidedf("%d operations on %s, starting at %s: porcupine did not finish within %s", len(w.calls), w.key, w.from, windowPatience)
			}
		}
		if err := found.err(); err != nil {
			return Violationf("%w", err)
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

// windows splits the history into windows.
func (t *timeline) windows(h *workload.History) (all []window) {
	byKey := make([][]int32, len(t.names))
	openDeletes := make([][]time.Duration, len(t.names)) // when they were sent, by key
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
		// rule that out. As an operation it would overlap all later ones, so the model only counts it.
		switch {
		case !whole && o.Kind == workload.Delete && o.Outcome == workload.Unknown:
			openDeletes[k] = append(openDeletes[k], o.Call)
		case o.Kind != workload.SerializableGet && (took || o.Outcome == workload.OK):
			byKey[k] = append(byKey[k], int32(i))
		}
	}
	end := h.End() + 1
	for k, ops := range byKey {
		if leased[k] {
			continue
		}
		slices.SortFunc(ops, func(a, b int32) int { return cmp.Compare(t.ops[a].Call, t.ops[b].Call) })
		slices.Sort(openDeletes[k])
		values := t.valuesOf(ops)
		w := window{key: t.names[k]}
		rest := time.Duration(math.MinInt64)
		flush := func() {
			w.to = rest
			if len(w.calls) > 0 {
				all = append(all, t.cut(w)...)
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
			if revision, inferred := t.inferred[i]; inferred {
				// The write had completed by the time its revision was first seen.
				if at, ok := t.provedAt(revision); ok {
					returned = max(at, o.Call)
				}
			}
			if len(w.calls) == 0 {
				w.from = o.Call
			}
			rest = max(rest, returned)
			deletes, _ := slices.BinarySearch(openDeletes[k], returned+1)
			w.calls = append(w.calls, porcupine.Operation{ClientId: o.Client, Call: int64(o.Call), Return: int64(returned),
				Input: question{o, i, values, deletes}, Output: o.Outcome == workload.OK})
		}
		flush()
	}
	return all
}

// cut splits a window that is too long by revision.
func (t *timeline) cut(w window) []window {
	if len(w.calls) <= windowMost {
		return []window{w}
	}
	type placed struct {
		revision int64
		after    int // a write sorts before the reads of its revision
		call     porcupine.Operation
	}
	all := make([]placed, len(w.calls))
	for i, c := range w.calls {
		q := c.Input.(question)
		p := placed{revision: cmp.Or(q.op.Revision, t.inferred[q.index]), call: c}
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
	return parts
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
	// openDeletes counts the deletes of the key with an unknown outcome that were sent before the
	// operation returned.
	openDeletes int
}

// A content is the state of a key. The zero value matches any state, because the state at the
// start of a window is unknown.
type content struct {
	known, present bool
	value          string
}

// A registerState is the content of a key, and how many open deletes were needed to reach it.
type registerState struct {
	content
	deletes int
}

// finds returns the state in which an operation finds a content, and whether that is possible. An open
// delete that no earlier operation has needed may take effect just before it.
func (s registerState) finds(c content, in question) (registerState, bool) {
	switch {
	case !s.known || s.content == c:
		return registerState{c, s.deletes}, true
	case !c.present && s.deletes < in.openDeletes:
		return registerState{c, s.deletes + 1}, true
	}
	return s, false
}

// step applies an operation. It reports whether the operation's result is possible.
func (s registerState) step(in question, answered bool) (_ registerState, possible bool) {
	o, possible := in.op, true
	expected, seen := in.expects()
	compares := o.Kind == workload.Txn && seen
	switch {
	case answered:
		value, mod := o.Found()
		s, possible = s.finds(content{true, mod != 0, value}, in)
		possible = possible && (!compares || o.Done == (s.content == expected))
	case compares: // known to have taken effect, so its comparison succeeded
		s, possible = s.finds(expected, in)
	}
	switch {
	case o.Kind == workload.Delete:
		s.content = content{known: true}
	case o.Kind == workload.Put, o.Kind == workload.Txn && (o.Done || !answered):
		s.content = content{true, true, o.Value}
	}
	return s, possible
}

// register returns the model of one key, without revisions.
func register() porcupine.Model {
	return porcupine.Model{
		Init:  func() any { return registerState{} },
		Equal: func(a, b any) bool { return a == b },
		Step: func(state, input, output any) (bool, any) {
			next, possible := state.(registerState).step(input.(question), output.(bool))
			return possible, next
		},
		DescribeOperation: func(input, _ any) string { return input.(question).op.String() },
		DescribeState:     func(state any) string { return fmt.Sprint(state.(registerState).content) },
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
