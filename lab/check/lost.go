package check

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// A LostError lists the acknowledged writes that are missing. It wraps ErrViolation.
type LostError struct {
	Writes []workload.Op // in the order of the history
}

func (e *LostError) Error() string {
	var b strings.Builder
	if len(e.Writes) == 1 {
		b.WriteString("1 acknowledged write is missing")
	} else {
		fmt.Fprintf(&b, "%d acknowledged writes are missing", len(e.Writes))
	}
	for i, o := range e.Writes {
		if i == maxFaults {
			fmt.Fprintf(&b, "\nand %d more", len(e.Writes)-i)
			break
		}
		fmt.Fprintf(&b, "\n%s", o)
	}
	return b.String()
}

// Unwrap returns ErrViolation.
func (e *LostError) Unwrap() error { return ErrViolation }

// NoAckedWriteLost checks that each acknowledged write or delete is in the event log, and
// is either the final state of its key on every voter or was replaced by a known later
// write. If writes are missing, the error is a *LostError.
func NoAckedWriteLost() Checker {
	return Checker{Name: "no-acked-write-lost", Check: func(_ context.Context, e Evidence) error {
		lost, err := Lost(e)
		if len(lost) > 0 {
			return &LostError{lost}
		}
		return err
	}}
}

// Lost returns the acknowledged writes that are missing; their number is the report's
// lost_writes. The error wraps ErrUnknown if a voter did not answer or the history is too
// incomplete to explain the state, and ErrViolation if the state has something that no
// client can have written. Writes that are certainly missing are returned even with an
// error.
func Lost(e Evidence) ([]workload.Op, error) {
	h := e.History
	if h == nil || h.Acked() == 0 {
		return nil, Undecidedf("no write was acknowledged")
	}
	t, end := e.timeline(), h.End()
	lost := map[int32]bool{}
	var vague faults

	// Writes that are missing from the event log, regardless of later writes.
	for _, op := range t.unlogged {
		lost[op] = true
	}
	// Writes whose key was deleted although no client requested that.
	for _, v := range t.vanished {
		if c, ok := t.newest(v.key, v.revision-1); ok && c.op >= 0 && t.ops[c.op].Acked() {
			lost[c.op] = true
		}
	}
	// Writes that the next write to the same key did not find, regardless of the key's current
	// value. If several were skipped, all of them count, not only the latest.
	for i := range t.ops {
		o := &t.ops[i]
		if !o.Acked() {
			continue
		}
		if _, says := t.judge(i); says == missed {
			t.lose(lost, t.keyOf[i], o.ModRevision, o.Revision-1)
		}
	}
	for _, v := range e.Views {
		if v.Err != "" || v.IsLearner {
			continue
		}
		for k, name := range t.names {
			final := v.Final[name]
			c, says := t.holds(int32(k), final.ModRevision, max(v.Revision, final.ModRevision), end)
			switch {
			case says == missed:
				t.lose(lost, int32(k), final.ModRevision, v.Revision)
			case says == doubtful:
				vague.add("%s is missing on %s: %s", name, v.Endpoint, t.describe(c))
			case c.revision == final.ModRevision && c.op >= 0 && t.ops[c.op].Value != final.Value && t.ops[c.op].Acked():
				lost[c.op] = true
			}
			// The load ended before the views were read, so no write can be newer than they
			// are.
			t.lose(lost, int32(k), max(v.Revision, final.ModRevision), math.MaxInt64)
		}
	}

	var ops []workload.Op
	for i := range t.ops {
		if lost[int32(i)] {
			ops = append(ops, t.ops[i])
		}
	}
	if err := t.faults.err(); err != nil {
		return ops, Violationf("%w", err)
	}
	if err := e.answered(); err != nil {
		return ops, err
	}
	if !slices.ContainsFunc(e.Views, func(v View) bool { return !v.IsLearner }) {
		return ops, Undecidedf("no voter was queried")
	}
	if err := t.strange.err(); err != nil {
		return ops, Undecidedf("the history is incomplete: %w", err)
	}
	if err := vague.err(); err != nil {
		return ops, Undecidedf("the event log is needed to decide: %w", err)
	}
	return ops, nil
}

// lose marks the acknowledged writes of key k with revisions in (above, upTo] as lost. If
// above is 0 (the key was not found), it marks only those since the key was last deleted.
func (t *timeline) lose(lost map[int32]bool, k int32, above, upTo int64) {
	all := t.byKey[k]
	for i := len(all) - 1; i >= 0 && all[i].revision > above; i-- {
		c := all[i]
		if c.revision > upTo {
			continue
		}
		if c.dead && above == 0 {
			return
		}
		if c.op >= 0 && t.ops[c.op].Acked() {
			lost[c.op] = true
		}
	}
}
