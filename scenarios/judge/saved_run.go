package judge

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// Check runs the checkers again on a saved run directory. The result of each command, and
// the lab's own findings, are taken from the run's summary.
//
// An error wraps ErrNoRun if the directory is not a run or has another schema, and
// ErrDamaged if it is truncated, corrupt or changed. The verdict is then never a pass. A
// run that was interrupted before its evidence was collected is at best unknown.
func Check(ctx context.Context, path string) (result.Summary, error) {
	sum, _, err := checkSavedRun(ctx, result.Dir(path))
	return sum, err
}

// checkSavedRun is Check, and also returns the evidence.
func checkSavedRun(ctx context.Context, d result.Dir) (result.Summary, check.Evidence, error) {
	was, e, err := d.ReadRun()
	switch {
	case errors.Is(err, result.ErrUnfinished):
		return checkInterrupted(ctx, d, was)
	case err != nil:
		return result.Summary{Verdict: result.Unknown}, e, err
	}
	return recheck(ctx, was, e), e, nil
}

// recheck runs the checkers again and returns the summary with their new findings.
func recheck(ctx context.Context, was result.Summary, e check.Evidence) result.Summary {
	now := was
	now.Verdict, now.Reasons, now.Blamed, now.Checks = result.Pass, nil, nil, nil
	judged := was.Checks != nil && e.History != nil || len(e.Operators) > 0
	var checkers []check.Checker
	if e.History != nil && len(e.Views) > 0 {
		checkers = check.ForLoad(e)
	}
	checkers = append(checkers, check.ForOperators(e)...)
	anew := func(name string) bool {
		return slices.ContainsFunc(checkers, func(c check.Checker) bool { return c.Name == name })
	}
	// Keep the findings that do not come from these checkers.
	for _, b := range was.Blamed {
		if !anew(b.Checker) {
			result.BlameFinding(&now, result.WithStoredTask(b))
		}
	}
	for _, p := range was.Procedures {
		now.Verdict = result.Worse(now.Verdict, p.Verdict)
	}
	for _, f := range was.Checks {
		if !anew(f.Checker) {
			now.Checks = append(now.Checks, f)
			if !result.IsExpected(&now, f) && f.Verdict != result.Skipped {
				now.Verdict = result.Worse(now.Verdict, f.Verdict)
			}
		}
	}
	ev := &Evidence{Summary: &now}
	ev.RunCheckers(ctx, e, checkers...)
	if e.History != nil {
		now.LostWrites = len(ev.LostWrites)
	}
	if !judged && now.Verdict == result.Pass {
		result.Blame(&now, result.Unknown, "it contains nothing that can be checked")
	}
	result.Conclude(&now)
	result.Locate(&now, e.History, ev.Moments)
	return now
}

// checkInterrupted checks what remains of an interrupted run. Its history can show a violation, but
// cannot establish a pass.
func checkInterrupted(ctx context.Context, d result.Dir, sum result.Summary) (_ result.Summary, e check.Evidence, _ error) {
	sum.Verdict, sum.Procedures, sum.Checks, sum.Unknown = result.Pass, []result.Procedure{}, []result.Finding{}, []string{}
	result.Blame(&sum, result.Unknown, "the run was interrupted before its evidence was collected")
	h, err := workload.ReadHistory(d.Path(result.HistoryFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return sum, e, nil
	case errors.Is(err, workload.ErrForeign):
		return sum, e, fmt.Errorf("check %s: %w: %w", d, result.ErrNoRun, err)
	case h == nil:
		return sum, e, fmt.Errorf("check %s: %w: %w", d, result.ErrDamaged, err)
	case err != nil:
		result.Blame(&sum, result.Unknown, "%v", err)
	}
	sum.AckedWrites, sum.EtcdVersion = h.Acked(), EtcdVersions(h)
	e.History = h
	checkers := []check.Checker{check.Linearizable(), check.SecondOpinion()}
	for _, c := range check.ForLoad(e) {
		if c.Name == check.Watches().Name || c.Name == check.Leases().Name {
			checkers = append(checkers, c)
		}
	}
	ev := &Evidence{Summary: &sum}
	ev.RunCheckers(ctx, e, checkers...)
	return sum, e, nil
}

// WriteReport checks a saved run again, as Check does, and writes its report.html. It
// returns the path of that file.
func WriteReport(ctx context.Context, dir string) (string, error) {
	sum, evidence, err := checkSavedRun(ctx, result.Dir(dir))
	if err != nil {
		return "", err
	}
	return result.Dir(dir).Path(result.ReportFile), result.Dir(dir).WriteReport(sum, evidence)
}

// EtcdVersions lists the versions that the clients saw, each once.
func EtcdVersions(h *workload.History) string {
	var all []string
	for _, v := range h.Etcd {
		all = append(all, v)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ", ")
}
