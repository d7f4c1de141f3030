package diagnose

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Diagnosed is a finding with the rule that found it.
type Diagnosed struct {
	Rule Rule
	advice.Finding

	Depends Dependence

	blocksLater bool // the repairs of later diagnoses have to wait
}

// A Dependence names the diagnosis that explains another, and is printed with it.
type Dependence struct {
	On           string // the ID of that diagnosis; empty if there is none
	OwnManual    string // the finding's instructions, without the advice to wait
	SharesRemedy bool   // the commands of that diagnosis repair both
	KeepsRemedy  bool   // its own commands follow those of that diagnosis
}

// ApplyRules applies every rule. Warnings come after failures, and notes come last. A diagnosis either
// refers to one that explains it, or offers its own advice.
func ApplyRules(v view.View) []Diagnosed {
	all := detectAll(v)
	waitForActivities(v, all)
	late := func(d Diagnosed) int {
		return slices.Index([]advice.Severity{advice.SeverityWarning, advice.SeverityInfo}, d.Severity)
	}
	slices.SortStableFunc(all, func(a, b Diagnosed) int { return late(a) - late(b) })
	all = withRunInProgress(v, all)
	for i := range all {
		if e, p, isExplained := explanationOf(v, all, i); isExplained {
			e.then(p)
		} else {
			all[i].offer(v)
		}
	}
	pauseDuringOutage(v, all)
	offerFailover(v, all)
	return all
}

// detectAll returns what the rules find, and then the failures that none of them accounts for.
func detectAll(v view.View) (all []Diagnosed) {
	if r := severalClustersRule(); len(r.detect(v)) > 0 {
		return r.complete(v, r.detect(v))
	}
	undiagnosed := v.MemberStates()
	for _, r := range Rules() {
		if r.detect != nil {
			all = append(all, r.complete(v, r.detect(v))...)
		}
		if r.member == nil {
			continue
		}
		var found []advice.Finding
		undiagnosed = slices.DeleteFunc(undiagnosed, func(s view.MemberState) bool {
			f := r.member(v, s)
			if f != nil {
				f.Host = s.Host
				found = append(found, *f)
			}
			return f != nil
		})
		all = append(all, r.complete(v, found)...)
	}
	all = append(all, memberRowRule().complete(v, unexplainedMembers(v, all))...)
	all = append(all, failedReadRule().complete(v, unexplainedReads(v, all))...)
	all = append(all, instanceRowRule().complete(v, unexplainedInstances(v, all))...)
	all = append(all, blockedRule().complete(v, unexplainedFailures(v, all))...)
	all = append(all, failingClientRule().complete(v, unexplainedClientFailures(v, all))...)
	dropRepeatedQuotes(all)
	all = append(all, postgresRule().complete(v, unexplainedPostgresProblems(v, all))...)
	return append(all, failedInstanceRule().complete(v, unexplainedFailedInstances(v, all))...)
}

// complete adds to the findings of a rule what is the same for all rules.
func (r Rule) complete(v view.View, found []advice.Finding) (all []Diagnosed) {
	joinCalls(v, found, advice.TargetRepairMember)
	joinCalls(v, found, advice.TargetStartMember)
	letsClientsIn := slices.Contains(lockouts, r.ID) || r.ID == "client-fails"
	if letsClientsIn && len(found) > 0 {
		clientadvice.ClientsOf(v).PauseDuringRepairs(found)
	}
	for _, f := range found {
		f.Severity = cmp.Or(f.Severity, r.Severity)
		f.Advise(f.Remedy().Losing(lossesWithMissingWrites(f, v)))
		warnOfRepeatedFailure(v, &f)
		if f.Client.File != "" && cmp.Or(f.Cause, r.Cause).IsUnknown {
			f.Cause = cmp.Or(advice.KnownCause(causeOnClientsHost(v, f)), f.Cause)
		}
		if r.evidence != nil {
			f.Evidence = slices.Concat(f.Evidence, r.evidence(v, f))
		}
		all = append(all, Diagnosed{Rule: r, Finding: f})
	}
	return all
}

func (d Diagnosed) needsAction() bool { return d.Severity != advice.SeverityInfo }

// Explains reports whether the diagnosis is a reason for a safeguard to refuse.
func (d Diagnosed) Explains(name string) bool {
	return slices.Contains(d.Rule.explains, name)
}

// Offer returns the finding as the user gets it. A remedy with a condition is a choice, and a problem
// without a remedy gets the advice to check again.
func (d Diagnosed) Offer() advice.Finding {
	f := d.Finding
	f.Cause = cmp.Or(f.Cause, d.Rule.Cause)
	f.Evidence = f.EvidenceBesideMessage()
	if condition := f.Condition(); condition != "" {
		choice := advice.Choice{Keeps: "the data that is left", Loses: f.Remedy().Loses, Commands: f.Commands(), OnlyIf: condition}
		f.Advise(append(advice.Choices{choice}, f.Choices()...), advice.Remedy{})
	}
	if len(f.Commands()) == 0 && f.Severity != advice.SeverityInfo {
		f.Recommend(advice.Status())
	}
	return f
}
