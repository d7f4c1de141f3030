package guard

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CanRemove requires that a quorum remains after the removal of a voter, dead or alive.
func CanRemove(id uint64) plan.Safeguard {
	return plan.Check(safeguard.Votes, func(v view.View) error {
		m, ok := v.ByID(id)
		if !ok || m.Learner {
			return nil
		}
		n := v.Votes()
		if n.Voters == 1 {
			return &plan.Refusal{
				Host:   v.HostOf(m),
				Found:  "this member is the last voter",
				Needed: "at least one remaining voter",
				Hint:   advice.Say("to take the cluster down: %s", advice.Run(advice.TargetDestroyCluster)),
			}
		}
		verdict := n.RemoveLiving()
		left := view.Votes{Voters: n.Voters - 1, Dead: n.Dead}
		if !hasVote(v, m) {
			verdict = n.RemoveDead()
			left.Dead--
		}
		if verdict != view.NoQuorum {
			return nil
		}
		return &plan.Refusal{
			Host: v.HostOf(m),
			Found: fmt.Sprintf("%d of %d voters are down; after the removal %d of %d would be "+
				"available, and a quorum needs %d", n.Dead, n.Voters, left.Alive(), left.Voters, view.Quorum(left.Voters)),
			Needed: "a quorum before and after the removal",
			Hint:   advice.Say("bring back the members that are down; otherwise, ").Join(deadVotersHint(v)),
		}
	})
}

// KeepsFailureTolerance requires that the cluster still tolerates one failure after the removal.
func KeepsFailureTolerance(id uint64) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Spare, func(v view.View) error {
		m, losesVote := removalCostsVote(v, id)
		if !losesVote {
			return nil
		}
		n := v.Votes()
		remaining := plan.WorkingVoters(v, v.HostOf(m))
		tolerance := view.FailureTolerance(remaining, plan.KnownBrokenLinks(v), view.Quorum(n.Voters-1))
		if n.RemoveLiving() == view.Allowed && tolerance == 0 { // below 0, safeguard votes refuses
			return &plan.Refusal{
				Host:   v.HostOf(m),
				Found:  "links between the remaining voters are broken, so the cluster would tolerate no failure",
				Needed: "a cluster that still tolerates one failure",
				Hint:   advice.Say("repair the links first, or add -waive=spare; to see them: %s", advice.Status()),
			}
		}
		if n.RemoveLiving() != view.NoSpare {
			return nil
		}
		return &plan.Refusal{
			Host: v.HostOf(m),
			Found: fmt.Sprintf("with %d voters left, %d of them available, the cluster would tolerate no failure",
				n.Voters-1, n.Alive()-1),
			Needed: "a cluster that still tolerates one failure",
			Hint:   advice.Say("add a member first: %s, or add -waive=spare", advice.AddMember("HOST")),
		}
	}))
}

// SettledToRemove requires enough settled voters for a quorum after a member is removed.
func SettledToRemove(id uint64) plan.Safeguard {
	return enoughSettled(func(v view.View, n int) int {
		if _, losesVote := removalCostsVote(v, id); losesVote {
			return view.Quorum(n-1) + 1 // the member to remove is among those counted
		}
		return view.Quorum(n - 1)
	})
}

// removalCostsVote returns the member with an ID, and whether it is listed and counts toward the quorum.
// A member that has just been removed may still answer.
func removalCostsVote(v view.View, id uint64) (view.Member, bool) {
	m, listed := v.ByID(id)
	return m, listed && hasVote(v, m)
}

// RemoveCommand returns the command that removes m and no other member.
func RemoveCommand(v view.View, m view.Member) advice.Command {
	return advice.RemoveMember(RemovalOperand(v, m))
}

// RemovalOperand names a member for removeMember: by its host if the inventory has it, or else by its ID.
func RemovalOperand(v view.View, m view.Member) string {
	if IsInInventory(v, m) {
		return v.HostOf(m)
	}
	return view.ID(m.ID)
}
