package remedy

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file keeps a remedy from ending in a refusal.

// FirstAccepted returns the first remedy whose first command would not be refused, or else
// the last one.
func FirstAccepted(v view.View, remedies ...[]advice.Command) []advice.Command {
	for _, r := range remedies[:len(remedies)-1] {
		if predict.Refusal(v, r[0]) == nil {
			return r
		}
	}
	return remedies[len(remedies)-1]
}

// Shorten ends a remedy before a later call that would be refused, if a removal has made progress
// by then and has cost no voter. Otherwise it returns the refusal that is in the way.
func Shorten(f *advice.Finding, v view.View) *plan.Refusal {
	at, r := predict.LaterRefusal(v, f.Commands())
	if r == nil || !f.Commands()[at-1].Calls(advice.TargetRemoveMember, advice.TargetAddMember) {
		return r
	}
	for _, s := range removedForGood(v, f.Commands()[:at]) {
		if !MustRebuild(v, s) {
			return r
		}
		// A corrupt member harms the cluster for as long as it is in it.
		if obstacle := obstacleOnHost(v, f.Commands(), s.Host); obstacle != nil && view.DivergenceEvidence(v, s.Host) == nil {
			return obstacle
		}
	}
	f.Recommend(append(f.Commands()[:at:at], advice.Status())...)
	return nil
}

// removedForGood returns the voters that some calls remove from hosts that are up, and do not add again.
func removedForGood(v view.View, calls []advice.Command) []view.MemberState {
	return v.MemberStatesWhere(func(s view.MemberState) bool {
		isCalled := func(target advice.TargetName) bool {
			return slices.ContainsFunc(calls, func(a advice.Command) bool { return a.Calls(target) && a.Operand() == s.Host })
		}
		isVoter := s.Listed && !s.Member.IsJoining()
		staysRemoved := isCalled(advice.TargetRemoveMember) && !isCalled(advice.TargetAddMember)
		return isVoter && s.Reachable && staysRemoved
	})
}

// obstacleOnHost returns a refusal of a remedy that is about one host, and so would remain when the
// rest of the cluster has been repaired.
func obstacleOnHost(v view.View, remedy []advice.Command, name string) *plan.Refusal {
	var repaired []string
	for {
		_, r := predict.LaterRefusal(v, remedy, repaired...)
		switch {
		case r == nil || slices.Contains(repaired, r.Safeguard):
			return nil
		case r.Host == name:
			return r
		}
		repaired = append(repaired, r.Safeguard)
	}
}
