package result

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/result/report"
)

// ReportFile is the HTML report in a run directory.
const ReportFile = "report.html"

// WriteReport writes the HTML report of the run.
func (d Dir) WriteReport(sum Summary, e check.Evidence) error {
	sum = sum.forDisplay()
	r := report.Run{
		Name: sum.Name, Description: sum.Description, Verdict: string(sum.Verdict), Reasons: sum.Reasons, Rerun: sum.Rerun,
		Etcd: sum.EtcdVersion, Seed: sum.Seed, Began: sum.Began, Seconds: sum.Seconds, Acked: sum.AckedWrites, Lost: sum.LostWrites,
		Expect: sum.Expect, MustFail: sum.ExpectedViolations, Limits: sum.Unknown, History: e.History,
		Commands: reportedCommands(sum.Procedures, e.Operators), Checks: reportedChecks(sum), Database: ReportedDatabase(sum.Database),
		Explained: StartsWithCause(&sum), Outages: OutageLines(&sum), Changes: ChangeLines(&sum), Warnings: WarningLines(&sum),
	}
	r.Workload, r.NotRehearsed = sum.WorkloadOutput, sum.notRehearsedText()
	r.Recovery = RecoveryText(&sum)
	for _, n := range sum.Next {
		r.Next = append(r.Next, report.NextStep(n))
	}
	for _, s := range sum.Restarts {
		r.Restarts = append(r.Restarts, report.Step{Span: spanOf(s.Began, s.Seconds), Title: s.Title, Host: s.Host, State: s.State, Seconds: s.Seconds})
	}
	r.Faults = reportedFaults(sum.Faults)
	if sum.Verdict == Violation {
		r.Incident = locator{sum: &sum, history: e.History}.incident() // earlier releases saved it only for an invariant
	}
	var err error
	if r.Logs, err = d.memberLogs(); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	if r.Output, err = d.scriptOutput(sum.Procedures); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	if r.Instances, err = d.reportedInstances(); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return WritePage(d.Path(ReportFile), r.WriteHTML)
}

// WritePage leaves the file as it was if the page cannot be rendered.
func WritePage(path string, render func(io.Writer) error) error {
	var page bytes.Buffer
	if err := render(&page); err != nil {
		return err
	}
	return WriteFile(path, page.Bytes())
}

func spanOf(began time.Time, seconds float64) report.Span {
	if began.IsZero() {
		return report.Span{}
	}
	return report.Span{From: began, To: began.Add(time.Duration(seconds * float64(time.Second)))}
}

// LongestGap returns the longest write gap of a run as its report has it.
func LongestGap(s *Summary, h *workload.History) time.Duration {
	r := report.Run{History: h, Commands: reportedCommands(s.Procedures, nil), Faults: reportedFaults(s.Faults)}
	return r.LongestGap().Longest
}

func reportedFaults(faults []check.Fault) (all []report.Fault) {
	for _, f := range faults {
		all = append(all, report.Fault{From: f.Injected, To: f.Healed, Name: f.Name, Hosts: f.Hosts})
	}
	return all
}

func reportedCommands(procedures []Procedure, operators []check.Operator) (all []report.Command) {
	for _, p := range procedures {
		// The first released summaries have no start times. The evidence has those of commands.
		if i := slices.IndexFunc(operators, func(o check.Operator) bool { return o.Name == p.Name }); i >= 0 && p.Began.IsZero() {
			p.Began, operators = operators[i].Began, operators[i+1:]
		}
		c := report.Command{
			Span: spanOf(p.Began, p.Seconds), Name: p.Name, Verdict: string(p.Verdict), Outcome: fmt.Sprint("exit status ", p.Status),
			Main: p.Main, Script: IsScript(p), UnderLoad: p.UnderLoad, Seconds: p.Seconds, GapMS: p.MaxWriteGapMS, QuietGapMS: p.QuietGapMS,
		}
		if p.Killed {
			c.Outcome = "killed"
		} else if p.Verdict == Skipped {
			c.Outcome = "not run"
		}
		for _, s := range p.Steps {
			c.Steps = append(c.Steps, report.Step{
				Span: spanOf(s.Began, s.Seconds), ID: cmp.Or(string(s.ID), s.Title), Title: s.Title, Host: s.Host, State: s.State,
				Seconds: s.Seconds, GapMS: s.MaxWriteGapMS, Acked: s.AckedWrites, Lost: s.LostWrites, Task: IsTask(s),
			})
		}
		all = append(all, c)
	}
	return all
}

func reportedChecks(sum Summary) (all []report.Check) {
	for _, f := range sum.Checks {
		why, _, _ := strings.Cut(f.Reason, "\n")
		all = append(all, report.Check{Name: f.Checker, Verdict: string(f.Verdict), Reason: why})
	}
	for _, u := range sum.Invariants {
		if u.Evaluated == 0 {
			all = append(all, report.Check{Name: WhyNotEvaluated(u), Verdict: string(Skipped)})
		}
	}
	return all
}

// memberLogs reads the logs that members has saved, by host.
func (d Dir) memberLogs() (map[string][]report.LogLine, error) {
	entries, err := os.ReadDir(d.Path("members"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	logs := map[string][]report.LogLine{}
	for _, entry := range entries {
		host, ok := strings.CutSuffix(entry.Name(), ".log")
		if !ok {
			continue
		}
		content, err := os.ReadFile(d.Path("members", entry.Name()))
		if err != nil {
			return nil, err
		}
		logs[host] = report.ParseLog(string(content))
	}
	return logs, nil
}
