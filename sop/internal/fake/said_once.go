package fake

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

var (
	// lineLabel matches what stands before the sentence of a line: a time, a mark or a label.
	lineLabel = regexp.MustCompile(`^(?:\d\d:\d\d:\d\d \w+ +)?(?:[!?-] |(?:cause|seen|first|note|also|loses|found|instead) +|(?:warning|waiting|Next): )?`)
	// notProse matches commands, the lines of a diff, and the steps of a full plan with their safeguards.
	notProse = regexp.MustCompile(`^(?:\$ |run +|[-+] |needs |Go on:|Then:|Later:|Give up:|.* \[[a-z-]+\]$)`)
)

// RepeatedSentences returns the sentences of five or more words that an output has more than once. It reads
// only the text, and shares no code with the renderers.
func RepeatedSentences(output string) (repeated []string) {
	seen := map[string]bool{}
	for _, line := range unwrap(output) {
		isFinding := strings.HasPrefix(line, "! ") || strings.HasPrefix(line, "- ")
		if line = strings.TrimSpace(line); notProse.MatchString(line) && !isFinding {
			continue
		}
		for sentence := range strings.SplitSeq(lineLabel.ReplaceAllString(line, ""), ". ") {
			sentence = strings.TrimSuffix(sentence, ".")
			if len(strings.Fields(sentence)) >= 5 && seen[sentence] {
				repeated = append(repeated, sentence)
			}
			seen[sentence] = true
		}
	}
	return repeated
}

// unwrap joins each line to the one before it, if it is indented further and did not fit there.
func unwrap(output string) (lines []string) {
	indentOf := func(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }
	var previous string
	for line := range strings.SplitSeq(output, "\n") {
		text := strings.TrimSpace(line)
		word, _, _ := strings.Cut(text, " ")
		last := len(lines) - 1
		didNotFit := len(previous)+1+len(word) > textfmt.LineWidth
		if last >= 0 && didNotFit && indentOf(line) > indentOf(lines[last]) && !startsRow(text) {
			lines[last] += " " + text
		} else {
			lines = append(lines, line)
		}
		previous = line
	}
	return lines
}

var rowStart = regexp.MustCompile(`^(?:(?:cause|seen|first|note|also|loses|run|found)  |\$ |needs [a-z-]+,|[-+] |only if )`)

func startsRow(text string) bool { return rowStart.MatchString(text) }

// RequireSaidOnce fails if an output has a sentence twice.
func RequireSaidOnce(t testing.TB, output string) {
	t.Helper()
	require.Empty(t, RepeatedSentences(output), "these sentences are printed twice in:\n%s", output)
}
