package report

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Diagnosis is one known failure that was found in a cluster, with its remedy.
type Diagnosis struct {
	// ID names the rule that found it. docs/reference/diagnoses.md lists them.
	ID       string          `json:"id"`
	Severity advice.Severity `json:"severity"`
	// Host is empty if the failure is not about one host.
	Host string `json:"host"`
	// Message says what was found in this cluster.
	Message string `json:"message"`
	// Cause explains the kind of failure in one sentence, or says that the cause is not known.
	Cause string `json:"cause"`
	// CauseUnknown is set if the Cause only says that it is not known, and perhaps what it may be.
	CauseUnknown bool `json:"cause_unknown,omitempty"`
	// Evidence is what else was seen: failed connections, errors in etcd's log, and differences
	// between a member's data, its configuration, the member list and the inventory.
	Evidence []advice.Note `json:"evidence,omitempty"`
	// Manual is what a person has to do or decide, if anything. The Remedy goes on from there.
	// Commands that do something else are among the Choices. A command in it is on an indented line of its own.
	Manual string `json:"manual,omitempty"`
	// Loses says which data the remedy discards. It is empty if nothing is lost.
	Loses string `json:"loses,omitempty"`
	// Remedy is a list of shell commands for the admin host, to be run in order. It is
	// just "status" if only a person can act, or if an earlier Diagnosis comes first.
	Remedy []string `json:"remedy"`
	// Choices are set if the administrator has to decide which data to keep, or to check a
	// condition first. Run the commands of at most one of them.
	Choices []Choice `json:"choices,omitempty"`
}

// A Choice is one of the ways to resolve a Diagnosis.
type Choice struct {
	Keeps    string   `json:"keeps"`
	Loses    string   `json:"loses"`
	Commands []string `json:"commands"`
	// OnlyIf is a condition that a person has to check before running the commands, if any.
	OnlyIf string `json:"only_if,omitempty"`
}

// NeedsAction reports whether somebody has to do something about it.
func (d Diagnosis) NeedsAction() bool { return d.Severity != advice.SeverityInfo }

// Text formats a Diagnosis in 80 columns. The commands can be pasted as they are.
func (d Diagnosis) Text() string {
	var w findingWriter
	return w.format(group([]entry{{Diagnosis: d}}))
}

// Diagnose returns the known failures that a View shows, in the order in which to repair
// them. The commands of their remedies are written for the caller's shell.
func Diagnose(v view.View, caller advice.Caller) []Diagnosis {
	v.Caller = caller
	return diagnosesOf(entriesOf(diagnose.ApplyRules(v), v, caller))
}

// DiagnosisOf formats the commands of a diagnosis for the caller's shell.
func DiagnosisOf(d diagnose.Diagnosed, v view.View, caller advice.Caller) Diagnosis {
	f := d.Offer()
	var choices []Choice
	for _, c := range f.Choices() {
		commands := plan.FormatCommands(caller, v, c.Commands)
		choices = append(choices, Choice{Keeps: c.Keeps, Loses: c.Loses, Commands: commands, OnlyIf: c.OnlyIf})
	}
	return Diagnosis{
		ID:           d.Rule.ID,
		Severity:     f.Severity,
		Host:         f.Host,
		Message:      f.Message,
		Cause:        f.Cause.Text,
		CauseUnknown: f.Cause.IsUnknown,
		Evidence:     f.Evidence,
		Manual:       f.Instructions().Lines(func(c advice.Command) string { return plan.FormatCommand(caller, v, c) }),
		Loses:        f.Remedy().Loses,
		Remedy:       plan.FormatCommands(caller, v, f.Commands()),
		Choices:      choices,
	}
}

// Explain formats diagnoses as status does. Commands are left to the caller, unless they have a
// condition and fetch files to the admin host: the description refers to those, and they change no member.
func Explain(found []diagnose.Diagnosed, v view.View, caller advice.Caller) string {
	fetchesFiles := map[string]bool{}
	for _, d := range found {
		hasCopy := slices.ContainsFunc(d.Commands(), func(c advice.Command) bool { return c.Copy != nil })
		if hasCopy && d.Condition() != "" {
			fetchesFiles[d.Rule.ID] = true
		}
	}
	findings := group(entriesOf(found, v, caller))
	for _, f := range findings {
		f.omitsCommands = !fetchesFiles[f.id()]
	}
	var w findingWriter
	return w.format(findings)
}

// ChoicesText formats choices as status does.
func ChoicesText(all []Choice) string {
	var w findingWriter
	w.choices("", all)
	return w.out.String()
}
