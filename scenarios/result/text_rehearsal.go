package result

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// Conclusion formats the verdict of a rehearsal, its cause, and the next steps.
func Conclusion(s *Summary) string {
	text := s.verdictText() + "\n"
	if len(s.Reasons) > 0 {
		text = wording.Fold(s.verdictText()+": ", s.Reasons[0])
	}
	if len(s.Reasons) > 1 {
		text += fmt.Sprintf("  (and %s in the report)\n", textfmt.Pluralize(len(s.Reasons)-1, "more reason"))
	}
	return text + NextStepsText(s)
}

// NextStepsText does not fold its lines, so that their commands can be copied.
func NextStepsText(s *Summary) (text string) {
	for _, n := range s.Next {
		text += textfmt.Plain(fmt.Sprintf("next, %s: %s", n.Purpose, n.Command), true) + "\n"
	}
	return text
}

// SettingNotRehearsed begins an entry of Summary.NotRehearsed that names a setting, and not a step.
const SettingNotRehearsed = "setting "

// BacksUpFile reports whether a step keeps a copy of a file that its plan replaces. A twin may not
// need that step, because a capture does not have the file's text.
func BacksUpFile(id plan.StepID) bool {
	return id == plan.StepBackUpConfig || id == plan.StepBackUpUnit
}

// notRehearsedText names the work that Summary.NotRehearsed is part of, or returns "".
func (s *Summary) notRehearsedText() string {
	var names []string
	for _, entry := range s.NotRehearsed {
		if name := workOf(entry); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

func workOf(entry string) string {
	id, _, _ := strings.Cut(entry, " ")
	step, isOnClient := ClientStepOf(plan.StepID(id))
	switch {
	case isOnClient:
		return step.name
	case strings.HasPrefix(entry, SettingNotRehearsed):
		return "the " + entry
	case plan.StepID(id) == plan.StepRestart:
		return "a member's restart for the clients"
	case plan.StepID(id) == plan.StepChangePassword:
		return "the change of passwords"
	case BacksUpFile(plan.StepID(id)):
		return "the backup of a replaced file"
	}
	return "other steps for PostgreSQL"
}

// verdictText is the verdict, with a note on what it does not cover.
func (s *Summary) verdictText() string {
	if s.Twin == FromInventory {
		return string(s.Verdict) + " (from the inventory only; not a test of production)"
	}
	if left := s.notRehearsedText(); left != "" && s.Verdict == Pass {
		return string(s.Verdict) + " (not rehearsed: " + left + ")"
	}
	return string(s.Verdict)
}
