package runner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// resultLine formats a result in one line.
func resultLine(r execute.Result) string {
	s := fmt.Sprintf("%-9s  %s", r.Verdict, r.Scenario.Name)
	if r.Fallback != "" {
		s += " (container lab)"
	}
	if why := FirstReason(r); why != "" {
		return s + ": " + why
	}
	if r.Summary.AckedWrites > 0 {
		s += fmt.Sprintf(": %d writes, longest gap %.0f ms", r.Summary.AckedWrites, r.Summary.MaxWriteGapMS)
	}
	if d := r.Summary.Database; d != nil {
		s += "; PostgreSQL: " + result.DatabaseCounts(d)
	}
	if n := len(r.Summary.Warnings); n > 0 {
		s += "; " + textfmt.Pluralize(n, "warning")
	}
	return s
}

// FirstReason returns the first line of the reason why a result did not pass.
func FirstReason(r execute.Result) string {
	if r.Verdict == result.Pass || len(r.Reasons) == 0 {
		return ""
	}
	why, _, _ := strings.Cut(r.Reasons[0], "\n")
	return why
}

// fallbackText is the line that says why a scenario ran on the container lab, or "".
func fallbackText(r execute.Result) string {
	if note := r.Fallback; note != "" {
		return result.Indented("lab: ", note)
	}
	return ""
}

// successText describes a result that passed.
func successText(r execute.Result) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s  %s\n", r.Verdict, r.Scenario.Name)
	b.WriteString(fallbackText(r))
	if r.Summary.AckedWrites > 0 {
		fmt.Fprintf(&b, "  writes: %d acknowledged, %d lost, longest gap %.0f ms\n", r.Summary.AckedWrites, r.Summary.LostWrites, r.Summary.MaxWriteGapMS)
	}
	if d := r.Summary.Database; d != nil {
		fmt.Fprintf(&b, "  %s\n", result.DatabaseSentence(d))
	}
	for _, line := range result.FaultLines(&r.Summary) {
		fmt.Fprintf(&b, "  fault: %s\n", line)
	}
	b.WriteString(result.EffectsText(&r.Summary, result.Indented))
	for _, f := range r.Summary.Checks {
		if result.IsExpected(&r.Summary, f) {
			fmt.Fprintf(&b, "  failed as expected: %s: %s\n", f.Checker, wording.FirstLine(f.Reason))
		}
	}
	b.WriteString(untestedText(r))
	fmt.Fprintf(&b, "  report: %s\n", result.Dir(r.Dir).Path(result.ReportFile))
	return b.String()
}

// untestedText says what the pass of a script or a scenario file does not cover.
func untestedText(r execute.Result) (text string) {
	if scope := scenario.ScopeOf(r.Scenario); !scope.IsScript && !scope.IsFile {
		return ""
	}
	for _, what := range r.Summary.Unknown {
		text += result.Indented("not tested: ", what)
	}
	return text
}

// Failure describes a result that did not pass: the scenario, the reasons, and the files to
// read.
func Failure(r execute.Result, prefix string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s  %s\n", r.Verdict, r.Scenario.Name)
	fmt.Fprintf(&b, "  scenario: %s\n", scenario.Sentence(r.Scenario))
	for i, why := range r.Reasons {
		if i > 0 && result.StartsWithCause(&r.Summary) {
			fmt.Fprintf(&b, "       also: %s\n", wording.Clip(wording.FirstLine(why), 200))
		} else {
			fmt.Fprintf(&b, "  why: %s\n", strings.ReplaceAll(why, "\n", "\n       | "))
		}
	}
	if at := r.Summary.ViolatedAt; !at.IsZero() && (scenario.RunsScript(r.Scenario) || r.Scenario.Workload != "") {
		fmt.Fprintf(&b, "  when: at %.1f s of the report's timeline\n", at.Sub(r.Summary.Began).Seconds())
	}
	b.WriteString(fallbackText(r))
	if d := r.Summary.Database; d != nil {
		fmt.Fprintf(&b, "  %s\n", result.DatabaseSentence(d))
	}
	for _, st := range r.Strikes {
		fmt.Fprintf(&b, "  fault: %s\n", st.Detail)
	}
	r.Summary.Outages = slices.DeleteFunc(slices.Clone(r.Summary.Outages), func(o result.Outage) bool {
		return strings.Contains(b.String(), o.String()) // a reason has said it
	})
	b.WriteString(result.EffectsText(&r.Summary, result.Indented))
	if r.Dir != "" {
		fmt.Fprintf(&b, "  report: %s\n  files: %s\n", result.Dir(r.Dir).Path(result.ReportFile), r.Dir)
	}
	for _, p := range r.Summary.Procedures {
		preparesScript := scenario.RunsScript(r.Scenario) && !result.IsScript(p) && p.Verdict == result.Pass
		if p.Output != "" && !preparesScript {
			fmt.Fprintf(&b, "        %s.err: %s\n", p.Output, result.EndingText(&p))
		}
	}
	fmt.Fprintf(&b, "  again: %s\n", execute.RerunCommand(r, prefix))
	return b.String()
}

