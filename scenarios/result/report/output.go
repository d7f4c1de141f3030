package report

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// An OutputLine is a line that a script printed.
type OutputLine struct {
	At   time.Time
	Text string
}

var errorWords = regexp.MustCompile(`(?i)error|fail|refused|unhealthy|deadline|timed out|denied`)

// outputRows lists a script's output. It folds the errors of a loop that retries.
func (a axis) outputRows(lines []OutputLine) []event {
	const linesOfOneTry = 4
	var rows []event
	for i, line := range lines {
		row := event{at: line.At, At: a.clock(line.At), Text: line.Text}
		repeatedNext := i+1 < len(lines) && lines[i+1].Text == line.Text
		repeated := i > 0 && lines[i-1].Text == line.Text
		switch {
		case errorWords.MatchString(line.Text):
			row.kind = kindOf(line.Text)
		case repeated || repeatedNext:
			row.kind = line.Text
		}
		rows = append(rows, row)
	}
	return fold(rows, linesOfOneTry)
}

// linesLane shows each row until the next, or until the end of its process. The rows of one instant share a bar.
func (a axis) linesLane(name string, lines []OutputLine, endOfProcess func(time.Time) time.Time) lane {
	output := lane{Name: name}
	rows := a.outputRows(lines)
	for len(rows) > 0 {
		span := Span{From: rows[0].at, To: endOfProcess(rows[0].at)}
		var texts []string
		for ; len(rows) > 0 && rows[0].at.Equal(span.From); rows = rows[1:] {
			texts = append(texts, rows[0].Text)
		}
		if len(rows) > 0 && rows[0].at.Before(span.To) {
			span.To = rows[0].at
		}
		tip := clip(strings.Join(texts, "\n"))
		output.Bars = append(output.Bars, a.bars(span, "output", texts[len(texts)-1], tip)...)
	}
	return output
}

// lastOutputBy returns the last line that a script had printed by a time, if one was running.
func (r Run) lastOutputBy(t time.Time) (OutputLine, bool) {
	for _, line := range slices.Backward(r.Output) {
		if !line.At.After(t) {
			return line, r.endOfScript(line.At).After(t)
		}
	}
	return OutputLine{}, false
}

// endOfScript returns the end of the command that runs at a time, or else that time.
func (r Run) endOfScript(t time.Time) time.Time {
	for _, c := range r.Commands {
		if c.overlaps(Span{t, t}) {
			return c.To
		}
	}
	return t
}

// TestsScript reports whether the command under test is a script.
func (r Run) TestsScript() bool {
	for _, c := range r.Commands {
		if c.Main {
			return c.Script
		}
	}
	return false
}
