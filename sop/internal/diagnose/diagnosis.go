package diagnose

import (
	"cmp"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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
	// Evidence is what else was seen: failed connections, errors in etcd's log, and differences
	// between a member's data, its configuration, the member list and the inventory.
	Evidence []string `json:"evidence,omitempty"`
	// Manual is what a person has to do or decide, if anything. The Remedy goes on from there.
	// Commands that do something else are among the Choices.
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

// A Rule describes one known failure. It has either detect or member. Both read nothing but
// the View, and report nothing if they cannot tell.
type Rule struct {
	ID       string // stable: users match it
	Severity advice.Severity
	Cause    string // one sentence
	// explains names the safeguards that refuse because of this failure. Their refusals show
	// its remedy.
	explains []string
	detect   func(v view.View) []advice.Finding
	// member checks one host of the inventory. A host gets only the first finding of such
	// rules, which is the root cause.
	member func(v view.View, s view.MemberState) *advice.Finding
	// meaning says what status has seen. Only a rule whose cause is not known in advance has one.
	meaning string
	// evidence returns what was seen of the services that a finding is about. It may be nil.
	evidence func(v view.View, f advice.Finding) []string
	// isUnfinishedChange is set if somebody has begun a change, and a later command completes it.
	isUnfinishedChange bool
}

// Description explains a rule to a reader who has only its ID.
func (r Rule) Description() string { return cmp.Or(r.meaning, r.Cause) }

// Rules is the table of known failures, in the order in which they have to be repaired.
func Rules() []Rule {
	return slices.Concat(
		inventoryRules(),
		accessRules(),
		SettingsRules(),
		withEvidence(memberEvidence, quorumRules()),
		copyRules(),
		withEvidence(memberEvidence, memberRules()),
		withEvidence(memberEvidence, membershipRules()),
		healthRules(),
		storageRules(),
		withEvidence(clientEvidence, append([]Rule{scopeRule()}, clientProbeRules()...)),
		clientRules(),
		authRules(),
		maintenanceRules(),
		trendRules(),
		[]Rule{failingClientRule(), postgresRule(), blockedRule(), runRule()},
	)
}

// DiagnosisIDs returns the IDs that a Diagnosis can have.
func DiagnosisIDs() []string {
	var ids []string
	for _, r := range Rules() {
		ids = append(ids, r.ID)
	}
	return ids
}

// DescribeDiagnosis returns the usual severity and the meaning of the diagnosis with an ID.
func DescribeDiagnosis(id string) (severity advice.Severity, meaning string, found bool) {
	r, found := ruleWithID(id)
	return r.Severity, r.Description(), found
}

func ruleWithID(id string) (Rule, bool) {
	for _, r := range Rules() {
		if r.ID == id {
			return r, true
		}
	}
	return Rule{}, false
}

// A Diagnosed is a finding with the rule that found it.
type Diagnosed struct {
	Rule Rule
	advice.Finding

	sharesRemedy bool // the diagnosis that it depends on has the same commands
}

// ApplyRules applies every rule. Warnings come after failures, and notes come last.
func ApplyRules(v view.View) []Diagnosed {
	var all []Diagnosed
	add := func(r Rule, found ...advice.Finding) {
		for _, f := range found {
			f.Severity, f.Loses = cmp.Or(f.Severity, r.Severity), lossesWithMissingWrites(f, v)
			if r.evidence != nil {
				f.Evidence = slices.Concat(f.Evidence, r.evidence(v, f))
			}
			all = append(all, Diagnosed{Rule: r, Finding: f})
		}
	}
	undiagnosed := view.MemberStates(v)
	for _, r := range Rules() {
		if r.detect != nil {
			add(r, r.detect(v)...)
		}
		if r.member == nil {
			continue
		}
		undiagnosed = slices.DeleteFunc(undiagnosed, func(s view.MemberState) bool {
			f := r.member(v, s)
			if f != nil {
				f.Host = s.Host
				add(r, *f)
			}
			return f != nil
		})
	}
	add(blockedRule(), unexplainedFailures(v, all)...)
	add(failingClientRule(), unexplainedClientFailures(v, all)...)
	add(postgresRule(), unexplainedPostgresProblems(v, all)...)
	late := func(d Diagnosed) int {
		return slices.Index([]advice.Severity{advice.SeverityWarning, advice.SeverityInfo}, d.Severity)
	}
	slices.SortStableFunc(all, func(a, b Diagnosed) int { return late(a) - late(b) })
	return accountForRun(v, withholdRefused(v, continueRollout(v, all)))
}

// isExplained reports whether one of the diagnoses accounts for a safeguard's refusal.
func isExplained(all []Diagnosed, s plan.Safeguard) bool {
	return slices.ContainsFunc(all, func(d Diagnosed) bool {
		if s.Name == safeguard.PostgresSound && (d.Severity == advice.SeverityInfo || !slices.Contains(s.Also, d.Host)) {
			return false // that client works, or belongs to another PostgreSQL cluster
		}
		return d.Explains(s.Name)
	})
}

// Explains reports whether the diagnosis is a reason for a safeguard to refuse.
func (d Diagnosed) Explains(name string) bool {
	return slices.Contains(d.Rule.explains, name)
}

// blockedRule covers the failures that have no rule of their own.
func blockedRule() Rule {
	return Rule{ID: "procedures-blocked", Severity: advice.SeverityWarning, Cause: "A safeguard fails, so procedures refuse to run."}
}

// unexplainedFailures reports the safeguards of a running cluster that do not hold, unless a
// diagnosis already says why.
func unexplainedFailures(v view.View, known []Diagnosed) (all []advice.Finding) {
	if !v.Linear {
		return nil
	}
	for _, s := range statusSafeguards(v) {
		if err := s.Holds(v); err != nil && !plan.IsHiddenError(err) && !isExplained(known, s) {
			r, _ := errors.AsType[*plan.Refusal](plan.AsRefusal(s, err))
			f := advice.Finding{Host: r.Host, Message: s.Name + ": " + plan.DescribeFound(err), Manual: advice.PlainHint(r.Hint)}
			if concernsOnlyProcedures(s.Name) {
				f.Severity = advice.SeverityInfo
			}
			all = append(all, f)
		}
	}
	return all
}

// concernsOnlyProcedures reports whether the cluster and its clients are safe although a safeguard fails.
func concernsOnlyProcedures(name string) bool {
	return slices.Contains([]string{safeguard.NoKubeadm, safeguard.CA, safeguard.OwnReferences, safeguard.ReferencesEditable}, name)
}

// ToDiagnosis returns the form that reports use, with the commands formatted for the caller. A problem
// without a remedy gets the advice to check again.
func (d Diagnosed) ToDiagnosis(v view.View, caller advice.Caller) Diagnosis {
	var choices []Choice
	remedy, loses := d.Remedy, d.Loses
	if condition := d.Condition(); condition != "" {
		choices = []Choice{{Keeps: "the data that is left", Loses: loses, Commands: plan.FormatCommands(caller, v, remedy), OnlyIf: condition}}
		remedy, loses = nil, ""
	}
	if len(remedy) == 0 && d.Severity != advice.SeverityInfo {
		remedy = []advice.Command{advice.Status()}
	}
	for _, c := range d.Choices {
		choices = append(choices, Choice{Keeps: c.Keeps, Loses: c.Loses, Commands: plan.FormatCommands(caller, v, c.Commands), OnlyIf: c.OnlyIf})
	}
	return Diagnosis{ID: d.Rule.ID, Severity: d.Severity, Host: d.Host, Message: d.Message, Cause: cmp.Or(d.Cause, d.Rule.Cause),
		Evidence: d.Evidence, Manual: d.Manual, Loses: loses, Remedy: plan.FormatCommands(caller, v, remedy), Choices: choices}
}

// Diagnose returns the known failures that a View shows, in the order in which to repair
// them. The commands of their remedies are written for the caller's shell.
func Diagnose(v view.View, caller advice.Caller) []Diagnosis {
	return toDiagnoses(ApplyRules(v), v, caller)
}

func toDiagnoses(found []Diagnosed, v view.View, caller advice.Caller) []Diagnosis {
	all := []Diagnosis{}
	for _, d := range found {
		all = append(all, d.ToDiagnosis(v, caller))
	}
	return all
}

// NeedsAction reports whether somebody has to do something about it.
func (d Diagnosis) NeedsAction() bool { return d.Severity != advice.SeverityInfo }
