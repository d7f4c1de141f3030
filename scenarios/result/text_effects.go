package result

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// OutageLines describe each outage, and say why it is no violation if it is none.
func OutageLines(s *Summary) (lines []string) {
	for _, o := range s.Outages {
		line := fmt.Sprintf("at %.1f s, %s", o.Began.Sub(s.Began).Seconds(), o)
		if o.Excuse != "" {
			line += " (" + o.Excuse + ")"
		}
		lines = append(lines, line)
	}
	return lines
}

// WarningLines formats each warning.
func WarningLines(s *Summary) (lines []string) {
	for _, w := range s.Warnings {
		lines = append(lines, w.Checker+": "+w.Reason)
	}
	return lines
}

// ChangeLines describe the changes that are no warnings.
func ChangeLines(s *Summary) (lines []string) {
	for _, c := range s.Changes {
		if !slices.ContainsFunc(s.Warnings, func(w Finding) bool { return w.Reason == c.Text }) {
			lines = append(lines, c.Kind+": "+c.Text)
		}
	}
	return lines
}

// EffectsText formats the recovery, the outages, the changes, the warnings and a noticeable starvation.
// format makes the text of one line.
func EffectsText(s *Summary, format func(label, line string) string) (text string) {
	if recovery := RecoveryText(s); recovery != "" {
		text += format("recovery: ", recovery)
	}
	for _, part := range []struct {
		label string
		lines []string
	}{{"outage: ", OutageLines(s)}, {"changed ", ChangeLines(s)}, {"warning: ", wording.FoldLines(WarningLines(s))}} {
		for _, line := range part.lines {
			text += format(part.label, line)
		}
	}
	if len(s.Warnings) > 0 {
		text += format("hint: ", "if that is intended, declare it in the scenario file under expect.changes or expect.warnings")
	}
	if s.StarvedSeconds > s.Seconds/10 {
		text += format("busy machine: ", fmt.Sprintf("the lab was starved of CPU for %.1f s of %.1f s", s.StarvedSeconds, s.Seconds))
	}
	return text
}

// Indented is a format for EffectsText that does not fold lines.
func Indented(label, line string) string { return "  " + label + line + "\n" }
