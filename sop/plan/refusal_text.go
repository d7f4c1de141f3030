package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
)

// A RefusalFormat says how a refusal is printed.
type RefusalFormat struct {
	Command   func(advice.Command) string // writes a command
	OmitsShow bool                        // no command shows the problem
	// OmitsFindings leaves out what the result of a dry run says: the names of the safeguards that fail,
	// and what they have found.
	OmitsFindings bool
}

// Text is Format for a place that does not know how the user calls etcdrill.
func (r *Refusal) Text() string { return r.Format(RefusalFormat{Command: advice.Command.String}) }

// Format writes a refusal: the safeguard and the host, what was found and what is needed,
// the command that shows it, and the waivers that the check needs, with their risks.
func (r *Refusal) Format(f RefusalFormat) string {
	var b strings.Builder
	row := func(name, s string) {
		if s != "" {
			b.WriteString(textfmt.WrapText(fmt.Sprintf("  %-8s ", name), strings.Repeat(" ", 11), s))
		}
	}
	if !f.OmitsFindings {
		b.WriteString(r.heading() + "\n")
		row("found", r.Found)
	}
	row("needed", r.Needed)
	if show := r.ShowCommand(); !show.IsEmpty() && !f.OmitsShow {
		fmt.Fprintf(&b, "  %-8s %s\n", "see", f.Command(show))
	}
	row("instead", r.Hint.Lines(f.Command))
	for _, c := range r.HintCommands {
		b.WriteString("  run      " + textfmt.Plain(f.Command(c), false) + "\n")
	}
	if r.Risk == "" {
		return b.String()
	}
	if !f.OmitsFindings {
		for _, line := range r.otherFailures() {
			row("also", line)
		}
	}
	row("waiving", r.waivingText())
	return b.String()
}

func (r *Refusal) heading() string {
	text := "refused by safeguard " + r.Safeguard
	if r.Host != "" {
		text += " on " + r.Host
	}
	if r.Changed {
		text += ", after changes"
	}
	return text
}

// otherFailures describes what the waivers cover besides the refusal's own finding.
func (r *Refusal) otherFailures() (lines []string) {
	const mostPerSafeguard = 3
	count := map[string]int{}
	for i, w := range r.waivers {
		isOwnFinding := w.safeguard == r.Safeguard && w.found == r.waivers[0].found
		if i == 0 || isOwnFinding || w.found == "" {
			continue
		}
		if count[w.safeguard]++; count[w.safeguard] > mostPerSafeguard {
			continue
		}
		name := w.safeguard
		if w.host != "" {
			name += " on " + w.host
		}
		lines = append(lines, name+": "+ShortenRPCErrors(w.found))
	}
	return lines
}

// waivingText gives one value for -waive, and the risk of each safeguard in it.
func (r *Refusal) waivingText() string {
	needed := r.waivers
	if len(needed) == 0 { // a Plan has built the refusal itself
		needed = []neededWaiver{{safeguard: r.Safeguard, risk: r.Risk}}
	}
	var values, names, risks []string
	for _, w := range needed {
		if !slices.Contains(values, w.value()) {
			values = append(values, w.value())
		}
		if !slices.Contains(names, w.safeguard) {
			names = append(names, w.safeguard)
			risks = append(risks, fmt.Sprintf("Risk of %s: %s", w.safeguard, w.risk))
		}
	}
	flags, joining := "-waive="+strings.Join(values, ","), ""
	isInHint := r.Hint.Mentions(flags)
	if isInHint {
		flags = "that waiver"
	}
	switch {
	case r.hasWaivers: // an option cannot be given twice
		joining = "; append the value to your present waivers, after a comma"
	case isInHint:
		joining = ", and needs -reason=TEXT"
	default:
		flags += " -reason=TEXT"
	}
	if len(names) == 1 {
		return flags + " skips this safeguard" + joining + ". Risk: " + r.Risk
	}
	return flags + " skips these safeguards" + joining + ". " + strings.Join(risks, ". ")
}
