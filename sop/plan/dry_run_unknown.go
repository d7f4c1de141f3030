package plan

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A dry run without root cannot decide some steps and safeguards. It keeps them apart from what will happen, and
// gives the reason once.

// possibleRestart returns the program that a step restarts if that turns out to be needed, or "".
func (s markedStep) possibleRestart() string {
	switch {
	case s.mark != markUnknown:
		return ""
	case s.ID == StepRestartVIPManager:
		return "vip-manager"
	case s.ID == StepRestart && s.IsPlaceholder:
		return "etcd"
	}
	return ""
}

// possibleRestarts names each program once, with its hosts and its condition.
func possibleRestarts(steps []markedStep) string {
	var programs, texts []string
	hosts, conditions := map[string][]string{}, map[string][]string{}
	for _, s := range steps {
		if name := s.possibleRestart(); name != "" {
			programs = textfmt.AppendNew(programs, name)
			hosts[name] = textfmt.AppendNew(hosts[name], s.Host)
			conditions[name] = append(conditions[name], s.OnlyIf)
		}
	}
	for _, name := range programs {
		text := name + " on " + JoinFirstFew(hosts[name])
		if !slices.Contains(conditions[name], "") {
			text += ", only if " + conditions[name][0]
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, "; ")
}

// whatRootAdds says what a dry run with root would show besides; "" if nothing.
func whatRootAdds(steps []markedStep, checks []failedCheck) string {
	var parts []string
	if slices.ContainsFunc(steps, func(s markedStep) bool { return s.mark == markUnknown }) {
		parts = append(parts, "which of the possible changes are needed, with their diffs")
	}
	if names := safeguardsWith(checkNeedsRoot, checks); len(names) > 0 {
		parts = append(parts, "the result of "+strings.Join(names, ", "))
	}
	if slices.ContainsFunc(steps, func(s markedStep) bool { return needsRootForDigest(s.Step) }) {
		parts = append(parts, "the value for -expect")
	}
	return strings.Join(parts, "; ")
}
