package procedure

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// RemoveMember removes the member on a host from the cluster. It also rolls back an
// interrupted AddMember.
//
// It first updates the endpoint lists, so that no client is left with the endpoint. It
// then transfers the leadership if necessary and removes the member. Only when the others
// have committed the removal does it stop etcd and set the data aside. An unreachable host
// is skipped with a warning.
//
// A member that was added for the host with a wrong scheme or port, and has never started,
// counts as the host's. To remove a member by ID or name, use Removal.
//
// A member whose hash differs from the majority's is removed like a member that is down,
// and its CORRUPT alarm is disarmed; see ReplaceMember. etcd serves no clients under that
// alarm, so the endpoint lists are updated afterwards.
type RemoveMember struct {
	Host string // inventory name of the host whose member is removed
	// Stamp is the timestamp in the names of data that is set aside:
	// time.Format("20060102T150405Z").
	Stamp string

	keepHost bool // leave etcd and its data on the host as they are
}

// String implements Procedure.
func (p RemoveMember) String() string { return observe.RemoveMemberTitle(p.Host) }

func (p RemoveMember) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{RemovesHost: true, ChangesVoters: func(v view.View) bool { return inEndpointLists(v.At(p.Host)) }}
}

// Subject implements SingleHost.
func (p RemoveMember) Subject() string { return p.Host }

// Asks implements ScopeWidener: the plan depends on the members' hashes.
func (p RemoveMember) Asks(s *view.Scope) {
	s.Hash = s.Hash || s.AllHosts
	view.SetToolsOnSubjectsOnly(s, true)
}

// Refuses implements Prechecker. It refuses an unknown host, unless it was removed from
// this admin host, which makes this a rerun.
func (p RemoveMember) Refuses(v view.View) error {
	if err := refuseAmbiguousHost(v, p.Host); err != nil {
		return err
	}
	_, listed := MemberToRemove(v, p.Host)
	_, inFile := v.Wanted.Host(p.Host)
	if listed || inFile || !v.Exists() || view.CheckHostName(p.Host) != nil || hadMember(v, p.Host) {
		return nil
	}
	return plan.Refuse("known-host", p.Host, "give a host, a member ID or a member name; to list the members: status", "%s is not in the inventory and is not a member", p.Host)
}

// Plan implements Procedure.
func (p RemoveMember) Plan(v view.View) (plan.Plan, error) {
	h := p.Host
	if err := view.CheckHostSpelling(v, h); err != nil {
		return plan.Plan{}, plan.Refuse("valid-host", h, "write the host exactly as in the inventory", "%v", err)
	}
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, cmp.Or(restartHint(v), "to diagnose the cluster: status; to take the whole cluster down: destroyCluster"))
	}
	m, listed := MemberToRemove(v, h)
	_, inFile := v.Wanted.Host(h)
	hv, _ := v.Host(h)
	refs := step.UpdateEndpoints(v, plan.EndpointChange{Without: []string{h}})
	needs := p.safeguards(v, m, listed)
	var outlived []view.Alarm
	if !m.Learner { // a learner can be removed under any alarm
		outlived = obsoleteAlarms(v, h)
		needs = safeguardsUnderAlarm(v, h, outlived, needs)
	}
	if listed && blocksDefragment(v, m, outlived) {
		needs = replaceSafeguards(needs, noAlarmButNoSpace())
	}
	pl := plan.Plan{
		Needs:    slices.Concat(needs, []plan.Safeguard{guard.InventoryWritable()}, step.EndpointHostsReachable(v, h)),
		Subjects: []string{h},
		Parting:  []string{h},
		GiveUp:   p.rollbackCommand(v, m, listed),
	}
	if listed && !m.Learner && len(v.Voters()) > 1 && len(v.Voters())%2 == 1 {
		pl.Warnings = append(pl.Warnings, fmt.Sprintf("an even number of voters (%d) tolerates no more failures than one voter fewer", len(v.Voters())-1))
	}
	if wrong := view.DivergenceEvidence(v, h); wrong != nil {
		pl.Warnings = append(pl.Warnings, fmt.Sprintf("%v. It is treated as a failed member, and none of its data is copied; "+
			"to add it again afterwards: addMember %s", wrong, h))
	}
	if !hv.Reachable() {
		plan.WarnOfFollowUp(&pl, fmt.Sprintf("%s cannot be reached, so its etcd is not stopped and its data is left in "+
			"place; run purgeHost %s when the host is back", h, h))
	}
	references := func() {
		if listed || !absentFromEndpointLists(v, h) {
			pl.Needs, pl.Warnings = append(pl.Needs, refs.Needs...), append(pl.Warnings, refs.Warnings()...)
			pl.Stages = append(pl.Stages, plan.Stage{Title: "remove from the endpoint lists", Steps: refs.Steps()})
		}
	}
	if len(outlived) == 0 {
		references()
	}
	if listed {
		pl.Stages = append(pl.Stages, plan.Stage{Title: "remove the member", Steps: append([]plan.Step{step.SnapshotBefore(guard.MemberGone(m.ID), v)}, p.removalSteps(v, m, outlived)...)})
	}
	if len(outlived) > 0 {
		for _, a := range outlived {
			pl.Stages = append(pl.Stages, plan.Stage{Title: "disarm the alarm", Steps: []plan.Step{disarmStep(v, a)}})
		}
		references()
		pl.Needs, pl.GiveUp = withoutPostgresLeader(pl.Needs), ""
	}
	// A pending member may never have started on its host, or may have created another cluster
	// there.
	if own := guard.DataBelongsToCluster(h); listed && view.IsJoining(m) && hv.Reachable() {
		if why := plan.UnwaivedError(own, own.Holds(v), view.WaivedSafeguards(v)); errors.Is(why, plan.ErrRefused) {
			p.keepHost = true
			pl.Finishes = p
			plan.WarnOfFollowUp(&pl, fmt.Sprintf("%s is left unchanged: %s; to stop etcd there and set that data aside "+
				"afterwards: removeMember %s -waive=own-data -reason=TEXT", h, plan.RefusalReason(why), h))
		}
	}
	if hv.Reachable() && !p.keepHost && (listed && guard.HasStandardPeerURL(v, m) || step.HasLeftovers(v, h)) {
		pl.Warnings = append(pl.Warnings, guard.DataDirWarnings(v, h)...)
		pl.Stages = append(pl.Stages, plan.Stage{Title: "stop etcd and set its data aside", Steps: step.RetireHost(v, h, p.Stamp)})
	}
	if inFile {
		pl.Stages = append(pl.Stages, plan.Stage{Title: "remove from the inventory", Steps: []plan.Step{removeFromInventory(h)}})
	}
	return step.UnlessDone(pl, v), nil
}

