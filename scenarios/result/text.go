package result

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// Text formats the summary for a terminal, in 80 columns of plain ASCII.
func (s *Summary) Text() string {
	s = new(s.forDisplay())
	var b strings.Builder
	heading := "PROCEDURE"
	if slices.ContainsFunc(s.Procedures, IsScript) {
		heading = "COMMAND"
	}
	fmt.Fprintf(&b, "%-32s %-9s %6s %7s %7s %7s %5s\n", heading, "VERDICT", "S", "GAP ms", "QUIET", "ACKED", "LOST")
	for _, p := range s.Procedures {
		fmt.Fprintf(&b, "%-32s %-9s ", wording.Clip(p.Name, 32), p.Verdict)
		switch {
		case p.Verdict == Skipped:
			fmt.Fprintf(&b, "%6s %7s %7s %7s %5s\n", "-", "-", "-", "-", "-")
		case !p.UnderLoad:
			fmt.Fprintf(&b, "%6.1f %7s %7s %7s %5s\n", p.Seconds, "-", "-", "-", "-")
		default:
			fmt.Fprintf(&b, "%6.1f %7.0f %7.0f %7d %5d\n", p.Seconds, p.MaxWriteGapMS, p.QuietGapMS, p.AckedWrites, p.LostWrites)
		}
	}
	for _, p := range s.Procedures {
		if p.Main && len(p.Steps) > 0 {
			b.WriteString(p.stepsText())
		}
	}
	b.WriteString("\n")
	fmt.Fprintf(&b, "%s: %s\n", s.verdictText(), WritesText(s))
	for _, line := range FaultLines(s) {
		b.WriteString(wording.Fold("fault: ", line))
	}
	b.WriteString(EffectsText(s, wording.Fold))
	for _, f := range s.Checks {
		if IsExpected(s, f) {
			f.Verdict += ", as expected"
		}
		fmt.Fprintf(&b, "  %-20s %s\n", f.Checker, f.Verdict)
	}
	for _, u := range s.Invariants {
		if u.Evaluated == 0 {
			b.WriteString(wording.Fold("invariant never evaluated: ", WhyNotEvaluated(u)))
		}
	}
	b.WriteString(s.Database.databaseText())
	b.WriteString(s.timeText())
	if s.Verdict != Pass {
		b.WriteString(s.failureText())
	}
	for _, e := range s.Expect {
		b.WriteString(wording.Fold("expect: ", e))
	}
	for _, u := range s.Unknown {
		b.WriteString(wording.Fold("not tested: ", u))
	}
	fmt.Fprintf(&b, "etcd %s, seed %d\n", s.EtcdVersion, s.Seed)
	if Dir(s.Dir).has(ReportFile) {
		fmt.Fprintf(&b, "report: %s\n", Dir(s.Dir).Path(ReportFile))
	}
	return b.String() + s.Dir + "\n"
}

// WritesText says what happened to the writes of the load.
func WritesText(s *Summary) string {
	text := fmt.Sprintf("%d acknowledged writes, %d lost", s.AckedWrites, s.LostWrites)
	isUndecided := func(f Finding) bool {
		return f.Checker == check.NoAckedWriteLost().Name && strings.HasPrefix(f.Reason, "undecided")
	}
	if s.LostWrites == 0 && slices.ContainsFunc(s.Checks, isUndecided) {
		text = fmt.Sprintf("%d acknowledged writes, which could not be read again", s.AckedWrites)
	}
	if !slices.ContainsFunc(s.Procedures, func(p Procedure) bool { return p.UnderLoad }) {
		return text + "; no command ran under load"
	}
	return text + fmt.Sprintf(", longest write gap %.0f ms", s.MaxWriteGapMS)
}

// The values of Summary.Twin.
const (
	FromCapture   = "capture"
	FromInventory = "inventory"
)

// FaultLines describes each fault, with times counted from the start of the run.
func FaultLines(s *Summary) (lines []string) {
	for _, f := range s.Faults {
		line := f.Name
		if hosts := strings.Join(f.Hosts, ", "); hosts != "" && !slices.Contains(strings.Fields(f.Name), hosts) {
			line += " (" + hosts + ")"
		}
		line += fmt.Sprintf(" at %.1f s, ", f.Injected.Sub(s.Began).Seconds())
		if f.Healed.IsZero() {
			line += "until the end"
		} else {
			line += fmt.Sprintf("for %.1f s", f.Healed.Sub(f.Injected).Seconds())
		}
		lines = append(lines, line)
	}
	return lines
}

