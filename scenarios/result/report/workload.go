package report

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// An Instance is one copy of the user's own client.
type Instance struct {
	Name, Address string
	Runs          []InstanceRun
	Terms         []Span // in which it acted as the leader
	Lines         []OutputLine
}

// An InstanceRun is one process of an Instance.
type InstanceRun struct {
	Span
	Status          int
	Stopped, Failed bool
}

func (run InstanceRun) ending() string {
	if run.Stopped && !run.Failed {
		return "stopped by the lab"
	}
	return fmt.Sprintf("exited with status %d", run.Status)
}

// instanceLanes shows the processes of an instance, its terms as the leader, and its output.
func (a axis) instanceLanes(in Instance) []lane {
	processes, terms := lane{Name: in.Name}, lane{Name: in.Name + " leads"}
	var ended time.Time
	for _, run := range in.Runs {
		class := "step"
		if run.Failed {
			class = "command violation"
		}
		processes.Bars = append(processes.Bars, a.bars(run.Span, class, run.ending(), strings.TrimSpace(in.Address+" "+run.ending()))...)
		ended = run.To
	}
	for _, term := range in.Terms {
		terms.Bars = append(terms.Bars, a.bars(term, "leader", "leader", in.Name+" acts as the leader")...)
	}
	output := a.linesLane(in.Name+" output", in.Lines, func(time.Time) time.Time { return ended })
	return []lane{processes, terms, output}
}

// instanceEvents merges the lines and the exits of all instances.
func (a axis) instanceEvents(all []Instance) (events []event) {
	for _, in := range all {
		for _, line := range in.Lines {
			events = append(events, event{at: line.At, At: a.clock(line.At), Who: in.Name, Text: line.Text, kind: in.Name + line.Text})
		}
		for _, run := range in.Runs {
			exit := event{at: run.To, At: a.clock(run.To), Who: in.Name, Text: "(" + run.ending() + ")"}
			if run.Failed {
				exit.Status = "error"
			}
			events = append(events, exit)
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	return events
}
