package plan

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
)

// Reading declares the facts that the condition of a step reads. Its safeguards declare their own.
//
// The hosts, or the part of its host, are observed at each poll. Costly facts are observed once,
// before the step begins.
func (s Step) Reading(facts ...fact.Fact) Step {
	s.reads = slices.Concat(s.reads, facts)
	return s
}

// StepReads returns the facts that a step has declared with Reading.
func StepReads(s Step) fact.Fact { return fact.All(s.reads...) }

// OtherHosts returns the hosts that the condition of a step reads besides its own.
func (s Step) OtherHosts() []string { return fact.Scope(StepReads(s)).OtherHosts }

// SafeguardsRead returns the facts that some safeguards read: those in the declaration of each name,
// and those in its exported fields.
func SafeguardsRead(needs ...Safeguard) fact.Fact {
	var all []fact.Fact
	for _, s := range needs {
		all = append(all, fact.All(safeguard.Named(s.Name).Reads...), fact.OtherHosts(s.OtherHosts...))
	}
	return fact.All(all...)
}

// SafeguardsRecall returns the facts that some safeguards read only if an earlier observation has them.
func SafeguardsRecall(needs ...Safeguard) fact.Fact {
	var all []fact.Fact
	for _, s := range needs {
		all = append(all, fact.All(safeguard.Named(s.Name).Recalls...))
	}
	return fact.All(all...)
}
