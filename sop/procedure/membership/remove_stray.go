package membership

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// removeStray removes a member that belongs to no host of the inventory. It neither reads
// nor changes the machine that the member's peer URL leads to.
type removeStray struct {
	argument string // as the user typed it
	id       uint64 // zero if the argument names no member, or several
	rerun    bool   // an earlier run removed it
}

// String implements Procedure.
func (p removeStray) String() string { return "removeMember " + p.argument }

// Traits implements plan.HasTraits.
func (p removeStray) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Precheck:      p.precheck,
		ChangesVoters: func(v view.View) bool { return procedure.InEndpointLists(v.ByID(p.id)) },
	}
}

// precheck returns an error if the argument does not name exactly one member.
func (p removeStray) precheck(v view.View) error {
	if _, listed := v.ByID(p.id); listed || p.rerun || !v.Exists() {
		return nil
	}
	matches := MembersMatching(v, p.argument)
	if len(matches) <= 1 {
		return &plan.Refusal{
			Safeguard: safeguard.KnownHost,
			Found:     fmt.Sprintf("no member has the ID or peer URL %s", p.argument),
			Hint:      procedure.ListMembersHint(),
		}
	}
	var commands []advice.Text
	for _, m := range matches {
		commands = append(commands, advice.Say("%s", advice.RemoveMember(view.ID(m.ID))))
	}
	return &plan.Refusal{
		Safeguard: safeguard.KnownHost,
		Found:     fmt.Sprintf("%s is ambiguous: %s", p.argument, guard.DescribeMembers(matches)),
		Hint:      advice.Say("name one of them by its ID: ").Join(advice.JoinTexts(commands, ", or: ")),
	}
}

// Plan implements Procedure.
func (p removeStray) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, advice.FirstOf(procedure.RestartHint(v), procedure.StatusHint()))
	}
	m, listed := v.ByID(p.id)
	if !listed {
		return plan.Plan{Reached: []plan.Safeguard{guard.QuorumHolds(), guard.ClusterIDAsRecorded()}}, nil
	}
	var pl plan.Plan
	plan.Warn(&pl, v, advice.Notef("%s belongs to no host of the inventory: etcd is not stopped and no data is set aside",
		guard.DescribeMembers([]view.Member{m})))
	for _, h := range hostsWithDataOf(v, m) {
		plan.WarnOfFollowUp(&pl, v, advice.NoteOn(h, "its data is on %s", h).
			Advise("; to stop etcd there afterwards: %s", advice.RemoveMember(h)))
	}
	if m.IsJoining() {
		removePendingStray(&pl, v, m)
	} else {
		removeStrayVoter(&pl, v, m)
	}
	return step.UnlessDone(pl, v), nil
}

// removePendingStray plans the removal of a member that no client knows, and that has never voted.
func removePendingStray(pl *plan.Plan, v view.View, m view.Member) {
	h := v.HostOf(m)
	needs := []plan.Safeguard{
		guard.QuorumHolds(),
		guard.OneClusterIgnoring(h),
		guard.SameMemberList(h),
		stillJoining(m.ID),
	}
	pl.Needs = append([]plan.Safeguard{
		guard.NotManagedByKubeadm(),
		guard.VotersAcceptCredentials(),
		guard.ClusterIDAsRecorded(),
	}, needs...)
	if !m.Learner {
		needs = append(needs, guard.SettledToRemove(m.ID))
	}
	procedure.AddStages(pl, removalStage(v, m, removeFromMemberList(strayRemovalAction(v, m), needs...)))
}

// removeStrayVoter plans the removal of a voter that has started.
func removeStrayVoter(pl *plan.Plan, v view.View, m view.Member) {
	h := v.HostOf(m)
	pl.Leaving = append(hostsWithDataOf(v, m), h)
	pl.GiveUp = advice.ReloadConfig()
	pl.Needs = hostRemoval{host: h, member: m, listed: true}.clusterSafeguards(v)
	pl.Needs = procedure.ReplaceSafeguards(pl.Needs, guard.InventoryAgrees(pl.Leaving...), guard.NothingElsePending(m))

	steps := removeVoter(v, m, nil, spareVoteSafeguards(v, m)...)
	steps = procedure.ReplaceStepSafeguards(steps, guard.NothingElsePending(m))
	steps[len(steps)-1].Act = strayRemovalAction(v, m)
	if blocksDefragment(v, m, nil) {
		pl.Needs = procedure.ReplaceSafeguards(pl.Needs, procedure.NoAlarmButNoSpace())
		steps = procedure.ReplaceStepSafeguards(steps, procedure.NoAlarmButNoSpace())
	}

	if sharesAddress(v, m) {
		unchanged := advice.NewNote("another member has the same address, so the endpoint lists are not changed")
		plan.WarnOfFollowUp(pl, v, unchanged.Advise("; afterwards run: %s", advice.ReloadConfig()))
	} else {
		pl.Needs = append(pl.Needs, step.EndpointHostsReachable(v, pl.Leaving...)...)
		endpoints := step.UpdateEndpoints(v, plan.EndpointChange{Without: []string{h}})
		procedure.AddEndpointStage(pl, v, "remove from the endpoint lists", endpoints)
	}
	procedure.AddStages(pl, removalStage(v, m, steps...))
}

// strayRemovalAction returns the action that removes a stray member. The journal says which hosts were
// removed, so the action must not name one that has another member.
func strayRemovalAction(v view.View, m view.Member) plan.Expel {
	if m.Started() && !sharesAddress(v, m) {
		return plan.Expel{ID: m.ID, Host: v.HostOf(m)}
	}
	return plan.Expel{ID: m.ID}
}

func sharesAddress(v view.View, m view.Member) bool { return len(membersOn(v, v.HostOf(m))) > 1 }

// hostsWithDataOf returns the reachable hosts on which a member resides.
func hostsWithDataOf(v view.View, m view.Member) []string {
	return slices.DeleteFunc(guard.ReachableHostNames(v), func(h string) bool {
		resident, found := view.MemberResidingOn(v, h)
		return !found || resident.ID != m.ID
	})
}

// stillJoining checks that the member has not become a running voter since the plan was made.
func stillJoining(id uint64) plan.Safeguard {
	return plan.Check(safeguard.NothingPending, func(v view.View) error {
		if m, listed := v.ByID(id); !listed || m.IsJoining() {
			return nil
		}
		return &plan.Refusal{
			Found:  "member " + view.ID(id) + " has become a running voter",
			Needed: "a learner or an unstarted member",
			Hint:   advice.Say("run the same command again"),
		}
	})
}
