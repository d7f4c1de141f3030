package sop

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The marks of a step in the text of a plan.
const (
	markOpen    = "-"
	markHolds   = "="
	markUnknown = "?" // only root can check it
)

func markOf(s Step, v View) string {
	switch err := s.Until(v); {
	case err == nil:
		return markHolds
	case isHidden(err):
		return markUnknown
	}
	return markOpen
}

// Summary describes a plan in a few lines, and explains the marks that Text uses. It is
// empty for an empty plan. Waived names the safeguards that the run would skip.
func (p Plan) Summary(v View, waived ...string) string {
	if p.Empty() {
		return ""
	}
	var hosts []string
	marks := map[string]int{}
	for _, s := range p.Steps() {
		mark := markOf(s, v)
		marks[mark]++
		if act := traitsOf(s.Act); mark != markHolds && act.host != "" && !act.readOnly {
			hosts = append(hosts, act.host)
		}
	}
	var b strings.Builder
	row := func(name, text string) {
		if text != "" {
			b.WriteString(wrap(fmt.Sprintf("  %-10s", name), strings.Repeat(" ", 12), text))
		}
	}
	steps := fmt.Sprintf("%d to do, %d already satisfied", marks[markOpen], marks[markHolds])
	if n := marks[markUnknown]; n > 0 {
		steps += fmt.Sprintf(", %d unknown without root", n)
	}
	var stages []string
	for _, s := range p.Stages {
		stages = append(stages, s.Title)
	}
	row("stages", firstFew(stages, "; "))
	row("steps", steps)
	slices.Sort(hosts)
	row("hosts", firstFew(slices.Compact(hosts), ", "))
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

// firstFew joins the start of a list, and counts the rest.
func firstFew(items []string, separator string) string {
	const most = 6
	if len(items) > most+1 {
		items = append(items[:most:most], fmt.Sprintf("and %d more", len(items)-most))
	}
	return strings.Join(items, separator)
}

// Text formats the plan for people: numbered stages, and under each the steps with their
// IDs, safeguards and equivalent manual commands. Summary explains the marks.
func (p Plan) Text(v View) string {
	var b strings.Builder
	if names := namesOf(p.Needs); names != "" && !p.Empty() {
		b.WriteString(wrapList("   preflight checks: ", names))
	}
	var checks []string
	for _, c := range p.failedChecks(v, v.waived) {
		checks = append(checks, c.text())
	}
	for _, c := range oncePerNote(checks, v.hostNames()) {
		fmt.Fprintf(&b, "   %s\n", c)
	}
	for _, w := range oncePerNote(p.Warnings, v.hostNames()) {
		fmt.Fprintf(&b, "   warning: %s\n", w)
	}
	if p.Empty() {
		return b.String() + "nothing to do\n"
	}
	if p.Expected != "" {
		b.WriteString(wrapList("   expected: ", p.Expected))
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
			if names := namesOf(s.Needs); names != "" {
				b.WriteString(wrapList("       needs ", names))
			}
			if s.Act != nil {
				for _, c := range s.Act.ByHand(v) {
					fmt.Fprintf(&b, "       $ %s\n", c)
				}
				if d, ok := s.Act.(interface{ Diff(v View) string }); ok && mark == markOpen {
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
func (p Plan) Digest(v View) string {
	var b strings.Builder
	fmt.Fprintln(&b, ID(v.ClusterID()))
	for _, stage := range p.Stages {
		fmt.Fprintln(&b)
		for _, s := range stage.Steps {
			name := string(s.ID)
			if !s.ID.Known() { // only the title describes a user's own step
				name += " " + s.Title
			}
			fmt.Fprintln(&b, s.Host, name, namesOf(s.Needs))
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

func namesOf(needs []Safeguard) string {
	var names []string
	for _, s := range needs {
		if !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return strings.Join(names, ", ")
}

// wrapList breaks a comma-separated list at 80 columns.
func wrapList(head, list string) string {
	const width = 80
	var b strings.Builder
	line := head
	for i, word := range strings.SplitAfter(list, ", ") {
		if i > 0 && len(line)+len(strings.TrimRight(word, " ")) > width {
			b.WriteString(strings.TrimRight(line, " ") + "\n")
			line = strings.Repeat(" ", len(head))
		}
		line += word
	}
	b.WriteString(line + "\n")
	return b.String()
}

// plain is the text of an error without the name of its safeguard.
func plain(err error) string {
	var r *Refusal
	if errors.As(err, &r) {
		return r.Found
	}
	return err.Error()
}

// Digest returns a short hash of text, for plan hashes and confirmation codes.
func Digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:6])
}
