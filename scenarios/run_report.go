package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/command"
)

// line formats a result in one line.
func (r Result) line() string {
	s := fmt.Sprintf("%-9s  %s", r.Verdict, r.Scenario.Name)
	if why := r.firstReason(); why != "" {
		return s + ": " + why
	}
	if r.Summary.AckedWrites > 0 {
		s += fmt.Sprintf(": %d writes, longest gap %.0f ms", r.Summary.AckedWrites, r.Summary.MaxWriteGapMS)
	}
	if d := r.Summary.Database; d != nil {
		s += "; PostgreSQL: " + d.counts()
	}
	if n := len(r.Summary.Warnings); n > 0 {
		s += "; " + counted(n, "warning")
	}
	return s
}

// firstReason returns the first line of the reason why a result did not pass.
func (r Result) firstReason() string {
	if r.Verdict == Pass || len(r.Reasons) == 0 {
		return ""
	}
	why, _, _ := strings.Cut(r.Reasons[0], "\n")
	return why
}

// success describes a result that passed.
func (r Result) success() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s  %s\n", r.Verdict, r.Scenario.Name)
	if r.Summary.AckedWrites > 0 {
		fmt.Fprintf(&b, "  writes: %d acknowledged, %d lost, longest gap %.0f ms\n", r.Summary.AckedWrites, r.Summary.LostWrites, r.Summary.MaxWriteGapMS)
	}
	if d := r.Summary.Database; d != nil {
		fmt.Fprintf(&b, "  %s\n", d.sentence())
	}
	for _, line := range r.Summary.faultLines() {
		fmt.Fprintf(&b, "  fault: %s\n", line)
	}
	b.WriteString(r.Summary.effects(indented))
	for _, f := range r.Summary.Checks {
		if r.Summary.expected(f) {
			fmt.Fprintf(&b, "  failed as expected: %s: %s\n", f.Checker, firstLine(f.Reason))
		}
	}
	fmt.Fprintf(&b, "  report: %s\n", runDir(r.Dir).path(reportFile))
	return b.String()
}

// rerun returns the command that reproduces a result.
func (r Result) rerun(prefix string) string {
	what := r.Scenario.Name
	if file := r.Scenario.extras.file; file != "" {
		what = command.Quoted(file)
	}
	again := fmt.Sprintf("%sscenario:run %s%s -seed=%d%s", prefix, what, r.Scenario.extras.inventoryFlag+r.Scenario.extras.etcdFlag, r.Seed, r.lab)
	if r.failsOnlyStrictly() {
		again += " -strict"
	}
	if m := r.Scenario.Mutant; m != "" {
		again += " -mutant=" + m
	}
	return again
}

// failure describes a result that did not pass: the scenario, the reasons, and the files to
// read.
func (r Result) failure(prefix string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s  %s\n", r.Verdict, r.Scenario.Name)
	fmt.Fprintf(&b, "  scenario: %s\n", r.Scenario.sentence())
	for i, why := range r.Reasons {
		if i > 0 && explained(r.Reasons) {
			fmt.Fprintf(&b, "       also: %s\n", clip(firstLine(why), 200))
		} else {
			fmt.Fprintf(&b, "  why: %s\n", strings.ReplaceAll(why, "\n", "\n       | "))
		}
	}
	if d := r.Summary.Database; d != nil {
		fmt.Fprintf(&b, "  %s\n", d.sentence())
	}
	for _, st := range r.Strikes {
		fmt.Fprintf(&b, "  fault: %s\n", st.Detail)
	}
	b.WriteString(r.Summary.effects(indented))
	if r.Dir != "" {
		fmt.Fprintf(&b, "  report: %s\n  files: %s\n", runDir(r.Dir).path(reportFile), r.Dir)
	}
	for _, p := range r.Summary.Procedures {
		if p.Output != "" {
			fmt.Fprintf(&b, "        %s.err: %s\n", p.Output, p.ending())
		}
	}
	fmt.Fprintf(&b, "  again: %s\n", r.rerun(prefix))
	return b.String()
}

