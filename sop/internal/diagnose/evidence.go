package diagnose

import (
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// unknownCause is the cause of a finding that has no evidence for one.
const unknownCause = "The cause is not known."

// evidenceOn returns the evidence about the member on a host, or about all if the name is empty.
func evidenceOn(v view.View, name string) (lines []string) {
	for _, s := range view.MemberStates(v) {
		if name == "" || s.Host == name {
			lines = append(lines, health.Evidence(v, s)...)
		}
	}
	return lines
}

// withEvidence makes rules show the evidence about the members that their findings concern.
func withEvidence(rules []Rule) []Rule {
	for i := range rules {
		rules[i].showsEvidence = true
	}
	return rules
}
