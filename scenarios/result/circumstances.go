package result

import (
	"slices"
	"strings"
)

// AddCircumstances adds facts to the first line of the earliest violation that is not a known cause. They
// may explain it, or follow from it.
func AddCircumstances(s *Summary, facts []string) {
	i := slices.IndexFunc(s.Blamed, func(f Finding) bool { return f.Verdict == Violation && !namesCause(f) })
	if i >= 0 && len(facts) > 0 {
		Reword(s, s.Blamed[i], extendFirstLine(s.Blamed[i].Reason, "; at the end, "+strings.Join(facts, ", and ")))
	}
}

func extendFirstLine(text, more string) string {
	first, rest, hasRest := strings.Cut(text, "\n")
	if !hasRest {
		return first + more
	}
	return first + more + "\n" + rest
}
