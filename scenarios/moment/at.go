package moment

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// At is a moment of the procedure: a state of a step. Step is a sop.StepID, such as
// "promote", or the name of a safeguard that the procedure waits for. Nth counts the
// steps with that ID from 1; 0 is the first.
//
// Step may also be a time after the start, such as "5s", or a title that the step had in the
// first release, or its first words.
type At struct {
	Step  string
	State journal.State // sop.Began is before the step and sop.Done is after it; see also Applied
	Nth   int
}

// Before is the moment at which a step begins.
func Before(step plan.StepID) At { return At{Step: string(step), State: journal.Began} }

// OnceRecorded is the moment between the record of a step's action and the action.
func OnceRecorded(step plan.StepID) At { return At{Step: string(step), State: journal.Recorded} }

// OnceApplied is the moment between etcd's reply to a change and its arrival in the procedure.
func OnceApplied(step plan.StepID) At { return At{Step: string(step), State: Applied} }

// OnceAnswered is the moment after a step's action has returned.
func OnceAnswered(step plan.StepID) At { return At{Step: string(step), State: journal.Answered} }

// After is the moment at which a step is done.
func After(step plan.StepID) At { return At{Step: string(step), State: journal.Done} }

// Afterwards returns the moment after the process has exited and before any fault is healed.
func Afterwards() At { return At{State: journal.Finished} }

// Nth returns the same moment in the n-th step with that ID, counted from 1.
func Nth(a At, n int) At { a.Nth = n; return a }

// String describes the moment in words.
func (a At) String() string {
	switch {
	case a == Afterwards():
		return "after the procedure"
	case a.Step == "":
		return "before the procedure"
	}
	words := map[journal.State]string{
		journal.Began: "before", journal.Recorded: "once recorded:", Applied: "once applied:", journal.Sent: "once sent:",
		journal.Answered: "once answered:", journal.Waiting: "while waiting:", journal.Done: "after",
	}
	s := fmt.Sprintf("%s %q", words[a.State], a.Step)
	if _, ok := OutputPattern(a.Step); ok {
		s = "when the output matches " + a.Step
	} else if IsTask(a.Step) {
		s = fmt.Sprintf("at the task %q", strings.TrimSpace(strings.TrimPrefix(a.Step, TaskPrefix)))
	} else if slices.Contains(EventNames(), a.Step) {
		s = "at " + a.Step
	} else if _, timed := Delay(a); timed {
		s = a.Step + " after the start"
	}
	if a.Nth > 1 {
		s += fmt.Sprintf(" (%d)", a.Nth)
	}
	return s
}

// Matches reports whether m matches the step and state of a. It ignores Nth, which the caller must
// count.
func Matches(a At, m Moment) bool {
	if a.State == journal.Began && onlyWaits(m) {
		return MatchesStep(a, m) // it has no moment Began, so its first moment counts
	}
	state := m.State
	if state == journal.Skipped {
		state = journal.Done // the awaited condition already held, as on a slow machine
	}
	return a.State == state && MatchesStep(a, m)
}

// MatchesStep reports whether the moment belongs to the step, in any state.
func MatchesStep(a At, m Moment) bool {
	if IsTask(a.Step) {
		return matchesTask(a.Step, m)
	}
	step := StepOf(m)
	return a.Step == step || slices.Contains(StepIDs(a), plan.StepID(step)) && hasDetailsOf(a.Step, m.Title)
}

// StepIDs returns the IDs of the steps that Step stands for.
func StepIDs(a At) []plan.StepID { return legacyIDs(a.Step) }

// StepName is Step, with a title replaced by its ID if there is exactly one.
func StepName(a At) string {
	if ids := StepIDs(a); len(ids) == 1 {
		return string(ids[0])
	}
	return a.Step
}

// StampPattern matches the result of sop.Stamp, which differs in each run.
const StampPattern = `\d{8}T\d{6}Z`

// Delay returns the time after the start of the command, for a step such as "5s".
func Delay(a At) (time.Duration, bool) {
	d, err := time.ParseDuration(a.Step)
	return d, err == nil && d > 0
}