// Text formats the report for the terminal. Failures come last, because the coverage table has
// hundreds of lines and readers see the end.
func (res *SuiteResult) Text(spec SuiteSpec) string {
	var b strings.Builder
	// Users' own scenarios are read one by one, and are not meant to cover every step.
	files := !slices.ContainsFunc(res.Results, func(r Result) bool { return r.Scenario.extras.file == "" })
	few := len(res.Results) <= 3 || files
	if !few || spec.ShowCoverage {
		b.WriteString("\n" + res.Coverage.Text())
	}
	if !files || spec.ShowCoverage {
		b.WriteString(res.neverEvaluated())
	}
	for _, r := range res.Results {
		if few && r.Verdict == Pass {
			b.WriteString(r.success())
		}
	}
	for _, r := range res.Results {
		if r.Verdict == Skipped {
			fmt.Fprintf(&b, "SKIPPED %s: %s\n", r.Scenario.Name, strings.Join(r.Reasons, "; "))
		}
	}
	for _, v := range []Verdict{Violation, Unknown, Infra} {
		for _, r := range res.Results {
			if r.Verdict == v {
				b.WriteString(r.failure(spec.Prefix))
			}
		}
	}
	if again := res.reproduced(spec.Count); again != "" {
		b.WriteString("\n" + again)
	}
	if res.Index != "" {
		fmt.Fprintf(&b, "\nreports: %s\n", res.Index)
	}
	fmt.Fprintf(&b, "\n%s: %s\n", res.Verdict, res.counts())
	return b.String()
}

// counts says how many results have each verdict.
func (res *SuiteResult) counts() string {
	n := map[Verdict]int{}
	for _, r := range res.Results {
		n[r.Verdict]++
	}
	return fmt.Sprintf("%d passed, %d failed, %d inconclusive, %d infrastructure errors, %d skipped, in %.0f s, seed %d",
		n[Pass], n[Violation], n[Unknown], n[Infra], n[Skipped], res.Seconds, res.Seed)
}

// neverEvaluated lists, by procedure, the invariants that no scenario evaluated.
func (res *SuiteResult) neverEvaluated() string {
	type key struct{ procedure, invariant string }
	var order []key
	totals := map[key]InvariantUse{}
	for _, r := range res.Results {
		procedure, _, _ := strings.Cut(r.Scenario.Procedure, " ")
		for _, use := range r.Summary.Invariants {
			k := key{procedure, use.Name}
			total, seen := totals[k]
			if !seen {
				order = append(order, k)
			}
			use.Evaluated += total.Evaluated
			use.Suspended += total.Suspended
			totals[k] = use
		}
	}
	var b strings.Builder
	for _, k := range order {
		if use := totals[k]; use.Evaluated == 0 {
			fmt.Fprintf(&b, "NEVER EVALUATED %s: invariant %s\n", k.procedure, use.whyNotEvaluated())
		}
	}
	return b.String()
}

// reproduced reports, for each scenario that ran several times, how often it failed and how
// often it had another verdict than pass.
func (res *SuiteResult) reproduced(count int) string {
	if count < 2 {
		return ""
	}
	type ending struct {
		name    string
		verdict Verdict
	}
	var names []string
	times, ended := map[string]int{}, map[ending]int{}
	for _, r := range res.Results {
		name := r.Scenario.Name
		if times[name]++; times[name] == 1 {
			names = append(names, name)
		}
		ended[ending{name, r.Verdict}]++
	}
	var b strings.Builder
	for _, name := range names {
		var told []string
		for _, v := range []Verdict{Violation, Unknown, Infra, Skipped} {
			if n := ended[ending{name, v}]; n > 0 || v == Violation {
				told = append(told, fmt.Sprintf("%s in %d of %d", v, n, times[name]))
			}
		}
		fmt.Fprintf(&b, "%s: %s\n", name, strings.Join(told, ", "))
	}
	return b.String()
}

// sentence describes a scenario in words.
func (s Scenario) sentence() string {
	words := append([]string{firstLine(s.Procedure)}, s.faultWords()...)
	if len(s.Swarm) > 0 {
		words = append(words, "random faults chosen by the seed")
	}
	if s.Mutant != "" {
		words = append(words, "with mutant "+s.Mutant)
	}
	words = append(words, s.Ending.String())
	if len(s.extras.violations) > 0 {
		words = append(words, "expected to fail: "+strings.Join(s.extras.violations, ", "))
	}
	return strings.Join(words, "; ")
}

// about describes a scenario in its report.
func (s Scenario) about() string {
	text := s.sentence()
	if s.Start.Inventory != nil {
		text += ". Inventory: " + s.inventoryName()
	}
	if s.extras.description != "" {
		text = strings.TrimSuffix(s.extras.description, ".") + ". Scenario: " + text
	}
	return text
}

// faultWords describes each fault of a scenario.
func (s Scenario) faultWords() (words []string) {
	for _, k := range s.Strikes {
		w := fmt.Sprintf("%s: %s", k.At, k.Fault)
		if k.Until.Step != "" {
			w += fmt.Sprintf(" (until %s)", k.Until)
		}
		if k.For > 0 {
			w += fmt.Sprintf(" (for %v)", k.For)
		}
		if k.Stays {
			w += " (permanently)"
		}
		words = append(words, w)
	}
	return words
}
