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

// visits counts the steps with one ID that came to a state. One that etcd puts off
// is tried again, and comes there as often as it is tried: how often that is differs
// from run to run, so it counts once.
type visits map[At]struct {
	steps int
	last  Moment
}

// count notes a moment, and gives which step with its ID this is; again says that
// it was counted before.
func (v visits) count(at At, m Moment) (nth int, again bool) {
	c := v[at]
	again = c.steps > 0 && m.Step == c.last.Step && m.N > c.last.N // N begins anew with each operator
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

// afterwards is when the operator has ended, before anything is healed.
func afterwards() At { return At{State: sop.Finished} }

func (a At) nth(n int) At { a.Nth = n; return a }

// String is the moment in words.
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
	}
	if a.Nth > 1 {
		s += fmt.Sprintf(" (%d)", a.Nth)
	}
	return s
}

// is reports whether a moment is of this kind; which one of several is for the
// caller to count.
func (a At) is(m Moment) bool {
	if a.State == sop.Began && m.onlyWaits() {
		return a.names(m) // it has no moment Began, so its first moment counts
	}
	state := m.State
	if state == sop.Skipped {
		state = sop.Done // what was to be waited for was there already, as on a slow machine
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

// stampForm matches what sop.Stamp gives, another in each run.
const stampForm = `\d{8}T\d{6}Z`
