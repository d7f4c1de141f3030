package check

import (
	"context"
	"slices"
)

// Resumed checks that the rerun of a killed run reaches the goal, and repeats no change
// except the one that was in flight.
func Resumed() Checker {
	return Checker{Name: "resumed", Check: func(_ context.Context, e Evidence) error {
		var found, inconclusive faults
		for i, killed := range e.Operators {
			rerun := e.rerunOf(i)
			if !killed.Killed || rerun == nil || rerun.Killed { // a killed rerun has its own iteration
				continue
			}
			switch {
			case rerun.isInconclusive():
				inconclusive.add("%s was killed, and its rerun was inconclusive: exit status %d",
					killed.Name, rerun.Status)
			case !rerun.reachedGoal():
				found.add("%s was killed, and its rerun exited with status %d without reaching the goal",
					killed.Name, rerun.Status)
			}
			repeated := repeatedSteps(&killed, rerun)
			for _, s := range repeated {
				if s.Effect.changesMembers() {
					found.add("%s was killed after %q, and its rerun repeated that step", killed.Name, s)
				}
			}
			if len(repeated) > 1 {
				found.add("%s was killed, and its rerun repeated finished steps: %q", killed.Name, repeated)
			}
		}
		if err := found.asViolation(); err != nil {
			return err
		}
		if err := inconclusive.err(); err != nil {
			return Undecidedf("%w", err)
		}
		return nil
	}}
}

// rerunOf returns the next run with the same command as run i, or nil.
func (e Evidence) rerunOf(i int) *Operator {
	for _, later := range e.Operators[i+1:] {
		if slices.Equal(later.Args, e.Operators[i].Args) {
			return &later
		}
	}
	return nil
}

func (o *Operator) reachedGoal() bool {
	return o.Status == 0 && slices.ContainsFunc(o.Records, func(r Record) bool { return r.State == Finished })
}

// repeatedSteps returns the finished steps of a killed run that its rerun took again without a reason.
func repeatedSteps(killed, rerun *Operator) (repeated []step) {
	// A runbook may have two steps with the same text, so one finished step explains one repetition.
	finished := map[string]int{}
	for _, s := range killed.steps() {
		if s.confirmed {
			finished[s.String()]++
		}
	}
	steps := rerun.steps()
	for i, s := range steps {
		if finished[s.String()] > 0 && !mayRepeat(s, steps[:i]) {
			finished[s.String()]--
			repeated = append(repeated, s)
		}
	}
	return repeated
}

// mayRepeat reports whether a rerun, after its earlier steps, has a reason to repeat a step.
func mayRepeat(s step, earlier []step) bool {
	switch s.Effect {
	case NamesMembers:
		// The endpoint list has changed since.
		return slices.ContainsFunc(earlier, func(s step) bool { return s.Effect.changesMembers() })
	case TurnsVersion:
		// The cluster version is lowered and raised again to trigger raft snapshots. A rerun that
		// cannot determine whether they exist repeats this.
		return true
	case MovesLeader:
		// Only the leader can transfer the leadership, so the member was elected again.
		return true
	case CallsFunction:
		// A runbook may silence and unsilence its alerts in every run.
		return true
	case MakesUser:
		// A password cannot be verified while authentication is disabled, so the rerun re-creates a
		// user that the killed run may have added.
		return slices.ContainsFunc(earlier, func(s step) bool { return s.Effect == DropsUser })
	}
	return false
}
