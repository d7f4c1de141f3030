package runner

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// markdown is the result as a job summary: a table with what did not pass first, and the
// details of each failure.
func (res *SuiteResult) markdown(spec SuiteSpec) string {
	var table, details strings.Builder
	fmt.Fprintf(&table, "### etcdrill %s: %s\n\n%s\n\n", MarkdownText(spec.Pattern+ShardLabel(spec.Shard)), res.Verdict, res.counts())
	table.WriteString("| verdict | scenario | writes | lost | longest gap | time | note |\n|---|---|--:|--:|--:|--:|---|\n")
	for _, verdict := range []result.Verdict{result.Violation, result.Unknown, result.Infra, result.Pass, result.Skipped} {
		for _, r := range res.Results {
			if r.Verdict != verdict {
				continue
			}
			load := "- | - | -"
			if s := r.Summary; s.AckedWrites > 0 {
				load = fmt.Sprintf("%d | %d | %.0f ms", s.AckedWrites, s.LostWrites, s.MaxWriteGapMS)
			}
			note := FirstReason(r)
			if verdict == result.Pass && len(r.Scenario.Violations) > 0 {
				note = "failed as expected: " + strings.Join(r.Scenario.Violations, ", ")
			}
			if warnings := result.WarningLines(&r.Summary); verdict == result.Pass && len(warnings) > 0 {
				note = "warning: " + strings.Join(warnings, "; ")
			}
			if lab := r.Fallback; lab != "" {
				note = strings.TrimPrefix(note+"; lab: "+lab, "; ")
			}
			fmt.Fprintf(&table, "| %s | %s | %s | %.0f s | %s |\n", verdict, MarkdownText(r.Scenario.Name), load, r.Seconds, MarkdownText(wording.Clip(note, 200)))
			if verdict != result.Pass && verdict != result.Skipped {
				// An indented block cannot be closed by the text in it.
				block := strings.ReplaceAll(Clean(strings.TrimSpace(Failure(r, spec.Prefix))), "\n", "\n    ")
				fmt.Fprintf(&details, "\n#### %s\n\n    %s\n", MarkdownText(r.Scenario.Name), block)
			}
		}
	}
	return table.String() + details.String()
}

var markdownSyntax = regexp.MustCompile("[\\\\`*_\\[\\]<>|&~$!#]")

// MarkdownText makes one line that shows as the text.
func MarkdownText(text string) string {
	return markdownSyntax.ReplaceAllString(wording.Unfold(Clean(text)), `\$0`)
}