// Text formats the report for the terminal. Failures come last, because the coverage table has
// hundreds of lines and readers see the end.
func (res *SuiteResult) Text(spec SuiteSpec) string {
	var b strings.Builder
	// Users' own scenarios are read one by one, and are not meant to cover every step.
	files := !slices.ContainsFunc(res.Results, func(r execute.Result) bool { return r.Scenario.File == "" && r.Scenario.Advice == "" })
	few := len(res.Results) <= 3 || files
	if !few || spec.ShowCoverage {
		b.WriteString("\n" + res.Coverage.Text())
	}
	if !files || spec.ShowCoverage {
		b.WriteString(res.neverEvaluated())
	}
	for _, r := range res.Results {
		if few && r.Verdict == result.Pass && !isClientFault(r.Scenario) {
			b.WriteString(successText(r))
		}
	}
	for _, r := range res.Results {
		if r.Verdict == result.Skipped {
			fmt.Fprintf(&b, "SKIPPED %s: %s\n", r.Scenario.Name, strings.Join(r.Reasons, "; "))
		}
	}
	if names := spec.skippedFiles(res.Results); len(names) > 0 {
		b.WriteString(wording.Fold("note: ", fmt.Sprintf("the run cannot pass without %s; if a scenario may be skipped on this lab, give it expect: {skipped-on: [%s]}",
			wording.List(names), spec.labKind())))
	}
	for _, v := range []result.Verdict{result.Violation, result.Unknown, result.Infra} {
		for _, r := range res.Results {
			if r.Verdict == v {
				b.WriteString(Failure(r, spec.Prefix))
			}
		}
	}
	if again := res.reproduced(spec.Count); again != "" {
		b.WriteString("\n" + again)
	}
	if res.Index != "" {
		fmt.Fprintf(&b, "\nreports: %s\n", res.Index)
	}
	b.WriteString(SituationTable(res.Results))
	fmt.Fprintf(&b, "\n%s: %s\n", res.Verdict, res.counts())
	return b.String()
}

// counts says how many results have each verdict.
func (res *SuiteResult) counts() string {
	n := map[result.Verdict]int{}
	for _, r := range res.Results {
		n[r.Verdict]++
	}
	return fmt.Sprintf("%d passed, %d failed, %d inconclusive, %d infrastructure errors, %d skipped, in %.0f s, seed %d",
		n[result.Pass], n[result.Violation], n[result.Unknown], n[result.Infra], n[result.Skipped], res.Seconds, res.Seed)
}

// neverEvaluated lists, by procedure, the invariants that no scenario evaluated.
func (res *SuiteResult) neverEvaluated() string {
	type key struct{ procedure, invariant string }
	var order []key
	totals := map[key]result.InvariantUse{}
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
			fmt.Fprintf(&b, "NEVER EVALUATED %s: invariant %s\n", k.procedure, result.WhyNotEvaluated(use))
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
		verdict result.Verdict
	}
	var names []string
	times, ended := map[string]int{}, map[ending]int{}
	for _, r := range res.Results {
		if r.Scenario.Advice != "" { // SituationTable counts its runs
			continue
		}
		name := r.Scenario.Name
		if times[name]++; times[name] == 1 {
			names = append(names, name)
		}
		ended[ending{name, r.Verdict}]++
	}
	var b strings.Builder
	for _, name := range names {
		var told []string
		for _, v := range []result.Verdict{result.Violation, result.Unknown, result.Infra, result.Skipped} {
			if n := ended[ending{name, v}]; n > 0 || v == result.Violation {
				told = append(told, fmt.Sprintf("%s in %d of %d", v, n, times[name]))
			}
		}
		fmt.Fprintf(&b, "%s: %s\n", name, strings.Join(told, ", "))
	}
	return b.String()
}
