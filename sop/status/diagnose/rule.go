package diagnose

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Rule describes one known failure. It has either detect or member. Both read nothing but
// the View, and report nothing if they cannot tell.
type Rule struct {
	ID       string // stable: users match it
	Severity advice.Severity
	Cause    advice.Cause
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
	evidence func(v view.View, f advice.Finding) []advice.Note
	// quotesOneHost is set if the clients that have one cause also log the same.
	quotesOneHost bool
	// isUnfinishedChange is set if somebody has begun a change, and a later command completes it.
	isUnfinishedChange bool
}

// Description explains a rule to a reader who has only its ID.
func (r Rule) Description() string { return cmp.Or(r.meaning, r.Cause.Text) }

// Rules is the table of known failures, in the order in which they have to be repaired.
func Rules() []Rule {
	return slices.Concat(
		inventoryRules(),
		[]Rule{unlistedPostgresRule()},
		accessRules(),
		[]Rule{oldClusterRule()},
		SettingsRules(),
		withEvidence(memberEvidence, quorumRules()),
		copyRules(),
		withEvidence(memberEvidence, memberRules()),
		withEvidence(memberEvidence, membershipRules()),
		[]Rule{memberRowRule(), killedRule()},
		healthRules(),
		storageRules(),
		silentPatroniRules(),
		activityRules(),
		withEvidence(clientEvidence, append([]Rule{scopeRule()}, clientProbeRules()...)),
		dependentUnitRules(),
		patroniRESTRules(),
		[]Rule{instanceRowRule()},
		clientRules(),
		[]Rule{keptSlotRule(), invalidKeyRule()},
		authRules(),
		maintenanceRules(),
		trendRules(),
		[]Rule{failingClientRule(), postgresRule(), blockedRule(), runbookRule(), runRule()},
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

// IsUnfinishedChange reports whether a diagnosis is about a change that a later command completes.
func IsUnfinishedChange(id string) bool {
	r, _ := ruleWithID(id)
	return r.isUnfinishedChange
}
