package rules

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// Margins are the diagnoses of status that need action, before and after a script. They include those about
// certificates that it would make within MarginDays.
type Margins struct {
	Before, After []report.Diagnosis
	LostHosts     []string
	// Covered are the kinds of changes that the scenario has declared, or that another warning has named.
	Covered []changes.Kind
	// StatesMembers is set if the scenario says which members it expects.
	StatesMembers bool
}

// MarginDays is how far ahead a script answers for what it leaves.
const MarginDays = 60

// MarginsKept warns of each new diagnosis. The warning has the diagnosis's ID as its name.
func MarginsKept(m Margins) (o Outcome) {
	found := map[string][]wording.HostText{}
	for i, d := range m.After {
		isSame := func(other report.Diagnosis) bool { return IsSame(other, d) }
		isNew := !slices.ContainsFunc(m.Before, isSame) && !slices.ContainsFunc(m.After[:i], isSame)
		if isNew && m.isScriptsDoing(d) {
			found[d.ID] = append(found[d.ID], wording.HostText{Host: d.Host, Text: textfmt.Plain(d.Message, true)})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(found)) {
		o.warn(id, strings.Join(wording.FoldHosts(found[id]), "; "))
	}
	return o
}

func (m Margins) isScriptsDoing(d report.Diagnosis) bool {
	switch d.ID {
	case "disk-nearly-full", "member-slow", "member-killed-repeatedly": // the lab's machine and its faults
		return false
	case "inventory-urls-wrong", "member-not-in-inventory", "host-not-member", "cluster-changed", "cluster-moved", "procedures-blocked":
		return false // a script need not keep etcdrill's inventory and records
	case "learner-left", "member-unstarted":
		return !m.StatesMembers
	case "endpoints-outdated", "endpoints-without-member", "addresses-outdated":
		return !slices.Contains(m.Covered, changes.Endpoints)
	case "auth-disabled", "password-file-outdated", "credentials-missing", "credentials-rejected":
		return !slices.Contains(m.Covered, changes.Authentication)
	case "alarm-nospace":
		return !slices.Contains(m.Covered, changes.Alarms)
	}
	return !slices.Contains(m.LostHosts, d.Host)
}
