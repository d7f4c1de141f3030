package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// An axis is the period that the timeline shows.
type axis struct {
	Span
	zero time.Time // the start of the run, from which times count, as on the terminal
}

// axisOf leaves out the set-up before the load, unless something of interest happened in it.
func axisOf(r Run) axis {
	a := axis{zero: r.Began}
	include := func(times ...time.Time) {
		for _, t := range times {
			if t.IsZero() {
				continue
			}
			if a.From.IsZero() || t.Before(a.From) {
				a.From = t
			}
			if t.After(a.To) {
				a.To = t
			}
		}
	}
	hasMain := slices.ContainsFunc(r.Commands, func(c Command) bool { return c.Main })
	for _, c := range r.Commands {
		if c.Main || !hasMain || c.Verdict != "pass" {
			include(c.From, c.To)
		}
	}
	for _, f := range r.Faults {
		include(f.From, f.To)
	}
	for _, s := range r.Restarts {
		include(s.From, s.To)
	}
	for _, in := range r.Instances {
		for _, run := range in.Runs {
			include(run.From, run.To)
		}
	}
	if h := r.History; h != nil {
		include(h.Base, h.Base.Add(h.End()))
	}
	if d := r.Database; d != nil {
		include(d.From, d.To)
	}
	if a.From.IsZero() {
		a.From = r.Began
	}
	if !a.To.After(a.From) {
		a.To = a.From.Add(time.Second)
	}
	return a
}

func (a axis) length() time.Duration { return a.To.Sub(a.From) }

// percent is where a time lies on the axis.
func (a axis) percent(t time.Time) float64 {
	return min(max(100*float64(t.Sub(a.From))/float64(a.length()), 0), 100)
}

func (a axis) clock(t time.Time) string { return fmt.Sprintf("%.2f s", t.Sub(a.zero).Seconds()) }

// A bar is a Span as it is drawn.
type bar struct {
	Left, Width       float64 // percent
	Class, Label, Tip string
}

// bars gives the bar for a span, or none if it lies outside the axis.
func (a axis) bars(s Span, class, label, tip string) []bar {
	if !s.overlaps(a.Span) {
		return nil
	}
	until := "the end"
	if s.To.IsZero() {
		s.To = a.To
	} else {
		until = a.clock(s.To)
	}
	left := a.percent(s.From)
	return []bar{{round(left), round(a.percent(s.To) - left), class, label, fmt.Sprintf("%s, from %s to %s", tip, a.clock(s.From), until)}}
}

func round(percent float64) float64 { return math.Round(percent*100) / 100 }

// A tick is a mark on an axis.
type tick struct {
	At    float64 // percent
	Label string
}

func (a axis) ticks() (ticks []tick) {
	first, seconds := a.From.Sub(a.zero).Seconds(), a.length().Seconds()
	step := roundUp(seconds / 7)
	for i := math.Ceil(first / step); i*step < first+0.92*seconds; i++ {
		ticks = append(ticks, tick{round(100 * (i*step - first) / seconds), fmt.Sprintf("%.4g s", i*step)})
	}
	return ticks
}

// roundUp gives the next of 1, 2, 5, 10, 20, ... at any scale.
func roundUp(x float64) float64 {
	scale := math.Pow(10, math.Floor(math.Log10(x)))
	for _, m := range []float64{1, 2, 5} {
		if x <= m*scale {
			return m * scale
		}
	}
	return 10 * scale
}

// A lane is one row of the timeline.
type lane struct {
	Name string
	Bars []bar
}

func (a axis) lanes(r Run, states map[string][]memberState) []lane {
	commands, steps := lane{Name: "Commands"}, lane{Name: "Steps"}
	if r.TestsScript() {
		steps.Name = "Events"
	}
	tasks := lane{Name: "Tasks"}
	for _, c := range r.Commands {
		commands.Bars = append(commands.Bars, a.bars(c.Span, "command "+c.Verdict, c.Name, c.Name+": "+c.Outcome)...)
		for _, s := range c.Steps {
			tip := strings.TrimSpace(s.Title + " " + s.Host)
			if s.Task {
				tasks.Bars = append(tasks.Bars, a.bars(s.Span, s.classAt(r.Incident), s.taskName(), tip)...)
			} else {
				steps.Bars = append(steps.Bars, a.bars(s.Span, "step", s.ID, tip)...)
			}
		}
	}
	restarts := lane{Name: "Restarts"}
	for _, s := range r.Restarts {
		class := "step"
		if s.State == "failed" {
			class = "command violation"
		}
		restarts.Bars = append(restarts.Bars, a.bars(s.Span, class, s.Host, fmt.Sprintf("%s %s, without load: %s", s.Title, s.Host, s.State))...)
	}
	lanes := []lane{commands, tasks, a.linesLane("Script output", r.Output, r.endOfScript), steps, restarts}
	for _, in := range r.Instances {
		lanes = append(lanes, a.instanceLanes(in)...)
	}

	var faults []lane // overlapping faults get lanes of their own
	for _, f := range r.Faults {
		for _, b := range a.bars(f.Span, "fault", f.String(), f.String()) {
			i := slices.IndexFunc(faults, func(l lane) bool { last := l.Bars[len(l.Bars)-1]; return last.Left+last.Width < b.Left })
			if i < 0 {
				i, faults = len(faults), append(faults, lane{Name: "Faults"})
			}
			faults[i].Bars = append(faults[i].Bars, b)
		}
	}
	leader := lane{Name: "Leader, term"}
	for _, l := range leaderships(states) {
		text := fmt.Sprintf("%s, term %d", l.host, l.term)
		leader.Bars = append(leader.Bars, a.bars(l.Span, "leader", text, text)...)
	}
	lanes = append(append(lanes, faults...), leader)

	for _, host := range slices.Sorted(maps.Keys(states)) {
		member := lane{Name: host}
		for i, s := range states[host] {
			span := Span{From: s.at}
			if i+1 < len(states[host]) {
				span.To = states[host][i+1].at
			}
			member.Bars = append(member.Bars, a.bars(span, s.state, s.state, host+": "+s.state)...)
		}
		lanes = append(lanes, member)
	}
	return slices.DeleteFunc(append(lanes, a.databaseLanes(r.Database)...), func(l lane) bool { return len(l.Bars) == 0 })
}

// classAt marks the task that was running at an incident.
func (s Step) classAt(incident time.Time) string {
	if s.overlaps(Span{incident, incident}) {
		return "command violation"
	}
	return "step"
}

// taskName returns the name in a title such as: handler "restart etcd".
func (s Step) taskName() string {
	_, quoted, _ := strings.Cut(s.Title, " ")
	name, _ := strconv.Unquote(quoted) // the tip has the whole title
	return name
}

// String names the fault and its hosts.
func (f Fault) String() string {
	if len(f.Hosts) == 0 {
		return f.Name
	}
	return f.Name + " (" + strings.Join(f.Hosts, ", ") + ")"
}
