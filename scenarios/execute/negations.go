package execute

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// negatedCommand matches a line that is one negated pipeline, and does not go on in the next line.
	negatedCommand = regexp.MustCompile(`^\s*!\s.*[^\\|\s]\s*$`)
	// endsCondition matches a line before which a command is a condition, or in which none may be put first.
	endsCondition = regexp.MustCompile(`^\s*(then|do|;;|\))(\s|;|$)`)
)

// withFailingNegations makes a line such as "! grep -q old" end a script if it fails. bash -e ignores such a
// failure unless it is the last command. The test goes before the next command, so line numbers stay.
func withFailingNegations(script string) string {
	if strings.Contains(script, "<<") { // a line may be the text of a here-document
		return script
	}
	lines := strings.Split(script, "\n")
	isCommand := func(line string) bool {
		text := strings.TrimSpace(line)
		return text != "" && text[0] != '#'
	}
	for i, line := range slices.Clone(lines) {
		handlesFailure := strings.Contains(line, "||") || strings.Contains(line, "&&")
		next := slices.IndexFunc(lines[i+1:], isCommand)
		if !negatedCommand.MatchString(line) || handlesFailure || next < 0 {
			continue
		}
		if at := i + 1 + next; !endsCondition.MatchString(lines[at]) {
			lines[at] = "[ $? = 0 ] || exit 1; " + lines[at]
		}
	}
	return strings.Join(lines, "\n")
}
