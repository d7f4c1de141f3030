package result

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/check"
)

// DiagnosisCheck is the name under which a summary has what status found.
const DiagnosisCheck = "status"

// causeRank orders reasons from the most specific cause, 0, to those that may be consequences.
func causeRank(reason string) int {
	causes := []string{DiagnosisCheck, RestartCheck, QuorumCheck, LeaseCheck, GatewayCheck, check.NoAckedWriteLost().Name}
	if i := slices.IndexFunc(causes, func(name string) bool { return strings.HasPrefix(reason, name+": ") }); i >= 0 {
		return i
	}
	return len(causes)
}

// SortReasons sorts the reasons of a violation. Those of one rank stay in the order in which they
// were found.
func SortReasons(s *Summary) {
	if s.Verdict != Violation {
		return
	}
	inconclusive := func(reason string) bool {
		return slices.ContainsFunc(s.Blamed, func(f Finding) bool { return f.Verdict != Violation && strings.HasSuffix(reason, f.Reason) })
	}
	rank := func(reason string) int {
		if inconclusive(reason) {
			return causeRank("") + 1
		}
		return causeRank(reason)
	}
	slices.SortStableFunc(s.Reasons, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
}

// StartsWithCause reports whether the first reason is a cause, under which the others are folded.
func StartsWithCause(reasons []string) bool {
	return len(reasons) > 0 && causeRank(reasons[0]) <= causeRank(QuorumCheck+": ")
}

// FindingKind returns the part of a finding that is the same in every run: the checker, and the first
// line of the reason without the words that contain a digit.
func FindingKind(f Finding) string {
	line, _, _ := strings.Cut(f.Reason, "\n")
	words := slices.DeleteFunc(strings.Fields(line), func(w string) bool { return strings.ContainsAny(w, "0123456789") })
	return f.Checker + ": " + strings.Join(words, " ")
}

// QuorumCheck fails if the command cost the cluster its quorum.
const QuorumCheck = "quorum-kept"

// RestartCheck fails if a member does not start again with the files on its host.
const RestartCheck = "survives-restart"

// LeaseCheck fails if a client lost the key that it held with a long-lived lease.
const LeaseCheck = "lease-kept"

// GatewayCheck fails if etcd's HTTP gateway stopped serving clients.
const GatewayCheck = "gateway-works"
