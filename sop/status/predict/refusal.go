package predict

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Refusal returns the refusal that a call would meet now, or nil. The assumed safeguards are taken to hold.
func Refusal(v view.View, call advice.Command, assumed ...string) *plan.Refusal {
	if !v.Examined { // a procedure's own observation may not have asked for the tools
		assumed = append(slices.Clip(assumed), safeguard.Etcdutl)
	}
	c := checker{view: v, waived: call.WaiversOf, assumed: assumed}
	p, isProcedure := ProcedureOf(call, v)
	switch {
	case !isProcedure:
		return nil
	case removesOldMember(v, call): // that needs only its host, which the View lacks
		return nil
	case addsMemberUnderAlias(v, call): // the View lacks that host's address
		return nil
	case !IsPlannable(call):
		return c.recovery(p)
	}
	if r := c.safeguards(startSafeguards(v, call)...); r != nil {
		return r
	}
	if needsOwnObservation(v, call, p) {
		return c.safeguards(guard.CredentialsValid(), guard.QuorumHolds(), guard.EveryVoterAnswers())
	}
	return c.procedure(p)
}

func addsMemberUnderAlias(v view.View, call advice.Command) bool {
	if !call.Calls(advice.TargetAddMember) {
		return false
	}
	_, hasKnownURL := v.At(call.Operand())
	return !hasKnownURL && slices.Contains(view.HostsOfMembers(v, v.Voters()), call.Operand())
}

func removesOldMember(v view.View, call advice.Command) bool {
	isOperand := func(m view.OldMember) bool { return m.Host == call.Operand() }
	return call.Calls(advice.TargetRemoveMember) && slices.ContainsFunc(v.OldMembers.Found, isOperand)
}

// FirstRefusal returns the first of some safeguards that is sure to refuse. It skips what
// time may repair, what only root can see, and hosts that were not observed.
func FirstRefusal(v view.View, needs []plan.Safeguard, waived []string) *plan.Refusal {
	return checker{view: v, waived: waived}.safeguards(needs...)
}

// needsOwnObservation reports whether the plan of a call depends on facts that only its own run observes:
// the binaries of another version, or the files of a CA rotation.
func needsOwnObservation(v view.View, call advice.Command, p plan.Procedure) bool {
	changesVersion := plan.TraitsOf(p).TargetVersion != ""
	rotatesCA := call.Calls(advice.TargetRotateCerts) && call.HasArguments() && !health.CAExpired(v)
	return changesVersion || rotatesCA
}

// startSafeguards stand for the waits in which a call that starts members would time out.
func startSafeguards(v view.View, call advice.Command) []plan.Safeguard {
	if !call.Calls(advice.TargetStartMember, advice.TargetRepairMember, advice.TargetAddMember) {
		return nil
	}
	needs := []plan.Safeguard{hostsConnected(strings.Split(call.Operand(), ",")...)}
	if m, _ := v.At(call.Operand()); m.Learner && call.Calls(advice.TargetAddMember) { // for its promotion
		needs = append(needs, guard.EveryVoterAnswers())
	}
	return needs
}

// hostsConnected requires that none of some hosts is disconnected. A member that starts there would wait
// for its peers in vain.
func hostsConnected(names ...string) plan.Safeguard {
	return plan.Check(safeguard.PeersReach, func(v view.View) error {
		for _, h := range names {
			if health.IsDisconnected(v, h) {
				return &plan.Refusal{
					Host:  h,
					Found: h + " cannot connect to any other host",
					Hint:  advice.Say("open the peer ports between the hosts, in both directions"),
				}
			}
		}
		return nil
	})
}
