package check

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// A Budget limits how much longer than the baseline a procedure may keep clients waiting. A
// zero gap means no limit.
type Budget struct {
	WriteGap time.Duration `json:"write_gap_ns,omitempty"`
	ReadGap  time.Duration `json:"read_gap_ns,omitempty"` // between linearizable reads
	// QuietFrom and QuietTo delimit the baseline period, in which only the load ran.
	QuietFrom time.Time `json:"quiet_from"`
	QuietTo   time.Time `json:"quiet_to"`
}

// A Fault is a fault that was injected into a cluster.
type Fault struct {
	Name     string    `json:"name"`
	Hosts    []string  `json:"hosts"` // the affected hosts
	Injected time.Time `json:"injected"`
	Healed   time.Time `json:"healed"` // zero while the fault is active
	// Visible is the earliest time at which a run could detect the fault. It is set if the
	// fault was injected after the run observed the cluster and before it recorded its action.
	// Zero means immediately.
	Visible time.Time `json:"visible,omitzero"`
	// Kills is set if the hosts' members could not vote during the fault, or if their votes
	// are worthless because their data is corrupt.
	Kills bool `json:"kills,omitempty"`
	// Lasts is set if restarting a host's member does not restore its vote.
	Lasts bool `json:"lasts,omitempty"`
	// Writes is set if the fault may have changed files on the hosts, beyond those that etcd
	// itself writes.
	Writes bool `json:"writes,omitempty"`
	// RecoverWithin is the time within which a write must succeed after the fault is removed.
	// Zero means no limit.
	RecoverWithin time.Duration `json:"recover_within_ns,omitempty"`
}

// budgeted reports whether the evidence has a limit for Available to check.
func (e Evidence) budgeted() bool {
	return slices.ContainsFunc(e.Operators, e.answers) ||
		slices.ContainsFunc(e.Faults, func(f Fault) bool { return f.RecoverWithin > 0 })
}

// answers reports whether a run's budget applies: the run has one, and no fault was active on
// a host during the run.
func (e Evidence) answers(o Operator) bool {
	return o.Budget != nil && !slices.ContainsFunc(e.Faults, func(f Fault) bool { return len(f.Hosts) > 0 && f.during(&o) })
}

// during reports whether the fault was active at any time during a run.
func (f Fault) during(o *Operator) bool {
	return f.Injected.Before(o.Ended) && (f.Healed.IsZero() || f.Healed.After(o.Began))
}

// Available checks that no run kept clients waiting for longer than its budget, and that
// clients could write again in time after each fault was removed. It is inconclusive if
// the load did not run, or if only the lab's stalls exceed a limit. A run is exempt if a fault
// was active on a host during it.
func Available() Checker {
	return Checker{Name: "available", Check: func(_ context.Context, e Evidence) error {
		h := e.History
		if h == nil || h.Acked() == 0 {
			return Undecidedf("no write was acknowledged")
		}
		if !e.budgeted() {
			return Undecidedf("no run has an availability budget")
		}
		var found faults
		var unsure error
		for i := range e.Operators {
			o := &e.Operators[i]
			if !e.answers(*o) {
				continue
			}
			if err := o.within(h, e.Stalls, &found); err != nil {
				unsure = err
			}
		}
		for _, f := range e.Faults {
			if f.RecoverWithin <= 0 {
				continue
			}
			if f.Healed.IsZero() {
				found.add("fault %s was never removed", f.Name)
				continue
			}
			healed := h.Offset(f.Healed)
			if h.End() < healed+f.RecoverWithin {
				first := firstWriteAfter(h, healed)
				if first < 0 {
					unsure = Undecidedf("the load ended only %s after fault %s was removed", h.End()-healed, f.Name)
				}
				continue
			}
			first := firstWriteAfter(h, healed)
			if first >= 0 && first-healed <= f.RecoverWithin {
				continue
			}
			if first < 0 {
				first = h.End()
			}
			missed := fmt.Errorf("fault %s was removed at %s, and no write was acknowledged within %s", f.Name, healed.Round(time.Millisecond), f.RecoverWithin)
			if excuse := e.Stalls.ExcusePause(f.Healed, first-healed, f.RecoverWithin); excuse != nil {
				unsure = Undecidedf("%w, but %w", missed, excuse)
			} else {
				found.add("%w", missed)
			}
		}
		if err := found.err(); err != nil {
			return Violationf("%w", err)
		}
		return unsure
	}}
}

func firstWriteAfter(h *workload.History, at time.Duration) time.Duration {
	first := time.Duration(-1)
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Acked() && o.Return >= at && (first < 0 || o.Return < first) {
			first = o.Return
		}
	}
	return first
}

// within checks one run against its budget.
func (o *Operator) within(h *workload.History, stalls Stalls, found *faults) (unsure error) {
	from, to := h.Offset(o.Began), h.Offset(o.Ended)
	quietFrom, quietTo := h.Offset(o.Budget.QuietFrom), h.Offset(o.Budget.QuietTo)
	if from < 0 || to > h.End()+time.Second || to <= from {
		return Undecidedf("the load did not run for the whole of %s", o.Name)
	}
	for _, m := range []struct {
		what   string
		budget time.Duration
		gap    func(*workload.History, time.Duration, time.Duration) workload.Gap
	}{
		{"write", o.Budget.WriteGap, workload.WriteGap},
		{"linearizable read", o.Budget.ReadGap, workload.ReadGap},
	} {
		if m.budget <= 0 {
			continue
		}
		during, quiet := m.gap(h, from, to), m.gap(h, quietFrom, quietTo)
		if during.Longest <= m.budget {
			continue
		}
		if quiet.Acked == 0 {
			return Undecidedf("no request was acknowledged in the baseline period before %s", o.Name)
		}
		limit := m.budget + quiet.Longest
		if during.Longest <= limit {
			continue
		}
		missed := fmt.Errorf("%s: no %s succeeded for %s, starting at %s (baseline %s, budget %s), during: %s",
			o.Name, m.what, during.Longest.Round(time.Millisecond), during.At.Round(time.Millisecond), quiet.Longest.Round(time.Millisecond),
			m.budget, o.stepAt(h.Base.Add(during.At)))
		if excuse := stalls.ExcusePauses(o.Began, o.Ended, limit, longestPause(h, m.gap)); excuse != nil {
			unsure = Undecidedf("%w, but %w", missed, excuse)
		} else {
			found.add("%w", missed)
		}
	}
	return unsure
}

// stepAt describes the step that the run was executing at the given time.
func (o *Operator) stepAt(at time.Time) string {
	if o.Script && len(o.Records) == 0 {
		return "the script"
	}
	doing := "preflight checks"
	for _, r := range o.Records {
		if r.At.After(at) {
			break
		}
		if r.Step > 0 {
			doing = r.String()
		}
	}
	return doing
}

// longestPause turns a measure of gaps into one for Stalls.ExcusePauses.
func longestPause(h *workload.History, gap func(*workload.History, time.Duration, time.Duration) workload.Gap) func(from, to time.Time) (time.Time, time.Duration) {
	return func(from, to time.Time) (time.Time, time.Duration) {
		g := gap(h, h.Offset(from), h.Offset(to))
		return h.Base.Add(g.At), g.Longest
	}
}
