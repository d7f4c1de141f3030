package scenarios

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
)

// At is a moment of the procedure: a state of the step with this title. A title
// that ends in an ID or a path is named without it, and the time in the name of
// what is set aside is written STAMP. Nth counts the steps of the same title from 1;
// 0 is the first.
type At struct {
	Step  string
	State sop.State
	Nth   int
}

// visits counts the steps of a title that came to a state. One that etcd puts off
// is tried again, and comes there as often as it is tried: how often that is differs
// from run to run, so it counts once.
type visits map[At]struct {
	steps int
	last  Moment
}

// count notes a moment, and gives which step of its title this is; again says that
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

func before(step string) At { return At{Step: step, State: sop.Began} }

func recorded(step string) At { return At{Step: step, State: sop.Recorded} }

func applied(step string) At { return At{Step: step, State: Applied} }

func answered(step string) At { return At{Step: step, State: sop.Answered} }

func waiting(step string) At { return At{Step: step, State: sop.Waiting} }

func after(step string) At { return At{Step: step, State: sop.Done} }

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
	if a.Nth > 1 {
		s += fmt.Sprintf(" (%d)", a.Nth)
	}
	return s
}

// is reports whether a moment is of this kind; which one of several is for the
// caller to count.
func (a At) is(m Moment) bool {
	state := m.State
	if state == sop.Skipped {
		state = sop.Done // what was to be waited for was there already, as on a slow machine
	}
	title := unstamped(m.Title)
	return a.State == state && (title == a.Step || strings.HasPrefix(title, a.Step+" "))
}

// stampForm matches what sop.Stamp gives, another in each run.
const stampForm = `\d{8}T\d{6}Z`

var anyStamp = regexp.MustCompile(stampForm)

// unstamped is a title as a scenario names it.
func unstamped(title string) string { return anyStamp.ReplaceAllString(title, "STAMP") }