// rollbackCommand returns the command that rolls back an interrupted removal. Until the member is
// removed, only the endpoint lists have changed. Once its data is set aside, the host can be
// added again. For a pending member, the command finishes adding it.
func (p RemoveMember) rollbackCommand(v view.View, m view.Member, listed bool) string {
	switch {
	case listed && !view.IsJoining(m):
		return "reloadConfig"
	case !listed && step.HasLeftovers(v, p.Host), listed && !guard.HasStandardPeerURL(v, m):
		return ""
	}
	return "addMember " + p.Host
}

// safeguards returns the preflight checks. They require nothing of the member that is removed: it
// may be dead, partitioned or slow, or may have raised the alarm itself.
func (p RemoveMember) safeguards(v view.View, m view.Member, listed bool) []plan.Safeguard {
	common := []plan.Safeguard{guard.NotManagedByKubeadm(), guard.VotersAcceptCredentials(p.Host), guard.QuorumHolds(), guard.OneCluster(p.Host), guard.ClusterIDAsRecorded(), guard.SameMemberList(p.Host), guard.NothingElsePending(m), guard.InventoryAgrees(p.Host), guard.VotersKeepUp(p.Host)}
	if !listed || view.IsJoining(m) {
		common = replaceSafeguards(common, guard.OneClusterIgnoring(p.Host))
	}
	switch {
	case !listed:
		return append(common, guard.NoMemberOnHost(p.Host))
	case m.Learner:
		return common
	}
	common = append(common, guard.NoAlarm())
	if view.CountsForQuorum(v, m) { // not for a dead member: no upgrade can finish until it is removed
		common = append(common, guard.SameMinorVersion())
	}
	return slices.Concat(common, []plan.Safeguard{guard.CanRemove(m.ID)}, spareVoteSafeguards(v, m), []plan.Safeguard{othersAnswer(m.ID)})
}

// blocksDefragment reports whether m is a voter that counts as dead and may be removed under a NOSPACE
// alarm. While it is in the member list, the cluster cannot be defragmented.
func blocksDefragment(v view.View, m view.Member, outlived []view.Alarm) bool {
	return !m.Learner && !view.CountsForQuorum(v, m) && len(outlived) == 0 && noAlarmButNoSpace().Holds(v) == nil
}

// removalSteps returns the steps that remove the member.
func (p RemoveMember) removalSteps(v view.View, m view.Member, outlived []view.Alarm) []plan.Step {
	if m.Learner {
		return replaceStepSafeguards([]plan.Step{removeLearner(v, m)}, guard.NothingElsePending(m), guard.OneClusterIgnoring(p.Host))
	}
	alarm := noAlarmExcept(outlived)
	if blocksDefragment(v, m, outlived) {
		alarm = noAlarmButNoSpace()
	}
	steps := replaceStepSafeguards(removeVoter(v, m, nil, spareVoteSafeguards(v, m)...), alarm, guard.NothingElsePending(m))
	if view.IsJoining(m) {
		steps = replaceStepSafeguards(steps, guard.OneClusterIgnoring(p.Host))
	}
	return steps
}

