package wayback

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A WayBack leads from an unfinished run to the members, the inventory and the endpoint lists that it
// began with. It is zero if the procedure changes none of them.
type WayBack struct {
	Command advice.Command // no call if there is none
	Lost    []string       // what Command does not bring back
}

// WayBackOf returns the way back from v, for a run that began with one plan and has another left.
func WayBackOf(p plan.Procedure, began, remaining plan.Plan, v view.View) WayBack {
	if plan.TraitsOf(p).StopsCluster || plan.TraitsOf(p).LeavesPatroniPaused {
		return WayBack{Command: advice.Run(advice.TargetStartCluster)}
	}
	if began.NoCluster && began.Consent != nil {
		return wayBackFromTeardown(p, remaining, v)
	}
	back := WayBack{Command: commandBack(p, began, remaining, v)}
	if maintenance.IsImpossibleDowngrade(v, back.Command) {
		return WayBack{Lost: []string{"etcd " + back.Command.Operand() + ": no member runs it any more"}}
	}
	back.Lost = append(lostMembers(p, back.Command, began, v), lostSettings(p, back.Command)...)
	return back
}

// AfterRun returns v as the next run will see it. A View has the journals from before its own run.
func AfterRun(p plan.Procedure, began plan.Plan, v view.View) view.View {
	if !procedure.IsResumed(p, v) {
		v.Admin.UnfinishedRun = view.UnfinishedRun{Procedure: p.String(), GiveUp: began.GiveUp.Stored()}
	}
	return v
}

func commandBack(p plan.Procedure, began, remaining plan.Plan, v view.View) advice.Command {
	if removal, ok := plan.ProcedureAs[membership.RemoveMember](p); ok && v.Exists() {
		return membership.NewHostRemoval(v, removal.Host).RollbackCommand(v)
	}
	first := began.GiveUp
	namesTheStart := first.Calls(advice.TargetMigrate, advice.TargetRemoveMember, advice.TargetUpgrade)
	switch {
	case first.Calls(advice.TargetMigrate) && hasDeadVoterLeft(first, began, v):
		return advice.ReloadConfig()
	case namesTheStart || remaining.Empty():
		return first
	}
	return remaining.GiveUp
}

// hasDeadVoterLeft reports whether a relocation has not got past the removal of its dead voters. It has
// then added nothing, and the way back must not remove them either.
func hasDeadVoterLeft(back advice.Command, began plan.Plan, v view.View) bool {
	return slices.ContainsFunc(plan.MembersThat(plan.Leaves, began.Steps(), v), func(e plan.ChangesMember) bool {
		m, listed := v.ByID(e.ID)
		return listed && !m.Learner && !slices.Contains(procedure.VotersAfter(back), e.Host)
	})
}

// lostMembers describes the members that a call does not bring back as they were.
func lostMembers(p plan.Procedure, back advice.Command, began plan.Plan, v view.View) (lost []string) {
	if !v.Exists() {
		return nil
	}
	var gone, pending, addedAgain []string
	if procedure.IsResumed(p, v) {
		gone = slices.Clone(v.Admin.UnfinishedRun.Removed)
	}
	for _, e := range plan.MembersThat(plan.Leaves, began.Steps(), v) {
		gone = textfmt.AppendNew(gone, e.Host)
	}
	gone = slices.DeleteFunc(gone, func(h string) bool {
		_, listed := membership.MemberToRemove(v, h)
		return listed || slices.Contains(procedure.VotersAfter(back), h)
	})
	for _, h := range procedure.VotersAfter(back) {
		switch {
		case !plan.IsMemberHost(v, h):
			addedAgain = append(addedAgain, h)
		case !membership.HasRunningVoter(v, h):
			pending = append(pending, h)
		}
	}
	describe := func(format string, hosts []string) {
		if len(hosts) > 0 {
			lost = append(lost, fmt.Sprintf(format, strings.Join(hosts, ", ")))
		}
	}
	describe("the removed member on %s", gone)
	describe("the pending state of the member on %s, which becomes a voter", pending)
	describe("the member ID of %s, which joins as a new voter", addedAgain)
	describe("the host variables of %s, which gets a new entry in the inventory",
		slices.DeleteFunc(addedAgain, func(h string) bool { return procedure.InInventory(v, h) }))
	return lost
}

// lostSettings describes the changes to files that no command takes back.
func lostSettings(p plan.Procedure, back advice.Command) []string {
	reload, reloads := plan.ProcedureAs[rollout.ReloadConfig](p)
	_, installsEnv := plan.ProcedureAs[auth.InstallClientEnv](p)
	rotation, rotates := plan.ProcedureAs[rotation.RotateAuthority](p)
	switch {
	case rotates && !back.IsCall() && (rotation.Phase == view.Sign || rotation.Phase == view.Retire):
		return []string{"the old CA as the signing CA: that takes a rotation in the other direction, " +
			"which docs/tasks/certificates.md describes"}
	case reloads && reload.Settings:
		return []string{"the former settings, unless you put them in the inventory and run the same command"}
	case reloads || installsEnv:
		return []string{"the outdated endpoint lists that are already corrected"}
	}
	return nil
}

// wayBackFromTeardown is for a run that began by taking a cluster down. That cluster can be started
// again for as long as every member has its configuration and its data.
func wayBackFromTeardown(p plan.Procedure, remaining plan.Plan, v view.View) WayBack {
	_, destroys := plan.ProcedureAs[lifecycle.DestroyCluster](p)
	_, rebuilds := plan.ProcedureAs[lifecycle.CreateCluster](p)
	_, restores := plan.ProcedureAs[backup.Restore](p)
	hosts := guard.ReachableHostNames(v)
	isTouched := func(h string) bool {
		hasConf := v.HostOrZero(h).Facts.Files[v.LayoutOn(h).Conf].Exists
		return !hasConf || !procedure.HasClusterData(v, h)
	}
	isIntact := remaining.Consent != nil && len(hosts) > 0 && !slices.ContainsFunc(hosts, isTouched)
	switch {
	case !destroys && !rebuilds && !restores:
		return WayBack{Lost: []string{"the files that are already deleted"}}
	case isIntact:
		return WayBack{Command: advice.Run(advice.TargetStartMember, strings.Join(hosts, ","))}
	}
	const lost = "the former cluster. Data that was set aside stays in .removed-TIME in each data directory"
	return WayBack{Command: remaining.GiveUp, Lost: []string{lost}}
}
