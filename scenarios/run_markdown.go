package scenarios

import (
	"fmt"
	"regexp"
	"strings"
)

// markdown is the result as a job summary: a table with what did not pass first, and the
// details of each failure.
func (res *SuiteResult) markdown(spec SuiteSpec) string {
	var table, details strings.Builder
	fmt.Fprintf(&table, "### etcdrill %s: %s\n\n%s\n\n", markdownText(spec.Pattern+spec.Shard.label()), res.Verdict, res.counts())
	table.WriteString("| verdict | scenario | writes | lost | longest gap | time | note |\n|---|---|--:|--:|--:|--:|---|\n")
	for _, verdict := range []Verdict{Violation, Unknown, Infra, Pass, Skipped} {
		for _, r := range res.Results {
			if r.Verdict != verdict {
				continue
			}
			load := "- | - | -"
			if s := r.Summary; s.AckedWrites > 0 {
				load = fmt.Sprintf("%d | %d | %.0f ms", s.AckedWrites, s.LostWrites, s.MaxWriteGapMS)
			}
			note := r.firstReason()
			if verdict == Pass && len(r.Scenario.extras.violations) > 0 {
				note = "failed as expected: " + strings.Join(r.Scenario.extras.violations, ", ")
			}
			if warnings := r.Summary.warningLines(); verdict == Pass && len(warnings) > 0 {
				note = "warning: " + strings.Join(warnings, "; ")
			}
			fmt.Fprintf(&table, "| %s | %s | %s | %.0f s | %s |\n", verdict, markdownText(r.Scenario.Name), load, r.Seconds, markdownText(clip(note, 200)))
			if verdict != Pass && verdict != Skipped {
				// An indented block cannot be closed by the text in it.
				block := strings.ReplaceAll(clean(strings.TrimSpace(r.failure(spec.Prefix))), "\n", "\n    ")
				fmt.Fprintf(&details, "\n#### %s\n\n    %s\n", markdownText(r.Scenario.Name), block)
			}
		}
	}
	return table.String() + details.String()
}

var markdownSyntax = regexp.MustCompile("[\\\\`*_\\[\\]<>|&~$!#]")

// markdownText makes one line that shows as the text.
func markdownText(text string) string {
	return markdownSyntax.ReplaceAllString(unfolded(clean(text)), `\$0`)
}
