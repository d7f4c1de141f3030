package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
)

// At is a moment of the procedure: a state of a step. Step is a sop.StepID, such as
// "promote", or the name of a safeguard that the procedure waits for. Nth counts the
// steps with that ID from 1; 0 is the first.
//
// Step may also be a title that the step had in the first release, or its first words.
type At struct {
	Step  string
	State sop.State
	Nth   int
}

// visits counts the steps with a given ID that reached a state. A step that etcd postpones is
// retried, and reaches the state on each attempt. The number of attempts varies between runs,
// so such a step counts once.
type visits map[At]struct {
	steps int
	last  Moment
}

// count records a moment and returns the ordinal of its step among those with the same ID. The
// result again reports that the step was already counted.
func (v visits) count(at At, m Moment) (nth int, again bool) {
	c := v[at]
	again = c.steps > 0 && m.Step == c.last.Step && m.N > c.last.N // N restarts with each process
	if !again {
		c.steps++
	}
	c.last = m
	v[at] = c
	return c.steps, again
}

func before(step sop.StepID) At { return At{Step: string(step), State: sop.Began} }

func recorded(step sop.StepID) At { return At{Step: string(step), State: sop.Recorded} }

func applied(step sop.StepID) At { return At{Step: string(step), State: Applied} }

func answered(step sop.StepID) At { return At{Step: string(step), State: sop.Answered} }

func waiting(step sop.StepID) At { return At{Step: string(step), State: sop.Waiting} }

func after(step sop.StepID) At { return At{Step: string(step), State: sop.Done} }

// afterwards returns the moment after the process has exited and before any fault is healed.
func afterwards() At { return At{State: sop.Finished} }

func (a At) nth(n int) At { a.Nth = n; return a }

// String describes the moment in words.
func (a At) String() string {
	switch {
	case a == afterwards():
		return "after the procedure"
	case a.Step == "":
		return "before the procedure"
	}
	words := map[sop.State]string{
		sop.Began: "before", sop.Recorded: "once recorded:", Applied: "once applied:", sop.Sent: "once sent:",
		sop.Answered: "once answered:", sop.Waiting: "while waiting:", sop.Done: "after",
	}
	s := fmt.Sprintf("%s %q", words[a.State], a.Step)
	if _, ok := outputPattern(a.Step); ok {
		s = "when the output matches " + a.Step
	} else if slices.Contains(clusterEventNames(), a.Step) {
		s = "at " + a.Step
	} else if _, timed := a.elapsed(); timed {
		s = a.Step + " after the start"
	}
	if a.Nth > 1 {
		s += fmt.Sprintf(" (%d)", a.Nth)
	}
	return s
}

// is reports whether m matches the step and state of a. It ignores Nth, which the caller must
// count.
func (a At) is(m Moment) bool {
	if a.State == sop.Began && m.onlyWaits() {
		return a.names(m) // it has no moment Began, so its first moment counts
	}
	state := m.State
	if state == sop.Skipped {
		state = sop.Done // the awaited condition already held, as on a slow machine
	}
	return a.State == state && a.names(m)
}

// onlyWaits reports whether a moment belongs to a step that changes nothing.
func (m Moment) onlyWaits() bool {
	id := string(m.StepID)
	return id == "" && m.Safeguard != "" || m.StepID == sop.StepSoak || strings.HasPrefix(id, "wait-") || strings.HasPrefix(id, "check-")
}

// names reports whether the moment belongs to the step, in any state.
func (a At) names(m Moment) bool {
	step := m.stepName()
	return a.Step == step || slices.Contains(a.ids(), sop.StepID(step)) && hasDetailsOf(a.Step, m.Title)
}

// ids returns the IDs of the steps that Step stands for.
func (a At) ids() []sop.StepID { return legacyIDs(a.Step) }

// stepName is Step, with a title replaced by its ID if there is exactly one.
func (a At) stepName() string {
	if ids := a.ids(); len(ids) == 1 {
		return string(ids[0])
	}
	return a.Step
}

// stampForm matches the result of sop.Stamp, which differs in each run.
const stampForm = `\d{8}T\d{6}Z`
