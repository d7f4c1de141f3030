package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
)

// columns is the width of the report.
const columns = 80

// Text formats the summary for a terminal, in 80 columns of plain ASCII.
func (s *Summary) Text() string {
	s = new(s.shown())
	var b strings.Builder
	fmt.Fprintf(&b, "%-32s %-9s %6s %7s %7s %7s %5s\n", "PROCEDURE", "VERDICT", "S", "GAP ms", "QUIET", "ACKED", "LOST")
	for _, p := range s.Procedures {
		fmt.Fprintf(&b, "%-32s %-9s ", clip(p.Name, 32), p.Verdict)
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
			b.WriteString(p.steps())
		}
	}
	b.WriteString("\n")
	fmt.Fprintf(&b, "%s: %s\n", s.verdictText(), s.writesText())
	for _, line := range s.faultLines() {
		b.WriteString(fold("fault: ", line))
	}
	b.WriteString(s.effects(fold))
	for _, f := range s.Checks {
		if s.expected(f) {
			f.Verdict += ", as expected"
		}
		fmt.Fprintf(&b, "  %-20s %s\n", f.Checker, f.Verdict)
	}
	for _, u := range s.Invariants {
		if u.Evaluated == 0 {
			b.WriteString(fold("invariant never evaluated: ", u.whyNotEvaluated()))
		}
	}
	b.WriteString(s.Database.text())
	b.WriteString(s.where())
	if s.Verdict != Pass {
		b.WriteString(s.trouble())
	}
	for _, e := range s.Expect {
		b.WriteString(fold("expect: ", e))
	}
	for _, u := range s.Unknown {
		b.WriteString(fold("not tested: ", u))
	}
	fmt.Fprintf(&b, "etcd %s, seed %d\n", s.EtcdVersion, s.Seed)
	if runDir(s.Dir).has(reportFile) {
		fmt.Fprintf(&b, "report: %s\n", runDir(s.Dir).path(reportFile))
	}
	return b.String() + s.Dir + "\n"
}

// writesText says what happened to the writes of the load.
func (s *Summary) writesText() string {
	text := fmt.Sprintf("%d acknowledged writes, %d lost", s.AckedWrites, s.LostWrites)
	if !slices.ContainsFunc(s.Procedures, func(p Procedure) bool { return p.UnderLoad }) {
		return text + "; no procedure ran under load"
	}
	return text + fmt.Sprintf(", longest write gap %.0f ms", s.MaxWriteGapMS)
}

// The values of Summary.Twin.
const (
	fromCapture   = "capture"
	fromInventory = "inventory"
)

// verdictText is the verdict, with a note on what it does not cover.
func (s *Summary) verdictText() string {
	if s.Twin == fromInventory {
		return string(s.Verdict) + " (from the inventory only; production was not reached)"
	}
	if left := s.notRehearsedText(); left != "" && s.Verdict == Pass {
		return string(s.Verdict) + " (not rehearsed: " + left + ")"
	}
	return string(s.Verdict)
}

// faultLines describes each fault, with times counted from the start of the run.
func (s *Summary) faultLines() (lines []string) {
	for _, f := range s.Faults {
		line := f.Name
		if len(f.Hosts) > 0 {
			line += " (" + strings.Join(f.Hosts, ", ") + ")"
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

// text formats the results for PostgreSQL.
func (d *Database) text() string {
	if d == nil {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n%-32s %7s %7s %7s %9s\n", "POSTGRESQL DURING", "GAP ms", "QUIET", "ROWS", "NO VIP ms")
	for _, p := range d.Procedures {
		fmt.Fprintf(&b, "%-32s %7.0f %7.0f %7d %9.1f\n", clip(p.Name, 32), p.MaxWriteGapMS, p.QuietGapMS, p.AckedRows, p.VIPGoneMS)
	}
	b.WriteString(fold("", fmt.Sprintf("primary %s on timeline %d: %d acknowledged rows, %d lost, longest gap %.0f ms; the VIP was absent %s, for %.1f ms in total, and on two hosts at once for %.1f ms",
		d.Primary, d.Timeline, d.AckedRows, d.LostRows, d.MaxWriteGapMS, counted(d.VIPGoneTimes, "time"), d.VIPGoneMS, d.VIPTwiceMS)))
	if d.Settings != "" { // the first releases did not count failovers
		b.WriteString(fold("", d.sentence()))
	}
	return b.String()
}

// ending returns one line with the command, its exit status and its last step.
func (p *Procedure) ending() string {
	how := fmt.Sprintf("status %d", p.Status)
	if p.Killed {
		how = "killed"
	}
	if len(p.Steps) == 0 {
		return fmt.Sprintf("%s: %s, no step taken", p.Command, how)
	}
	last := p.Steps[len(p.Steps)-1]
	return fmt.Sprintf("%s: %s, steps taken: %d, the last %q (%s)", p.Command, how, len(p.Steps), strings.TrimSpace(last.Title+" "+last.Host), last.State)
}

// steps formats the table of a procedure's steps.
func (p *Procedure) steps() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%-35s %-15s %6s %7s %7s %5s\n", clip("STEP of "+p.Name, 35), "HOST", "S", "GAP ms", "ACKED", "LOST")
	for _, s := range p.Steps {
		fmt.Fprintf(&b, "%-35s %-15s %6.2f ", clip(s.Title, 35), clip(s.Host, 15), s.Seconds)
		if p.UnderLoad {
			fmt.Fprintf(&b, "%7.0f %7d %5d\n", s.MaxWriteGapMS, s.AckedWrites, s.LostWrites)
		} else {
			fmt.Fprintf(&b, "%7s %7s %5s\n", "-", "-", "-")
		}
	}
	return b.String()
}

// where formats the breakdown of the run's time.
func (s *Summary) where() string {
	t, total := s.Time, s.Time.total()
	if total == 0 {
		return ""
	}
	var operators Spent
	for _, p := range s.Procedures {
		operators = operators.plus(p.Spent)
	}
	share := func(part float64) float64 { return 100 * part / total }
	return fold("", fmt.Sprintf("%.1f s in total: waiting for etcd %.1f s (%.0f%%), for its HealthInterval %.1f s (%.0f%%), checking that the leader is stable %.1f s (%.0f%%), baseline load %.1f s (%.0f%%), etcdrill itself %.1f s (%.0f%%), of which procedures %.1f s (CPU time %.1f s), lab and checks %.1f s",
		total, t.Etcd, share(t.Etcd), t.Health, share(t.Health), t.Watch, share(t.Watch), t.Quiet, share(t.Quiet), t.Own, share(t.Own), operators.Own, operators.CPU, t.Own-operators.Own))
}

// trouble formats the reasons why the run did not pass, and the files to read.
func (s *Summary) trouble() string {
	var b strings.Builder
	for _, r := range s.Reasons {
		b.WriteString(fold("! ", r))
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

func clip(s string, n int) string {
	s = sop.Plain(s, true)
	if len(s) > n {
		return s[:n-2] + ".."
	}
	return s
}

// fold wraps a text at word boundaries.
func fold(head, s string) string {
	var b strings.Builder
	for i, part := range strings.Split(strings.TrimSpace(sop.Plain(s, true)), "\n") {
		line := head
		if i > 0 {
			line = "  "
		}
		empty := true
		for _, word := range strings.Fields(part) {
			if !empty && len(line)+1+len(word) > columns {
				b.WriteString(strings.TrimRight(line, " ") + "\n")
				line, empty = "  ", true
			}
			if !empty {
				line += " "
			}
			line, empty = line+word, false
		}
		b.WriteString(line + "\n")
	}
	return b.String()
}
