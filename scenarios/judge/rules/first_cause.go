package rules

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/status/report"
)

// status lists its findings in the order in which to repair them. This file decides which of them explain a
// violation, and which comes first.

// RunFacts are what the lab knows about a run that has failed.
type RunFacts struct {
	Before           []report.Diagnosis // what status reported before the script
	EditedHosts      []string           // on which a configuration file has changed
	FaultedHosts     []string
	LostUnsyncedData bool
	MembersMoved     bool // to another client port or scheme

	// What other checks have found.
	FailedToRecover  bool
	SplitIsReported  bool
	ClientsFailed    bool
	ClientURLsFailed bool
}

// WithoutIdleRisks drops the diagnoses of a risk that no fault has made come true.
func WithoutIdleRisks(found []report.Diagnosis, f RunFacts) []report.Diagnosis {
	return slices.DeleteFunc(found, func(d report.Diagnosis) bool { return isRisk(d) && !f.LostUnsyncedData })
}

// Causes returns the diagnoses that explain a violation, the most likely one first.
func Causes(found []report.Diagnosis, f RunFacts) []report.Diagnosis {
	causes := slices.DeleteFunc(slices.Clone(found), func(d report.Diagnosis) bool { return !f.isExplainedBy(d) })
	slices.SortStableFunc(causes, func(a, b report.Diagnosis) int { return cmp.Compare(f.rankOf(a), f.rankOf(b)) })
	return causes
}

func (f RunFacts) isExplainedBy(d report.Diagnosis) bool {
	switch {
	case d.ID == "split-cluster":
		return !f.SplitIsReported
	case d.ID == "inventory-urls-wrong": // a script may move the members, and need not edit the inventory
		return f.ClientURLsFailed && !f.MembersMoved
	case isOfClient(d) && f.ClientsFailed: // that check names the setting
		return false
	case IsCause(d):
		return true
	case !isClue(d), f.SplitIsReported:
		return false
	}
	// A member may still be starting after a fault, unless the lab has waited for it in vain.
	followsEdit := isOnAny(d, f.EditedHosts) && !isOnAny(d, f.FaultedHosts)
	return f.FailedToRecover || (followsEdit && !f.ClientsFailed)
}

// A rank orders the causes. Those of one rank keep the order of status.
type rank int

const (
	riskCameTrue rank = iota // the damage that status finds follows from it
	newOnEditedHost
	newElsewhere
	olderThanScript
	onlyClue
)

func (f RunFacts) rankOf(d report.Diagnosis) rank {
	switch {
	case isRisk(d):
		return riskCameTrue
	case isClue(d) && !IsCause(d):
		return onlyClue
	case slices.ContainsFunc(f.Before, func(earlier report.Diagnosis) bool { return IsSame(earlier, d) }):
		return olderThanScript
	case isOnAny(d, f.EditedHosts):
		return newOnEditedHost
	}
	return newElsewhere
}

// isOnAny reports whether a diagnosis concerns one of some hosts. One about the whole cluster concerns every host.
func isOnAny(d report.Diagnosis, hosts []string) bool {
	if d.Host == "" {
		return len(hosts) > 0
	}
	return slices.Contains(hosts, d.Host)
}
