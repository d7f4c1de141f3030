package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// legend explains the marks that Text uses.
const legend = "  - to do     = already satisfied: skipped unless an earlier step changes that\n" +
	"  $ the equivalent manual command    ? unknown without root    ! safeguard fails\n"

// Details is Text with a legend before it, and with the last lines of Summary after it. The
// checks that decide the result are only in those lines.
func (p Plan) Details(v view.View, waived ...string) string {
	v.WaivedSafeguards = waived
	checks := p.failedChecks(v, waived)
	deciding, others := splitDeciding(checks)
	switch {
	case !p.Empty():
		return legend + p.body(v, others) + Outlook{}.text(v, markSteps(p, v), checks)
	case len(deciding) > 0:
		return p.body(v, others) + resultText(checks)
	}
	return p.Text(v)
}

// Text formats the plan in full: numbered stages, and under each the steps with their IDs,
// safeguards and equivalent manual commands. Details explains the marks.
func (p Plan) Text(v view.View) string {
	checks := p.failedChecks(v, v.WaivedSafeguards)
	if deciding, _ := splitDeciding(checks); p.Empty() && len(deciding) == 0 {
		return p.body(v, checks) + "nothing to do\n"
	}
	return p.body(v, checks)
}

// body is some failed checks, the warnings and the steps.
func (p Plan) body(v view.View, checks []failedCheck) string {
	var b strings.Builder
	if names := safeguardNames(p.Needs); names != "" && !p.Empty() {
		b.WriteString(textfmt.WrapList("   preflight checks: ", names))
	}
	for _, note := range append(p.noteLines(checks), p.SummarizedWarnings()...) {
		fmt.Fprintf(&b, "   %s\n", strings.Join(textfmt.Lines(note), "\n     "))
	}
	if p.Empty() {
		return b.String()
	}
	edits := newEditReader(p, v)
	for i, steps := range markSteps(p, v) {
		title := p.Stages[i].Title
		if slices.ContainsFunc(steps, func(s markedStep) bool { return s.InParallel && s.Host != steps[0].Host }) {
			title += " (hosts in parallel)"
		}
		fmt.Fprintf(&b, "%2d %s\n", i+1, title)
		for _, s := range steps {
			b.WriteString(s.text(v, edits))
		}
	}
	return b.String()
}

// noteLines returns the failed checks, the warnings and the expected duration, each once.
func (p Plan) noteLines(checks []failedCheck) []string {
	var failures []advice.Note
	for _, c := range checks {
		failures = append(failures, advice.Note{Host: hostOfFailure(c.why), Details: c.text()})
	}
	lines := advice.NoteTexts(failures)
	var said textfmt.Said
	for _, group := range advice.GroupNotes(p.Warnings) {
		label := "warning: "
		if group.Kind == advice.Information {
			label = "note: "
		}
		if text := said.Fresh(ShortenRPCErrors(group.Text)); text != "" {
			lines = append(lines, label+text)
		}
	}
	if p.Expected != "" && !p.Empty() {
		lines = append(lines, "expected: "+p.Expected)
	}
	return lines
}

// text is a step with its safeguards, its manual commands and its diff.
func (s markedStep) text(v view.View, edits *editReader) string {
	var b strings.Builder
	fmt.Fprintf(&b, "   %s ", s.mark)
	if s.Host != "" {
		fmt.Fprintf(&b, "%-15s ", s.Host)
	}
	b.WriteString(s.Title)
	if s.ID != "" {
		b.WriteString(" [" + string(s.ID) + "]")
	}
	if reason := SkipReason(s.Step, v); reason != "" && s.mark == markDone {
		b.WriteString(" (" + reason + ")")
	}
	b.WriteString("\n")
	if names := safeguardNames(s.Needs); names != "" {
		b.WriteString(textfmt.WrapList("       needs ", names))
	}
	for _, c := range s.manualCommands(v) {
		fmt.Fprintf(&b, "       $ %s\n", c)
	}
	if s.mark != markDone {
		for line := range strings.Lines(edits.editOf(s.Step).details) {
			b.WriteString("         " + line)
		}
	}
	return b.String()
}

func safeguardNames(needs []Safeguard) string {
	var names []string
	for _, s := range needs {
		if !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return strings.Join(names, ", ")
}
