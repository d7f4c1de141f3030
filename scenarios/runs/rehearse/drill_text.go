package rehearse

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// drillText formats the result of the drill. It ends with the verdict and the path of the report.
func drillText(sum result.Summary) string {
	var b strings.Builder
	b.WriteString(drillTable(sum.Procedures) + "\n")
	for _, line := range result.WarningLines(&sum) {
		b.WriteString(wording.Fold("warning: ", line))
	}
	for _, reason := range sum.Reasons {
		b.WriteString(wording.Fold("! ", reason))
	}
	passed := 0
	for _, check := range sum.Checks {
		if check.Verdict == result.Pass {
			passed++
		}
	}
	dir := result.Dir(sum.Dir)
	for _, p := range sum.Procedures {
		if p.Verdict != result.Pass && p.Verdict != result.Skipped && p.Output != "" {
			fmt.Fprintf(&b, "output of %s: %s\n", p.Name, dir.Path(p.Output+".err"))
		}
	}
	fmt.Fprintf(&b, "%d of %d checks passed, on etcd %s, in %.0f s\n", passed, len(sum.Checks), sum.EtcdVersion, sum.Seconds)
	b.WriteString(wording.Fold(string(sum.Verdict)+": ", result.WritesText(&sum)))
	return b.String() + "report: " + dir.Path(result.ReportFile) + "\n"
}

// drillTable has a row for each command.
func drillTable(procedures []result.Procedure) string {
	width := len("COMMAND")
	for _, p := range procedures {
		width = max(width, len(p.Name))
	}
	var b strings.Builder
	row := func(name, verdict, took, pause, lost string) {
		line := fmt.Sprintf("%-*s  %-9s %6s  %13s  %11s", width, name, verdict, took, pause, lost)
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	row("COMMAND", "VERDICT", "TOOK", "WRITES PAUSED", "WRITES LOST")
	for _, p := range procedures {
		took := fmt.Sprintf("%.1f s", p.Seconds)
		switch {
		case p.Verdict == result.Skipped:
			row(p.Name, string(p.Verdict), "", "", "")
		case !p.UnderLoad:
			row(p.Name, string(p.Verdict), took, "no load", "")
		default:
			row(p.Name, string(p.Verdict), took, fmt.Sprintf("%.0f ms", p.MaxWriteGapMS), fmt.Sprint(p.LostWrites))
		}
	}
	return b.String()
}
