package sop

import (
	"cmp"
	"errors"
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
	// Remedy is a list of shell commands for the admin host, to be run in order. It is
	// just "status" if only a person can act, or if an earlier Diagnosis comes first.
	Remedy []string `json:"remedy"`
	// Choices are set if the administrator has to decide which data to keep. Run the
	// commands of only one of them.
	Choices []Choice `json:"choices,omitempty"`
}

// A Choice is one of the ways to resolve a Diagnosis.
type Choice struct {
	Keeps    string   `json:"keeps"`
	Loses    string   `json:"loses"`
	Commands []string `json:"commands"`
}

// A rule describes one known failure. It has either detect or member. Both read nothing but
// the View, and report nothing if they cannot tell.
type rule struct {
	id       string // stable: users match it
	severity Severity
	cause    string // one sentence
	// explains names the safeguards that refuse because of this failure. Their refusals show
	// its remedy.
	explains []string
	detect   func(v View) []finding
	// member checks one host of the inventory. A host gets only the first finding of such
	// rules, which is the root cause.
	member func(v View, s memberState) *finding
}

// A finding is one occurrence of a rule's failure. See Diagnosis for the fields.
type finding struct {
	host, message string
	manual, loses string
	remedy        []advice
	choices       []choice
	severity      Severity // overrides the rule's, if set
}

// rules is the table of known failures, in the order in which they have to be repaired.
func rules() []rule {
	return slices.Concat(inventoryRules(), accessRules(), settingsRules(), quorumRules(), copyRules(), memberRules(), membershipRules(),
		healthRules(), storageRules(), clientRules(), authRules(), upkeepRules(), []rule{blockedRule()})
}

// DiagnosisIDs returns the IDs that a Diagnosis can have.
func DiagnosisIDs() []string {
	var ids []string
	for _, r := range rules() {
		ids = append(ids, r.id)
	}
	return ids
}

// A diagnosed is a finding with the rule that found it.
type diagnosed struct {
	rule rule
	finding
}

// diagnose applies every rule. Warnings come after failures, and notes come last.
func (v View) diagnose() []diagnosed {
	var all []diagnosed
	add := func(r rule, found ...finding) {
		for _, f := range found {
			f.severity, f.loses = cmp.Or(f.severity, r.severity), f.lossesWithMissingWrites(v)
			all = append(all, diagnosed{r, f})
		}
	}
	undiagnosed := v.memberStates()
	for _, r := range rules() {
		if r.detect != nil {
			add(r, r.detect(v)...)
		}
		if r.member == nil {
			continue
		}
		undiagnosed = slices.DeleteFunc(undiagnosed, func(s memberState) bool {
			f := r.member(v, s)
			if f != nil {
				f.host = s.host
				add(r, *f)
			}
			return f != nil
		})
	}
	add(blockedRule(), v.unexplained(all)...)
	late := func(d diagnosed) int { return slices.Index([]Severity{SeverityWarning, SeverityInfo}, d.severity) }
	slices.SortStableFunc(all, func(a, b diagnosed) int { return late(a) - late(b) })
	return v.withholdRefused(all)
}

// accountedFor reports whether one of the diagnoses accounts for a safeguard's refusal.
func accountedFor(all []diagnosed, safeguard string) bool {
	return slices.ContainsFunc(all, func(d diagnosed) bool { return d.explains(safeguard) })
}

func (d diagnosed) explains(safeguard string) bool {
	return d.severity != SeverityInfo && slices.Contains(d.rule.explains, safeguard)
}

// blockedRule covers the failures that have no rule of their own.
func blockedRule() rule {
	return rule{id: "procedures-blocked", severity: SeverityWarning, cause: "A safeguard fails, so procedures refuse to run."}
}

// unexplained reports the safeguards of a running cluster that do not hold, unless a
// diagnosis already says why.
func (v View) unexplained(known []diagnosed) (all []finding) {
	if !v.Linear {
		return nil
	}
	for _, s := range v.statusSafeguards() {
		if err := s.Holds(v); err != nil && !isHidden(err) && !accountedFor(known, s.Name) {
			r, _ := errors.AsType[*Refusal](refusalOf(s, err))
			all = append(all, finding{host: r.Host, message: s.Name + ": " + found(err), manual: r.Hint})
		}
	}
	return all
}

func (d diagnosed) export(v View, caller Caller) Diagnosis {
	remedy := d.remedy
	if len(remedy) == 0 && d.severity != SeverityInfo {
		remedy = []advice{checkAgain()}
	}
	var choices []Choice
	for _, c := range d.choices {
		choices = append(choices, Choice{c.keeps, c.loses, caller.commands(v, c.commands)})
	}
	return Diagnosis{ID: d.rule.id, Severity: d.severity, Host: d.host, Message: d.message, Cause: d.rule.cause,
		Manual: d.manual, Loses: d.loses, Remedy: caller.commands(v, remedy), Choices: choices}
}

// Diagnose returns the known failures that a View shows, in the order in which to repair
// them. The commands of their remedies are written for the caller's shell.
func Diagnose(v View, caller Caller) []Diagnosis {
	all := []Diagnosis{}
	for _, d := range v.diagnose() {
		all = append(all, d.export(v, caller))
	}
	return all
}

// NeedsAction reports whether somebody has to do something about it.
func (d Diagnosis) NeedsAction() bool { return d.Severity != SeverityInfo }

// Text formats a Diagnosis in 80 columns. The commands can be pasted as they are.
func (d Diagnosis) Text() string {
	var b strings.Builder
	b.WriteString(d.explanation())
	for i, c := range d.Choices {
		b.WriteString(wrap(fmt.Sprintf("  choice %d: ", i+1), "    ", Plain("keep "+c.Keeps, false)))
		b.WriteString(wrap("    loses  ", strings.Repeat(" ", 11), Plain(c.Loses, false)))
		for _, line := range c.Commands {
			b.WriteString(wrapCommand("    run    ", Plain(line, false)))
		}
	}
	if len(d.Choices) > 0 {
		return b.String()
	}
	for _, c := range d.Remedy {
		b.WriteString(wrapCommand("  run    ", Plain(c, false)))
	}
	return b.String()
}

// explanation is Text without the commands.
func (d Diagnosis) explanation() string {
	var b strings.Builder
	mark := "! "
	if !d.NeedsAction() {
		mark = "- "
	}
	b.WriteString(wrap(mark, "  ", Plain(brief(d.Message), false)+" ["+d.ID+"]"))
	if !d.NeedsAction() && len(d.Remedy) == 0 {
		return b.String()
	}
	for _, row := range [][2]string{{"cause", d.Cause}, {"first", d.Manual}, {"loses", d.Loses}} {
		if row[1] != "" {
			b.WriteString(wrap(fmt.Sprintf("  %-7s", row[0]), strings.Repeat(" ", 9), Plain(row[1], false)))
		}
	}
	return b.String()
}
