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

	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/file"
	"github.com/etcdrill/etcdrill/scenarios/internal/moment"
	"github.com/etcdrill/etcdrill/scenarios/internal/report"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/runner"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/scenarios/internal/search"
	"github.com/etcdrill/etcdrill/scenarios/internal/wording"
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
	text += fmt.Sprintf("\n%s: %s\n", x.verdict(), x.counts())
	_, err := io.WriteString(x.Report, text)
	if x.JUnit != "" {
		errs = append(errs, runner.WriteJUnit(x.suiteResult(), x.SuiteSpec))
	}
	if x.Markdown != "" { // an indented block cannot be closed by the text in it
		errs = append(errs, result.WriteFile(x.Markdown, fmt.Appendf(nil, "### etcdrill explore %s: %s\n%s\n",
			runner.MarkdownText(x.Pattern+runner.ShardLabel(x.Shard)), x.verdict(), strings.ReplaceAll(runner.Clean(text), "\n", "\n    "))))
	}
	return errors.Join(append(errs, err)...)
}

func (x *exploration) counts() string {
	if x.baseline.Verdict != result.Pass {
		return "the scenario does not pass without faults, so no fault was tried"
	}
	n, all := x.found.Count, len(x.found.Outcomes)
	text := fmt.Sprintf("%d of %d trials were run and %d were not: %d did no harm, %d gave a warning, %d failed, %d were inconclusive, in %.0f s, seed %d",
		all-n(search.NotTried), all, n(search.NotTried), n(search.Passed, search.Stopped), n(search.Warning), n(search.Violation), n(search.Inconclusive), time.Since(x.began).Seconds(), x.Seed)
	if all > 0 && n(search.NotTried) == all {
		text += "; raise -budget"
	}
	return text
}

// text describes the warnings, and then the findings.
func (x *exploration) text() string {
	if x.baseline.Verdict != result.Pass {
		return runner.Failure(x.baseline, x.Prefix)
	}
	var b strings.Builder
	describe := func(title string, o search.Outcome, trials int, file string) {
		r := x.results[o.Trial.String()]
		scenario.ExtrasOf(&r.Scenario).File = cmp.Or(file, scenario.ExtrasOf(&r.Scenario).File)
		fmt.Fprintf(&b, "\n%s, in %s\n  fault: %s\n  why: %s\n  report: %s\n  again: %s\n", title, wording.Count(trials, "trial"), o.Trial, o.Reason, o.Report, execute.RerunCommand(r, x.Prefix))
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
	if x.verdict() == result.Unknown {
		for _, o := range x.found.Undecided {
			describe("failed once, and was inconclusive when it ran alone", o, 1, "")
		}
	}
	return b.String()
}

func (x *exploration) grid() report.Grid {
	g := report.Grid{Name: "explore " + x.Pattern + runner.ShardLabel(x.Shard), Verdict: string(x.verdict()), Sentence: x.counts()}
	dir, _ := filepath.Abs(x.Dir) // links are then absolute
	note := func(o search.Outcome) report.GridNote {
		n := report.GridNote{GridCell: report.GridCell{Status: string(o.Status), Reason: o.Reason}, Faults: o.Trial.String()}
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
		g.Rows = append(g.Rows, report.GridRow{Moment: cmp.Or(m.String(), "before the start")})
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
// so it counts as skipped.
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
		}
		res.Results = append(res.Results, r)
	}
	return res
}
