package execute

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// checkInvariants checks all invariants of the procedure that apply to a moment.
func (k *Injector) checkInvariants(ctx context.Context, m moment.Moment) {
	for _, w := range k.invariants {
		if !slices.ContainsFunc(scenario.MomentsOf(w), func(at moment.At) bool { return moment.Matches(at, m) }) {
			continue
		}
		// While a fault is active, a violation may be caused by the fault and not by etcdrill.
		if !w.Always && k.faultActive(ctx) {
			k.countEvaluation(w.Name, true)
			continue
		}
		err := w.Check(ctx, k.evidence, m, k.subject)
		undecided := errors.Is(err, check.ErrUnknown)
		k.countEvaluation(w.Name, undecided)
		switch {
		case undecided:
			k.noteUntested(fmt.Sprintf("invariant %s, %s: %v", w.Name, m, err))
		case err != nil:
			k.blame(k.evidence.UnlessInterrupted(ctx, result.Violation), fmt.Sprintf("%s, %s: %v", w.Name, m, err))
		}
	}
	if m.State == moment.Scanned {
		k.blame(result.Violation, "etcdrill requested a hash at revision 0, which blocks writes while the member scans")
	}
}

func (k *Injector) noteUntested(what string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.evidence.NoteUntested(what)
}

// countEvaluation records that the step of an invariant was reached.
func (k *Injector) countEvaluation(name string, excused bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.evaluations == nil {
		k.evaluations = map[string]result.InvariantUse{}
	}
	use := k.evaluations[name]
	if excused {
		use.Suspended++
	} else {
		use.Evaluated++
	}
	k.evaluations[name] = use
}

// invariantUse returns how often each invariant was evaluated.
func (k *Injector) invariantUse() []result.InvariantUse {
	k.mu.Lock()
	defer k.mu.Unlock()
	var all []result.InvariantUse
	for _, w := range k.invariants {
		use := k.evaluations[w.Name]
		use.Name, use.Step = w.Name, w.At.Step
		all = append(all, use)
	}
	return all
}

// noteTerm advances the executor's raft term after a fault has ended. The fault may have caused
// an election, which would otherwise disable the invariants about the leader. The term lags by
// one step, because etcdrill cannot know of a leader that was elected after its last
// observation.
func (k *Injector) noteTerm(ctx context.Context) {
	k.mu.Lock()
	struck := slices.ContainsFunc(k.strikes, func(p *strikeState) bool { return p.injected })
	k.mu.Unlock()
	if struck && !k.faultActive(ctx) {
		k.evidence.StartTerm, k.newest = max(k.evidence.StartTerm, k.newest), k.evidence.RaftTerm(ctx)
	}
}

// blame records the finding of an invariant, unless there is an earlier finding.
func (k *Injector) blame(v result.Verdict, reason string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.verdict == result.Pass {
		k.verdict, k.reason = v, reason
		k.evidence.Summary.ViolatedAt = time.Now().UTC()
	}
}

// faultActive reports whether a fault currently affects the members.
func (k *Injector) faultActive(ctx context.Context) bool {
	for _, p := range k.strikes {
		if p.active = p.active && !k.hasEnded(ctx, p); p.active {
			return true
		}
	}
	return false
}

// hasEnded reports whether a fault was healed or has ended by itself, and the affected members
// respond again.
func (k *Injector) hasEnded(ctx context.Context, p *strikeState) bool {
	k.mu.Lock()
	healed := p.ended
	k.mu.Unlock()
	if p.wound == nil || !healed && (!p.wound.Returns() || p.wound.Bit(ctx) != nil) {
		return false
	}
	return !slices.ContainsFunc(p.wound.Hosts, func(h string) bool {
		return slices.Contains(k.evidence.Members, h) && k.Env.Cast.Answers(ctx, h) != nil
	})
}
