package plan

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/view"
)

// The rules against data loss, which package engine applies to every plan.
const (
	RuleKeepCopies   view.DataRuleSet = 1 << iota // no copy is discarded without evidence, a backup or consent
	RuleOneCluster                                // no cluster is started while another may be serving
	RuleAgreedSource                              // a copy that disagrees with the majority is not a source or a leader
)

// RuleApplies reports whether none of the data rules in r is disabled in the view.
func RuleApplies(r view.DataRuleSet, v view.View) bool { return v.DisabledRules&r == 0 }

// IsDistrusted reports whether the member on a host must not provide a snapshot or become the leader.
func IsDistrusted(v view.View, name string) bool {
	return RuleApplies(RuleAgreedSource, v) && view.DivergenceEvidence(v, name) != nil
}

// A Clearance lists the hosts on which a plan may stop etcd and discard its data. On any other host,
// the engine checks first whose etcd runs there.
type Clearance struct {
	Members   []string // they had a member when the plan was made
	Confirmed []string // the plan's Consent names the unknown etcd on them
}

// Covers reports whether a host is in either list.
func (c Clearance) Covers(name string) bool {
	return slices.Contains(c.Members, name) || slices.Contains(c.Confirmed, name)
}

// ClearanceOf returns the Clearance of p, to read or to change it.
func ClearanceOf(p *Plan) *Clearance { return &p.clearance }
