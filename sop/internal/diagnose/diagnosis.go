package diagnose

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A Diagnosed is a finding with the rule that found it.
type Diagnosed struct {
	Rule Rule
	advice.Finding

	Depends Dependence
}

// A Dependence names the diagnosis that has to be repaired before another gets a remedy of its own.
type Dependence struct {
	On           string // the ID of that diagnosis; empty if there is none
	OwnManual    string // the finding's Manual, without the advice to wait
	SharesRemedy bool   // the commands of that diagnosis repair both
}

// ApplyRules applies every rule. Warnings come after failures, and notes come last.
func ApplyRules(v view.View) []Diagnosed {
	var all []Diagnosed
	add := func(r Rule, found ...advice.Finding) {
		for _, f := range found {
			f.Severity, f.Loses = cmp.Or(f.Severity, r.Severity), lossesWithMissingWrites(f, v)
			if f.Client.File != "" && advice.IsUnknownCause(cmp.Or(f.Cause, r.Cause)) {
				f.Cause = cmp.Or(causeOnClientsHost(v, f), f.Cause)
			}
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
	add(memberRowRule(), unexplainedMembers(v, all)...)
	add(instanceRowRule(), unexplainedInstances(v, all)...)
	add(blockedRule(), unexplainedFailures(v, all)...)
	add(failingClientRule(), unexplainedClientFailures(v, all)...)
	add(postgresRule(), unexplainedPostgresProblems(v, all)...)
	late := func(d Diagnosed) int {
		return slices.Index([]advice.Severity{advice.SeverityWarning, advice.SeverityInfo}, d.Severity)
	}
	slices.SortStableFunc(all, func(a, b Diagnosed) int { return late(a) - late(b) })
	all = joinRemedies(v, continueRollout(v, attachConsequences(v, all)))
	all = withholdRefused(v, postponeFailed(v, all))
	return accountForRun(v, all)
}

// Explains reports whether the diagnosis is a reason for a safeguard to refuse.
func (d Diagnosed) Explains(name string) bool {
	return slices.Contains(d.Rule.explains, name)
}

// Offer returns the finding as the user gets it. A remedy with a condition is a choice, and a problem
// without a remedy gets the advice to check again.
func (d Diagnosed) Offer() advice.Finding {
	f := d.Finding
	f.Cause = cmp.Or(f.Cause, d.Rule.Cause)
	if condition := f.Condition(); condition != "" {
		choice := advice.Choice{Keeps: "the data that is left", Loses: f.Loses, Commands: f.Remedy, OnlyIf: condition}
		f.Choices = append([]advice.Choice{choice}, f.Choices...)
		f.Remedy, f.Loses = nil, ""
	}
	if len(f.Remedy) == 0 && f.Severity != advice.SeverityInfo {
		f.Remedy = []advice.Command{advice.Status()}
	}
	return f
}