// databaseText formats the results for PostgreSQL.
func (d *Database) databaseText() string {
	if d == nil {
		return ""
	}
	var b strings.Builder
	ifVIP := func(text string) string {
		if d.NoVIP {
			return ""
		}
		return text
	}
	fmt.Fprintf(&b, "\n%-32s %7s %7s %7s%s\n", "POSTGRESQL DURING", "GAP ms", "QUIET", "ROWS", ifVIP(" NO VIP ms"))
	for _, p := range d.Procedures {
		fmt.Fprintf(&b, "%-32s %7.0f %7.0f %7d%s\n", wording.Clip(p.Name, 32), p.MaxWriteGapMS, p.QuietGapMS, p.AckedRows,
			ifVIP(fmt.Sprintf(" %9.1f", p.VIPGoneMS)))
	}
	rows := fmt.Sprintf("primary %s on timeline %d: %d acknowledged rows, %d lost, longest gap %.0f ms",
		d.Primary, d.Timeline, d.AckedRows, d.LostRows, d.MaxWriteGapMS)
	vip := fmt.Sprintf("; the VIP was absent %s, for %.1f ms in total, and on two hosts at once for %.1f ms",
		textfmt.Pluralize(d.VIPGoneTimes, "time"), d.VIPGoneMS, d.VIPTwiceMS)
	b.WriteString(wording.Fold("", rows+ifVIP(vip)))
	if d.Settings != "" { // the first releases did not count failovers
		b.WriteString(wording.Fold("", DatabaseSentence(d)))
	}
	return b.String()
}

// EndingText returns one line with the command, its exit status and, for a procedure, its last step.
func EndingText(p *Procedure) string {
	how := fmt.Sprintf("status %d", p.Status)
	if p.Killed {
		how = "killed"
	}
	if IsScript(*p) {
		return fmt.Sprintf("%s: %s", wording.FirstLine(p.Command), how)
	}
	if len(p.Steps) == 0 {
		return fmt.Sprintf("%s: %s, no step taken", p.Command, how)
	}
	last := p.Steps[len(p.Steps)-1]
	return fmt.Sprintf("%s: %s, steps taken: %d, the last %q (%s)", p.Command, how, len(p.Steps), strings.TrimSpace(last.Title+" "+last.Host), last.State)
}

// stepsText formats the table of a procedure's steps.
func (p *Procedure) stepsText() string {
	var b strings.Builder
	heading := "STEP of "
	if IsScript(*p) {
		heading = "EVENT during "
	}
	if slices.ContainsFunc(p.Steps, IsTask) {
		heading = "TASK or " + heading
	}
	fmt.Fprintf(&b, "\n%-35s %-15s %6s %7s %7s %5s\n", wording.Clip(heading+p.Name, 35), "HOST", "S", "GAP ms", "ACKED", "LOST")
	for _, s := range p.Steps {
		fmt.Fprintf(&b, "%-35s %-15s %6.2f ", wording.Clip(s.Title, 35), wording.Clip(s.Host, 15), s.Seconds)
		if p.UnderLoad {
			fmt.Fprintf(&b, "%7.0f %7d %5d\n", s.MaxWriteGapMS, s.AckedWrites, s.LostWrites)
		} else {
			fmt.Fprintf(&b, "%7s %7s %5s\n", "-", "-", "-")
		}
	}
	return b.String()
}

// timeText formats the breakdown of the run's time.
func (s *Summary) timeText() string {
	t, total := s.Time, TotalTime(s.Time)
	if total == 0 || slices.ContainsFunc(s.Procedures, IsScript) { // nothing says what a script waits for
		return ""
	}
	var operators Spent
	for _, p := range s.Procedures {
		operators = AddTime(operators, p.Spent)
	}
	share := func(part float64) float64 { return 100 * part / total }
	return wording.Fold("", fmt.Sprintf("%.1f s in total: waiting for etcd %.1f s (%.0f%%), for its HealthInterval %.1f s (%.0f%%), checking that the leader is stable %.1f s (%.0f%%), baseline load %.1f s (%.0f%%), etcdrill itself %.1f s (%.0f%%), of which procedures %.1f s (CPU time %.1f s), lab and checks %.1f s",
		total, t.Etcd, share(t.Etcd), t.Health, share(t.Health), t.Watch, share(t.Watch), t.Quiet, share(t.Quiet), t.Own, share(t.Own), operators.Own, operators.CPU, t.Own-operators.Own))
}

// failureText formats the reasons why the run did not pass, and the files to read.
func (s *Summary) failureText() string {
	var b strings.Builder
	for _, r := range s.Reasons {
		b.WriteString(wording.Fold("! ", r))
	}
	for _, p := range s.Procedures {
		if p.Verdict != Pass && p.Verdict != Skipped && p.Output != "" {
			b.WriteString("see the output of the command and the members' logs:\n")
			fmt.Fprintf(&b, "  less %s/%s.err\n", s.Dir, p.Output)
			break
		}
	}
	fmt.Fprintf(&b, "  less %s/members/*.log\n", s.Dir)
	return b.String()
}

// forDisplay returns the summary as its tables show it. A rehearsed command has not passed unless the
// rehearsal has, and the checks that did not pass come first.
func (s Summary) forDisplay() Summary {
	if s.Twin == "" || s.Verdict == Pass {
		return s
	}
	s.Procedures, s.Checks = slices.Clone(s.Procedures), slices.Clone(s.Checks)
	for i, p := range s.Procedures {
		if p.Main && p.Verdict == Pass {
			s.Procedures[i].Verdict = s.Verdict
		}
	}
	passed := func(f Finding) bool { return f.Verdict == Pass }
	s.Checks = append(slices.DeleteFunc(slices.Clone(s.Checks), passed), slices.DeleteFunc(s.Checks, func(f Finding) bool { return !passed(f) })...)
	return s
}
