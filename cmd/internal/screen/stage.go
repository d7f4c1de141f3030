package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A state is the first column of the list.
type state string

const (
	pending state = "pending"
	running state = "running"
	waiting state = "waiting"
	done    state = "done"
	skipped state = "skipped"
	refused state = "REFUSED"
	failed  state = "FAILED"
	stopped state = "stopped"
)

var colors = map[state]color{pending: faint, running: cyan, waiting: yellow, done: green, skipped: faint, refused: red, failed: red, stopped: yellow}

// A stage is one entry of the list: a stage of the plan, or the checks before or after
// the plan, which have no steps.
type stage struct {
	title        string
	steps        []*step
	began, ended time.Time
	wait         string // what it waits for, apart from its steps
	skipReason   string // why a step was skipped although its change has not been made
}

type step struct {
	host, subject string
	last          journal.State // of its latest record; empty before the first
	wait, answer  string
}

func (s *step) finished() bool { return s.last == journal.Done || s.last == journal.Skipped }

// finished reports whether the stage has steps, and all of them are finished.
func (s *stage) finished() bool { return len(s.steps) > 0 && len(s.open()) == 0 }

func (s *stage) open() []*step { return slices.DeleteFunc(slices.Clone(s.steps), (*step).finished) }

// outcome is the state of a stage that has ended well.
func (s *stage) outcome() state {
	if len(s.steps) > 0 && !slices.ContainsFunc(s.steps, func(s *step) bool { return s.last != journal.Skipped }) {
		return skipped
	}
	return done
}

// active returns the steps in progress, one for each host. Between two records that is
// the next step of the plan.
func (s *stage) active() []*step {
	open := s.open()
	var active []*step
	for _, st := range open {
		if st.last != "" && !slices.ContainsFunc(active, func(a *step) bool { return a.host == st.host }) {
			active = append(active, st)
		}
	}
	if len(active) == 0 && len(open) > 0 {
		return open[:1]
	}
	return active
}

// A layout formats stages for a window at one moment.
type layout struct {
	width int
	now   time.Time
	paint func(color, string) string
}

// live returns the lines of a stage that has not been printed for good.
func (l layout) live(s *stage) []string {
	switch {
	case s.began.IsZero():
		return l.heading(s, pending, s.title)[:1]
	case s.finished():
		return l.heading(s, s.outcome(), s.title)[:1]
	}
	st, title := running, s.title
	var lines []string
	wait := func(reason string) {
		const most = 3
		if reason != "" {
			st = waiting
			text := l.detail(yellow, "waiting: "+reason)
			lines = append(lines, text[:min(len(text), most)]...)
		}
	}
	for _, a := range s.active() {
		lines = append(lines, l.detail(normal, a.subject)[0])
		wait(a.wait)
	}
	wait(s.wait)
	if n := len(s.steps); n > 1 {
		title += fmt.Sprintf(" (step %d of %d)", n-len(s.open())+1, n)
	}
	return append(l.heading(s, st, title)[:1], lines...)
}

// final returns the permanent lines of a stage: how it ended, the results of its steps,
// and the steps that it stopped at.
func (l layout) final(s *stage, st state) []string {
	title := s.title
	if st == skipped {
		title += " (" + cmp.Or(s.skipReason, "nothing to change") + ")"
	}
	lines := l.heading(s, st, title)
	for _, step := range s.steps {
		if step.last == journal.Done && step.answer != "" {
			lines = append(lines, l.detail(faint, step.subject+": "+step.answer)...)
		}
	}
	if st != pending {
		for _, step := range s.active() {
			text := "at " + step.subject
			if why := cmp.Or(step.wait, step.answer); why != "" {
				text += ": " + why
			}
			lines = append(lines, l.detail(colors[st], text)...)
		}
	}
	return lines
}

// heading formats the state, the elapsed time and the title of a stage.
func (l layout) heading(s *stage, st state, title string) []string {
	var took string
	if !s.began.IsZero() {
		took = elapsed(cmp.Or(s.ended, l.now).Sub(s.began))
	}
	head := fmt.Sprintf("%-7s %6s  ", st, took)
	if len(head) >= l.width {
		return fold(string(st)+" "+title, l.width)
	}
	lines := fold(title, l.width-len(head))
	for i := range lines {
		if i == 0 {
			lines[i] = l.paint(colors[st], string(st)) + head[len(st):] + lines[i]
		} else {
			lines[i] = strings.Repeat(" ", len(head)) + lines[i]
		}
	}
	return lines
}

// detail formats a text that belongs under a heading.
func (l layout) detail(c color, text string) []string {
	const roomy = 60
	indent := min(2, l.width-1)
	if l.width >= roomy {
		indent = 18
	}
	lines := fold(text, l.width-indent)
	for i, line := range lines {
		lines[i] = strings.Repeat(" ", indent) + l.paint(c, line)
	}
	return lines
}

// elapsed formats a duration in at most six columns.
func elapsed(d time.Duration) string {
	switch d = max(d, 0); {
	case d < time.Minute:
		return fmt.Sprintf("%.1fs", d.Truncate(100*time.Millisecond).Seconds())
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", d/time.Minute, d%time.Minute/time.Second)
	}
	return fmt.Sprintf("%dh%02dm", d/time.Hour, d%time.Hour/time.Minute)
}

// fold escapes control characters and breaks a text into one or more lines of at most
// width characters, between words where possible.
func fold(text string, width int) []string {
	var lines []string
	text = strings.ReplaceAll(textfmt.Plain(strings.TrimRight(text, "\n"), false), "\t", " ")
	for line := range strings.SplitSeq(text, "\n") {
		rest := []rune(line)
		for len(rest) > width {
			end := width
			for end > 0 && rest[end] != ' ' {
				end--
			}
			next := end + 1
			if end == 0 {
				end, next = width, width
			}
			lines, rest = append(lines, string(rest[:end])), rest[next:]
		}
		lines = append(lines, string(rest))
	}
	return lines
}
