package explore

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/report"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
)

// report prints the result, and writes the grid and the files that the spec asks for.
func (x *exploration) report() error {
	var errs []error
	text := x.text()
	if x.baseline.Verdict == result.Pass {
		page := filepath.Join(x.Dir, moment.Slug(x.scenario.Name+" explored"+runner.ShardLabel(x.Shard))+".html")
		errs = append(errs, result.WritePage(page, x.grid().WriteHTML))
		text += "\ngrid: " + page + "\n"
	}
	conclusion := fmt.Sprintf("\n%s: %s\n", x.verdict(), x.headline())
	for _, line := range x.coverage() {
		conclusion += wording.Fold("  ", line)
	}
	_, err := io.WriteString(x.Report, text+conclusion)
	if x.JUnit != "" {
		errs = append(errs, runner.WriteJUnit(x.suiteResult(), x.SuiteSpec))
	}
	if x.Markdown != "" { // an indented block cannot be closed by the text in it
		errs = append(errs, result.WriteFile(x.Markdown, fmt.Appendf(nil, "### etcdrill explore %s: %s\n%s\n",
			runner.MarkdownText(x.Pattern+runner.ShardLabel(x.Shard)), x.verdict(), strings.ReplaceAll(runner.Clean(conclusion+text), "\n", "\n    "))))
	}
	return errors.Join(append(errs, err)...)
}

// text describes the warnings, and then the findings.
func (x *exploration) text() string {
	if x.baseline.Verdict != result.Pass {
		return runner.Failure(x.baseline, x.Prefix)
	}
	var b strings.Builder
	describe := func(title string, o search.Outcome, trials int, file string) {
		r := x.results[o.Trial.String()]
		r.Scenario.File = cmp.Or(file, r.Scenario.File)
		fmt.Fprintf(&b, "\n%s, in %s\n", title, textfmt.Pluralize(trials, "trial"))
		fmt.Fprintf(&b, "  fault: %s\n  why: %s\n", o.Trial, o.Reason)
		fmt.Fprintf(&b, "  report: %s\n  again: %s\n", o.Report, execute.RerunCommand(r, x.Prefix))
	}
	for _, w := range x.baseline.Summary.Warnings {
		fmt.Fprintf(&b, "\nwarning without faults: %s: %s\n", w.Checker, wording.FirstLine(w.Reason))
	}
	warnings, violations := x.found.Causes(search.Warning), x.found.Causes(search.Violation)
	for _, cause := range slices.Sorted(maps.Keys(warnings)) {
		describe("warning", warnings[cause][0], len(warnings[cause]), "")
	}
	for _, f := range x.found.Findings {
		describe("violation", f, len(violations[f.Cause]), x.files[f.Cause])
	}
	unconfirmed := x.found.Causes(search.Unconfirmed)
	for _, cause := range slices.Sorted(maps.Keys(unconfirmed)) {
		describe("not confirmed", unconfirmed[cause][0], len(unconfirmed[cause]), "")
	}
	return b.String()
}

func (x *exploration) grid() report.Grid {
	g := report.Grid{Name: "explore " + x.Pattern + runner.ShardLabel(x.Shard), Verdict: string(x.verdict()), Sentence: x.headline(), Coverage: x.coverage()}
	dir, _ := filepath.Abs(x.Dir) // links are then absolute
	note := func(o search.Outcome) report.GridNote {
		n := report.GridNote{Status: string(o.Status), Reason: o.Reason, Faults: o.Trial.String()}
		if o.Report != "" {
			n.Link = (&url.URL{Path: file.PathFrom(dir, o.Report)}).String()
		}
		return n
	}
	for _, f := range x.found.Findings {
		n := note(f)
		if x.files[f.Cause] != "" {
			n.File = filepath.Base(x.files[f.Cause])
		}
		g.Findings = append(g.Findings, n)
	}
	cells := map[search.Fault]report.GridCell{}
	for _, o := range x.found.Outcomes {
		if len(o.Trial) == 1 {
			cells[o.Trial[0]] = note(o).GridCell
		} else if o.Status != search.NotTried {
			g.Pairs = append(g.Pairs, note(o))
		}
	}
	for _, m := range x.moments {
		g.Rows = append(g.Rows, report.GridRow{Moment: cmp.Or(m.String(), beforeStart)})
	}
	for _, k := range search.Kinds() {
		if !slices.ContainsFunc(x.moments, func(m search.Moment) bool { return cells[search.Fault{Kind: k, Moment: m}].Status != "" }) {
			continue
		}
		g.Columns = append(g.Columns, k.String())
		for i, m := range x.moments {
			g.Rows[i].Cells = append(g.Rows[i].Cells, cells[search.Fault{Kind: k, Moment: m}])
		}
	}
	return g
}

// suiteResult lists the runs for JUnit. A trial that shows nothing does not fail the search,
// so it counts as skipped. One more skipped test stands for the trials that did not run.
func (x *exploration) suiteResult() *runner.SuiteResult {
	res := &runner.SuiteResult{Verdict: x.verdict(), Seed: x.Seed, Seconds: result.Seconds(time.Since(x.began)), Results: []execute.Result{x.baseline}}
	for _, o := range x.found.Outcomes {
		r := x.results[o.Trial.String()]
		switch o.Status {
		case search.NotTried:
			continue
		case search.Inconclusive:
			r.Verdict = result.Skipped
		case search.Warning:
			r.Verdict = result.Pass
		case search.Unconfirmed:
			r.Verdict, r.Reasons = result.Unknown, []string{o.Reason}
		}
		res.Results = append(res.Results, r)
	}
	if x.found.Count(search.NotTried) > 0 {
		rest := execute.SkippedResult(x.PlaySpec, x.scenario, x.Seed, "the search "+x.headline())
		rest.Scenario.Name += ".not-tried"
		rest.Reasons = append(rest.Reasons, x.coverage()...)
		res.Results = append(res.Results, rest)
	}
	return res
}