// spareVoteSafeguards returns guard.KeepsFailureTolerance, unless the member's data is proven to be corrupt and the member
// is of no use anyway.
func spareVoteSafeguards(v view.View, m view.Member) []plan.Safeguard {
	if view.DivergenceEvidence(v, v.HostOf(m)) != nil {
		return nil
	}
	return []plan.Safeguard{guard.KeepsFailureTolerance(m.ID)}
}

// removeLearner returns the step that removes a learner from the member list.
func removeLearner(v view.View, m view.Member) plan.Step {
	h := v.HostOf(m)
	return plan.Step{ID: plan.StepRemoveMember, Title: "remove member " + view.ID(m.ID), Act: plan.Expel{ID: m.ID, Host: h}, Until: guard.MemberGone(m.ID), Etcd: true,
		Needs: []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster(h), guard.SameMemberList(h), guard.NothingPending(h)}}
}

// removeVoter returns the steps that transfer the leadership away from a voter and remove it. The
// transferee is on one of the hosts in to, or on any host if to is empty.
func removeVoter(v view.View, m view.Member, to []string, more ...plan.Safeguard) []plan.Step {
	h := v.HostOf(m)
	if len(v.Wanted.Postgres) > 0 {
		more = append(more, step.PatroniKnowsAnother(m.ID, v.IDs()))
	}
	return []plan.Step{
		{ID: plan.StepTransferLeader, Title: "transfer the leadership", Act: plan.MoveLeader{From: h, To: to}, Until: plan.AnyOf(guard.MemberGone(m.ID), othersAgreeOnLeader(m.ID, h)),
			Patience: plan.Electing, Etcd: true, Sees: &view.Glimpse{Unit: true}, Needs: guard.MembershipSafeguards(h, hasTransferee(h, to...))},
		{ID: plan.StepRemoveMember, Title: "remove member " + view.ID(m.ID), Act: plan.Expel{ID: m.ID, Host: h}, Until: guard.MemberGone(m.ID), Etcd: true,
			Needs: slices.Concat(guard.MembershipSafeguards(h, othersAnswer(m.ID), guard.CanRemove(m.ID)), more, []plan.Safeguard{guard.SettledToRemove(m.ID), guard.NotLeader(m.ID)})},
	}
}

// removeFromInventory returns the step that removes a host from the inventory.
func removeFromInventory(h string) plan.Step {
	return plan.Step{ID: plan.StepRemoveFromInventory, Title: "remove from the inventory", Act: plan.EditInventory{Host: h, Remove: true}, Until: guard.InventoryOmits(h)}
}

// othersAgreeOnLeader holds when all voters except the one on a host agree on a leader on another
// host. That voter need not agree: it may be partitioned, which may be the reason for removing
// it.
func othersAgreeOnLeader(id uint64, name string) plan.Condition {
	return func(v view.View) error {
		if m, ok := v.ByID(id); ok && !v.Alive(m) {
			return view.CheckLeaderAgreed(v)
		}
		if err := view.CheckLeaderAgreed(v, name); err != nil {
			return err
		}
		leader, _ := v.Leader()
		if l := v.LookOf(id); leader.ID == id || l.Answers() && l.Leader == id {
			return fmt.Errorf("the leader is on %s", name)
		}
		return nil
	}
}

// othersAnswer checks that every voter responds, except the one to be removed. If that one is
// dead, others may be dead too: one of them has to be removed first, and that does not reduce
// the failure tolerance.
func othersAnswer(id uint64) plan.Safeguard {
	s := guard.EveryVoterAnswers()
	s.Holds = func(v view.View) error {
		m, ok := v.ByID(id)
		if !ok || !view.CountsForQuorum(v, m) {
			return nil
		}
		return guard.EveryVoterAnswers(v.HostOf(m)).Holds(v)
	}
	return s
}

// hasTransferee checks that another voter can become the leader.
func hasTransferee(from string, among ...string) plan.Safeguard {
	return plan.Safeguard{Name: "heir", Show: "etcdctl endpoint status --cluster -w table", Passing: plan.Electing,
		Holds: func(v view.View) error {
			if _, ok := plan.PickTransferee(v, from, among...); !ok {
				linked := ""
				if len(plan.KnownBrokenLinks(v)) > 0 {
					linked = " and connected to a quorum"
				}
				return fmt.Errorf("no other available voter%s is within %d entries of the leader%s", transfereeHostsText(among), plan.MaxLag, linked)
			}
			return nil
		}}
}

// transfereeHostsText formats the hosts that the transferee must be on, if there are any.
func transfereeHostsText(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " on " + strings.Join(names, " or ")
}

// absentFromEndpointLists reports whether the host without has been removed from all endpoint lists.
func absentFromEndpointLists(v view.View, without string) bool {
	for _, s := range step.UpdateEndpoints(v, plan.EndpointChange{Without: []string{without}}).Steps() {
		if s.Until(v) != nil {
			return false
		}
	}
	return true
}
