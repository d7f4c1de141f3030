package repository

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A Step is a line of .ci/parts.
type Step struct {
	Part string
	Verb string
	Args []string
}

// Steps returns the lines of .ci/parts. An argument @FILE is replaced by the names in that file.
func Steps(t *testing.T) (steps []Step) {
	t.Helper()
	for _, words := range wordsByLine(t, ".ci/parts") {
		require.GreaterOrEqual(t, len(words), 2, "a line of .ci/parts has no verb: %s", words)
		step := Step{Part: words[0], Verb: words[1]}
		for _, arg := range words[2:] {
			file, isFile := strings.CutPrefix(arg, "@")
			if !isFile {
				step.Args = append(step.Args, arg)
				continue
			}
			for _, line := range wordsByLine(t, file) {
				step.Args = append(step.Args, line[0])
			}
		}
		steps = append(steps, step)
	}
	return steps
}

// wordsByLine leaves out comments and empty lines.
func wordsByLine(t *testing.T, name string) (lines [][]string) {
	t.Helper()
	for line := range strings.Lines(ReadFile(t, name)) {
		withoutComment, _, _ := strings.Cut(line, "#")
		if words := strings.Fields(withoutComment); len(words) > 0 {
			lines = append(lines, words)
		}
	}
	return lines
}
