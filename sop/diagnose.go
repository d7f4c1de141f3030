package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A Severity says how urgent a Diagnosis is.
type Severity string

// The severities. All but SeverityInfo need action, and make `status -check` fail.
const (
	SeverityCritical Severity = "critical" // the cluster does not serve, or data is at risk
	SeverityError    Severity = "error"    // a member or a client is broken, or procedures refuse to run
	SeverityWarning  Severity = "warning"  // everything serves, and something has to be updated
	SeverityInfo     Severity = "info"     // nothing has to be done
)

// A Diagnosis is one known failure that was found in a cluster, with its remedy.
type Diagnosis struct {
	// ID names the rule that found it. docs/troubleshooting.md has an entry for each.
	ID       string   `json:"id"`
	Severity Severity `json:"severity"`
	// Host is empty if the failure is not about one host.
	Host string `json:"host"`
	// Message says what was found in this cluster.
	Message string `json:"message"`
	// Cause explains the kind of failure in one sentence.
	Cause string `json:"cause"`
	// Manual is what a person has to do or decide before the remedy, if anything.
	Manual string `json:"manual,omitempty"`
	// Loses says which data the remedy discards. It is empty if nothing is lost.
	Loses string `json:"loses,omitempty"`
	// Remedy is a list of shell commands for the admin host, to be run in order.
	Remedy []string `json:"remedy"`
}

// A rule describes one known failure.
type rule struct {
	id       string // stable: users match it
	severity Severity
	cause    string // one sentence
	// detect reads nothing but the View. It returns nothing if it cannot tell.
	detect func(v View) []finding
}

// A finding is one occurrence of a rule's failure. See Diagnosis for the fields.
type finding struct {
	host, message string
	manual, loses string
	remedy        []advice
	severity      Severity // overrides the rule's, if set
}

// rules is the table of known failures, in the order in which they have to be repaired.
func rules() []rule {
	return slices.Concat(inventoryRules(), settingsRules(), authRules())
}

// A diagnosed is a finding with the rule that found it.
type diagnosed struct {
	rule rule
	finding
}

// diagnose applies every rule. Findings that need no action come last.
func (v View) diagnose() []diagnosed {
	var urgent, info []diagnosed
	for _, r := range rules() {
		for _, f := range r.detect(v) {
			if f.severity = cmp.Or(f.severity, r.severity); f.severity == SeverityInfo {
				info = append(info, diagnosed{r, f})
			} else {
				urgent = append(urgent, diagnosed{r, f})
			}
		}
	}
	return append(urgent, info...)
}

// Diagnose returns the known failures that a View shows, in the order in which to repair
// them. The commands of their remedies are written for the caller's shell.
func Diagnose(v View, caller Caller) []Diagnosis {
	all := []Diagnosis{}
	for _, d := range v.diagnose() {
		all = append(all, Diagnosis{ID: d.rule.id, Severity: d.severity, Host: d.host, Message: d.message, Cause: d.rule.cause,
			Manual: d.manual, Loses: d.loses, Remedy: caller.commands(v, d.remedy)})
	}
	return all
}

// NeedsAction reports whether somebody has to do something about it.
func (d Diagnosis) NeedsAction() bool { return d.Severity != SeverityInfo }

// Text formats a Diagnosis for the terminal. Commands are not wrapped, so that they can
// be pasted.
func (d Diagnosis) Text() string {
	var b strings.Builder
	mark := "! "
	if !d.NeedsAction() {
		mark = "- "
	}
	b.WriteString(wrap(mark, "  ", fmt.Sprintf("%s [%s, %s]", Plain(d.Message, false), d.ID, d.Severity)))
	if !d.NeedsAction() && len(d.Remedy) == 0 {
		return b.String()
	}
	for _, row := range [][2]string{{"cause", d.Cause}, {"first", d.Manual}, {"loses", d.Loses}} {
		if row[1] != "" {
			b.WriteString(wrap(fmt.Sprintf("  %-7s", row[0]), strings.Repeat(" ", 9), Plain(row[1], false)))
		}
	}
	for _, c := range d.Remedy {
		fmt.Fprintf(&b, "  %-7s%s\n", "run", Plain(c, false))
	}
	return b.String()
}
