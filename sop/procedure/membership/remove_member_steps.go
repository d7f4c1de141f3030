package membership

import (
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// removalStage saves a snapshot, and then runs the steps that remove a member.
func removalStage(v view.View, m view.Member, steps ...plan.Step) plan.Stage {
	snapshot := step.SnapshotBefore(guard.MemberGone(m.ID), v)
	return procedure.Stage("remove the member", append([]plan.Step{snapshot}, steps...)...)
}

// removeLearner returns the step that removes a learner from the member list.
func removeLearner(v view.View, m view.Member) plan.Step {
	h := v.HostOf(m)
	return removeFromMemberList(plan.Expel{ID: m.ID, Host: h},
		guard.QuorumHolds(),
		guard.OneCluster(h),
		guard.SameMemberList(h),
		guard.NothingPending(h),
	)
}

// removeVoter returns the steps that transfer the leadership away from a voter and remove it. The
// transferee is on one of the hosts in to, or on any host if to is empty.
func removeVoter(v view.View, m view.Member, to []string, more ...plan.Safeguard) []plan.Step {
	h := v.HostOf(m)
	needs := guard.MembershipSafeguards(h, othersAnswer(m.ID))
	if len(view.Proxies(v)) > 0 {
		needs = append(needs, step.ProxiesKnowAnother(m.ID))
	}
	needs = append(needs, more...)
	if len(v.Wanted.Postgres) > 0 {
		needs = append(needs, step.PatroniKnowsAnother(m.ID, v.IDs()))
	}
	needs = append(needs, guard.SettledToRemove(m.ID), guard.NotLeader(m.ID))
	return []plan.Step{
		transferBeforeRemoval(m.ID, h, to),
		removeFromMemberList(plan.Expel{ID: m.ID, Host: h}, needs...),
	}
}

func transferBeforeRemoval(id uint64, h string, to []string) plan.Step {
	moved := plan.AnyOf(guard.MemberGone(id), procedure.OthersAgreeOnLeader(id, h))
	s := procedure.TransferLeadership(h, to, moved, guard.MembershipSafeguards(h, procedure.HasTransferee(h, to...))...)
	return s.Reading(fact.OnlyUnit)
}

func removeFromMemberList(remove plan.Expel, needs ...plan.Safeguard) plan.Step {
	return plan.Step{
		ID:           plan.StepRemoveMember,
		Title:        "remove member " + view.ID(remove.ID),
		Needs:        needs,
		Act:          remove,
		Until:        guard.MemberGone(remove.ID),
		WaitsForEtcd: true,
	}
}

// removeFromInventory returns the step that removes a host from the inventory.
func removeFromInventory(h string) plan.Step {
	return plan.Step{
		ID:    plan.StepRemoveFromInventory,
		Title: "remove from the inventory",
		Act:   plan.EditInventory{Host: h, Remove: true},
		Until: guard.InventoryOmits(h),
	}
}
