package scenario

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// Sentence describes a scenario in words.
func Sentence(s Scenario) string {
	words := append([]string{wording.FirstLine(s.Procedure)}, FaultDescriptions(s)...)
	if len(s.Swarm) > 0 {
		words = append(words, "random faults chosen by the seed")
	}
	if s.Mutant != "" {
		words = append(words, "with mutant "+s.Mutant)
	}
	switch ending := s.Ending.String(); {
	case s.Procedure == WorkloadVerb:
	case !RunsScript(s):
		words = append(words, ending)
	case ending != Ending{}.String(): // above a verdict, it must not read like what happened
		words = append(words, "expected: "+ending)
	}
	if len(s.Violations) > 0 {
		words = append(words, "expected to fail: "+strings.Join(s.Violations, ", "))
	}
	return strings.Join(words, "; ")
}

// Description describes a scenario in its report.
func Description(s Scenario) string {
	text := Sentence(s)
	if s.Start.Inventory != nil {
		text += ". Inventory: " + InventoryName(s)
	}
	if s.Description != "" {
		text = strings.TrimSuffix(s.Description, ".") + ". Scenario: " + text
	}
	return text
}

// FaultDescriptions describes each fault of a scenario.
func FaultDescriptions(s Scenario) (words []string) {
	for _, k := range s.Strikes {
		w := fmt.Sprintf("%s: %s", MomentInWords(s, k.At), k.Fault)
		if k.For > 0 {
			w += fmt.Sprintf(" (for %v)", k.For)
		}
		if k.Stays {
			w += " (permanently)"
		}
		words = append(words, w)
	}
	return words
}

// MomentInWords describes a moment of a scenario's command.
func MomentInWords(s Scenario, at moment.At) string {
	switch {
	case s.Procedure == WorkloadVerb && at.Step == "":
		return "once it is ready"
	case !RunsScript(s):
	case at == moment.Afterwards():
		return "after the script"
	case at.Step == "":
		return "before the script"
	}
	return at.String()
}

// ListText is scenario:list: one line for each scenario, with its name, tier, suites and
// a description. A single scenario is described in full.
func ListText(all []Scenario) string {
	var b strings.Builder
	for _, s := range all {
		what := Sentence(s)
		if len(all) > 1 {
			what = s.brief()
		}
		if s.SkipReason != "" {
			what = "SKIPPED: " + s.SkipReason
		}
		fmt.Fprintf(&b, "%s\t%s\t%s\t%s\n", s.Name, cmp.Or(s.Tier, "-"), strings.Join(s.Suites, ","), what)
	}
	return b.String()
}

// Overview is scenario:list on a terminal: each scenario with its description, or else its Sentence. A
// single scenario has both.
func Overview(all []Scenario) string {
	var entries []string
	for _, s := range all {
		entry := fmt.Sprintf("%s (%s)\n", s.Name, strings.Join(s.Suites, ", "))
		if s.Tier != "" {
			entry = fmt.Sprintf("%s (%s; %s)\n", s.Name, s.Tier, strings.Join(s.Suites, ", "))
		}
		if s.Description != "" {
			entry += wording.Fold("  ", s.Description)
		}
		if s.Description == "" || len(all) == 1 {
			entry += wording.Fold("  Scenario: ", Sentence(s))
		}
		if s.SkipReason != "" {
			entry += wording.Fold("  SKIPPED: ", s.SkipReason)
		}
		entries = append(entries, entry)
	}
	return strings.Join(entries, "\n")
}

// brief is a scenario's procedure and first fault.
func (s Scenario) brief() string {
	text, _, _ := strings.Cut(s.Procedure, " ")
	if len(s.Strikes) > 0 {
		text += ": " + s.Strikes[0].Fault.String()
	}
	if len(s.Strikes) > 1 {
		text += ", ..."
	}
	return wording.Clip(text, 48)
}

// BuiltInName is the InventoryName of the built-in inventory.
const BuiltInName = "built-in"

// InventoryName describes the inventory that a scenario runs on.
func InventoryName(s Scenario) string {
	if s.Start.Capture != nil {
		return "twin of the capture " + s.Start.Capture.Path
	}
	if s.Start.Layout != "" {
		return "layout " + s.Start.Layout
	}
	if s.Start.Inventory == nil {
		return BuiltInName
	}
	return fmt.Sprintf("twin of %s, group %s (%s)", cmp.Or(s.InventoryPath, s.Start.Inventory.Path), GroupOf(s.Start), strings.Join(s.Start.listedHosts(), ", "))
}
