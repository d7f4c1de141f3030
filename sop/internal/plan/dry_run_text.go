package plan

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// The marks of a step in the text of a plan.
const (
	markPending = "-"
	markDone    = "="
	markUnknown = "?" // only root can check it
)

func markOf(s Step, v view.View) string {
	switch err := s.Until(v); {
	case err == nil:
		return markDone
	case IsHiddenError(err):
		return markUnknown
	}
	return markPending
}

// Summary describes a plan in a few lines, and explains the marks that Text uses. It is
// empty for an empty plan. Waived names the safeguards that the run would skip.
func (p Plan) Summary(v view.View, waived ...string) string {
	if p.Empty() {
		return ""
	}
	var hosts []string
	marks := map[string]int{}
	for _, s := range p.Steps() {
		mark := markOf(s, v)
		marks[mark]++
		if act := TraitsOfAction(s.Act); mark != markDone && act.Host != "" && !act.ReadOnly {
			hosts = append(hosts, act.Host)
		}
	}
	var b strings.Builder
	row := func(name, text string) {
		if text != "" {
			b.WriteString(textfmt.WrapText(fmt.Sprintf("  %-10s", name), strings.Repeat(" ", 12), text))
		}
	}
	steps := fmt.Sprintf("%d to do, %d already satisfied", marks[markPending], marks[markDone])
	if n := marks[markUnknown]; n > 0 {
		steps += fmt.Sprintf(", %d unknown without root", n)
	}
	var stages []string
	for _, s := range p.Stages {
		stages = append(stages, s.Title)
	}
	row("stages", joinFirstFew(stages, "; "))
	row("steps", steps)
	slices.Sort(hosts)
	row("hosts", joinFirstFew(slices.Compact(hosts), ", "))
	checks := p.failedChecks(v, waived)
	row("checks", checksResult(checks))
	if skipped := safeguardsWith(checkWaived, checks); len(skipped) > 0 {
		row("waived", "failing, but skipped by -waive: "+strings.Join(skipped, ", "))
	}
	if p.Consent != nil {
		row("confirm", "required: the run asks for a code, or takes it from -confirm")
	}
	b.WriteString("\n  - to do     = already satisfied: skipped unless an earlier step changes that\n" +
		"  $ the equivalent manual command     ? unknown without root     ! check fails\n\n")
	return b.String()
}

// joinFirstFew joins the start of a list, and counts the rest.
func joinFirstFew(items []string, separator string) string {
	const most = 6
	if len(items) > most+1 {
		items = append(items[:most:most], fmt.Sprintf("and %d more", len(items)-most))
	}
	return strings.Join(items, separator)
}

// Text formats the plan for people: numbered stages, and under each the steps with their
// IDs, safeguards and equivalent manual commands. Summary explains the marks.
func (p Plan) Text(v view.View) string {
	var b strings.Builder
	if names := safeguardNames(p.Needs); names != "" && !p.Empty() {
		b.WriteString(textfmt.WrapList("   preflight checks: ", names))
	}
	var checks []string
	for _, c := range p.failedChecks(v, view.ExtrasOf(&v).WaivedSafeguards) {
		checks = append(checks, c.text())
	}
	for _, c := range OncePerNote(checks, HostNames(v)) {
		fmt.Fprintf(&b, "   %s\n", c)
	}
	for _, w := range OncePerNote(p.Warnings, HostNames(v)) {
		fmt.Fprintf(&b, "   warning: %s\n", w)
	}
	if p.Empty() {
		return b.String() + "nothing to do\n"
	}
	if p.Expected != "" {
		b.WriteString(textfmt.WrapList("   expected: ", p.Expected))
	}
	for i, stage := range p.Stages {
		title := stage.Title
		if slices.ContainsFunc(stage.Steps, func(s Step) bool { return s.Abreast && s.Host != stage.Steps[0].Host }) {
			title += " (hosts in parallel)"
		}
		fmt.Fprintf(&b, "%2d %s\n", i+1, title)
		for _, s := range stage.Steps {
			mark := markOf(s, v)
			line := fmt.Sprintf("   %s %s", mark, s.Title)
			if s.Host != "" {
				line = fmt.Sprintf("   %s %-15s %s", mark, s.Host, s.Title)
			}
			if s.ID != "" {
				line += " [" + string(s.ID) + "]"
			}
			b.WriteString(line + "\n")
			if names := safeguardNames(s.Needs); names != "" {
				b.WriteString(textfmt.WrapList("       needs ", names))
			}
			if s.Act != nil {
				for _, c := range s.Act.ByHand(v) {
					fmt.Fprintf(&b, "       $ %s\n", c)
				}
				if d, ok := s.Act.(interface{ Diff(v view.View) string }); ok && mark == markPending {
					for line := range strings.Lines(d.Diff(v)) {
						b.WriteString("         " + line)
					}
				}
			}
		}
	}
	return b.String()
}

// Digest identifies a plan: two plans with the same steps have the same digest. It does
// not depend on which steps are already satisfied, since a rerun changes that, nor on the
// timestamp in the names of data that is set aside. A built-in step counts by its ID, host,
// safeguards and action, so rewording a title does not change the digest.
func (p Plan) Digest(v view.View) string {
	var b strings.Builder
	fmt.Fprintln(&b, view.ID(v.ClusterID()))
	for _, stage := range p.Stages {
		fmt.Fprintln(&b)
		for _, s := range stage.Steps {
			name := string(s.ID)
			if !s.ID.Known() { // only the title describes a user's own step
				name += " " + s.Title
			}
			fmt.Fprintln(&b, s.Host, name, safeguardNames(s.Needs))
			if s.Act != nil {
				fmt.Fprintln(&b, s.Act.String())
			}
		}
	}
	text := b.String()
	if p.Stamp != "" {
		text = strings.ReplaceAll(text, p.Stamp, "STAMP")
	}
	return Digest(text)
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

// Digest returns a short hash of text, for plan hashes and confirmation codes.
func Digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:6])
}

// QuoteArgument quotes a word for the shell, or the value of a flag.
func QuoteArgument(word string) string {
	if name, value, ok := strings.Cut(word, "="); ok && strings.HasPrefix(name, "-") {
		return name + "=" + QuoteArgument(value)
	}
	return shell.Quote(word)
}
