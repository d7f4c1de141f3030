package judge

import (
	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// VoidIfUnreached takes back the violations that only show that the lab could not talk to a running member.
func (ev *Evidence) VoidIfUnreached() {
	ofPauses := []string{check.Available().Name, WriteGapCheck}
	ofMembers := []string{
		RecoversCheck, result.WritesCheck, result.RestartCheck, ClientURLCheck, result.GatewayCheck, result.LeaseCheck,
		check.HashesAgree().Name, check.MembershipAgrees().Name, string(AllMembers), string(OnlyVoters),
	}
	if reason := ev.Rig.Unreached(ev.Members); reason != nil {
		result.Undecide(ev.Summary, reason.Error(), append(ofPauses, ofMembers...))
	} else if reason := ev.Rig.WasUnreached(); reason != nil {
		result.Undecide(ev.Summary, "for a time, "+reason.Error(), ofPauses)
	}
}
