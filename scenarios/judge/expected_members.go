package judge

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/result"
)

// MembersWithout returns a copy of the expected members without some hosts.
func (ev *Evidence) MembersWithout(hosts ...string) []string {
	return slices.DeleteFunc(slices.Clone(ev.Members), func(h string) bool { return slices.Contains(hosts, h) })
}

// membersUnknown reports whether the expected members are unknown. That is the case if a membership
// change stopped midway and no later invocation completed it.
func (ev *Evidence) membersUnknown() bool {
	return ev.ChangeUnfinished && (ev.UnfinishedOnPurpose || ev.Summary.Verdict != result.Pass)
}

// SetMembers sets the expected members, and records the hosts that are no longer members.
func (ev *Evidence) SetMembers(members []string) {
	for _, h := range ev.Members {
		if !slices.Contains(members, h) {
			ev.FormerMembers = append(ev.FormerMembers, h)
		}
	}
	ev.FormerMembers = slices.DeleteFunc(ev.FormerMembers, func(h string) bool { return slices.Contains(members, h) })
	ev.Members = members
}

// AcceptVoters is for a change of members that stopped halfway, as the scenario expected.
// The checks then apply to the voters that there are.
func (ev *Evidence) AcceptVoters(ctx context.Context) {
	if voters, err := ev.MemberHosts(ctx, OnlyVoters); err == nil { // else cluster-recovers fails
		ev.SetMembers(voters)
	}
	ev.UnfinishedOnPurpose = true
}

// ExpectStopped makes the checks skip some members, which stay in the member list.
func (ev *Evidence) ExpectStopped(hosts []string) {
	ev.Members = ev.MembersWithout(hosts...)
	ev.ChangeUnfinished = true
	ev.UnfinishedOnPurpose = true
}

// MembersOfInventory expects the hosts that the inventory lists to be the members.
func MembersOfInventory(ev *Evidence, _ []string) {
	if hosts, err := ev.Rig.Hosts(); err == nil {
		ev.Members, ev.InventoryMayDiffer = hosts, false
	}
}

// NoMembers expects that there is no cluster.
func NoMembers(ev *Evidence, _ []string) { ev.Members, ev.isStopped = nil, false }

// NoMemberRuns expects a cluster that keeps its members, although none can be asked.
func NoMemberRuns(ev *Evidence, _ []string) { ev.Members, ev.isStopped = nil, true }
