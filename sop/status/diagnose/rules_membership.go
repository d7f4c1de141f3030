package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/hostlocal"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The diagnoses in this file are repaired by adding or removing members.

func membershipRules() []Rule {
	pending := memberSafeguards(safeguard.NothingPending, safeguard.InventoryAgrees, safeguard.ReferencesReachable, safeguard.KnownHost)
	drift := []string{safeguard.InventoryAgrees, safeguard.ReferencesReachable, safeguard.Reachable, safeguard.BlankHost}
	return []Rule{
		{ID: "member-unstarted", Severity: advice.SeverityError, explains: pending, detect: namingMigration(unstartedMembers),
			meaning: "A member was added to the member list, but has never started.",
			Cause:   advice.UnknownCause()},
		{ID: "learner-left", Severity: advice.SeverityError, explains: pending, detect: namingMigration(leftoverLearners),
			Cause: advice.KnownCause("A learner was added and neither promoted nor removed; " +
				"it blocks every other membership change.")},
		{ID: "member-not-in-inventory", Severity: advice.SeverityError, explains: memberSafeguards(drift...), detect: membersNotInInventory,
			meaning: "The member list has a member whose host is not in the inventory.",
			Cause:   advice.UnknownCauseWith("the member may have been added by other means, or this copy of the inventory may be outdated")},
		{ID: "host-not-member", Severity: advice.SeverityError, explains: append(drift, safeguard.OneCluster, safeguard.MemberData), detect: hostsNotMembers,
			meaning: "The inventory has a host that is not in the member list.",
			Cause:   advice.UnknownCauseWith("the host may not have been added yet, or this copy of the inventory may be outdated")},
	}
}

// namingMigration adds to the findings about joining members that an interrupted migration has added them.
// A remedy for one member would neither finish nor undo that.
func namingMigration(detect func(view.View) []advice.Finding) func(view.View) []advice.Finding {
	return func(v view.View) []advice.Finding {
		all, run := detect(v), v.Admin.UnfinishedRun
		call := advice.ParseStored(run.Procedure)
		if !call.Calls(advice.TargetMigrate) {
			return all
		}
		for i, f := range all {
			if !slices.Contains(strings.Split(call.Operand(), ","), f.Host) {
				continue
			}
			f.Message += ": " + run.Procedure + " was interrupted"
			f.Add("To finish the migration, run that command again.")
			if run.GiveUp != "" {
				f.Add("To give it up, run " + run.GiveUp + ".")
			}
			if _, isWanted := v.Wanted.Host(f.Host); !isWanted {
				f.Cause = advice.KnownCause("A procedure was interrupted.")
			}
			if len(f.Commands()) > 0 && f.Condition() == "" {
				f.Advise(f.Remedy().OnlyIf("you want to keep the other members as they are now"))
			}
			all[i] = f
		}
		return all
	}
}

func dataDamaged(v view.View, s view.MemberState) *advice.Finding {
	return &advice.Finding{Message: exitMessage(s), Advice: advice.Steps{advice.Do(remedy.RebuildMembers(v)...)}}
}

func leftoverLearners(v view.View) (all []advice.Finding) {
	isLeft := func(r census.Member) bool { return r.Listed && r.Member.Learner && (r.Member.Started() || r.Alive) }
	for _, s := range census.MembersWhere(v, isLeft) {
		m := s.Member
		f := advice.Finding{Host: s.Host, Message: guard.DescribeMembers([]view.Member{m}) + " was not promoted",
			Advice: advice.Steps{advice.Do(remedy.RemoveMember(v, m))}}
		switch {
		case s.Alive && guard.HasStandardPeerURL(v, m):
			if promote := remedy.AddMember(v, s.Host); predict.Refusal(v, promote) == nil {
				f.Message += "; if it is not wanted, " + guard.RemoveCommand(v, m).String() + " removes it"
				f.Recommend(promote)
			}
		case s.InInventory && s.Reachable && !s.HasWrongPeerURL(v): // a rule for members brings it back
			f.Add("Bring it back as described above, or run %s", guard.RemoveCommand(v, m))
			f.Recommend()
		case !s.Alive && !s.Reachable:
			f.Message += ", and does not answer"
			f = unlessRebooting(f, s.Host)
		}
		all = append(all, f)
	}
	return all
}

func membersNotInInventory(v view.View) (all []advice.Finding) {
	if health.InventoryURLMismatch(v) != "" || health.HasSplitBrain(v) {
		return nil
	}
	for _, s := range strayMembers(v) {
		m := s.Member
		if m.IsJoining() {
			continue
		}
		f := advice.Finding{Host: s.Host, Message: guard.DescribeMembers([]view.Member{m}) + " is not in the inventory",
			Advice: advice.Steps{advice.Say("If there is a newer copy of the inventory, use that instead.")}}
		switch {
		case hostlocal.InURL(s.Host) && (s.Alive || !v.Linear):
			f.Cause = advice.KnownCause("The member has a peer URL on loopback, which does not show where it runs.")
			f.Instruct("The inventory needs the address of its host. Then repairMember corrects the peer URL.")
		case s.Alive && guard.SameHash().Holds(v) != nil: // addMember would refuse, and the repair needs its host
			f.Add("Otherwise add " + s.Host + " to the inventory.")
		case !s.Alive && v.Linear && (!v.Votes().HasQuorum() || slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.Leader == m.ID })):
			f.Message += ", and does not answer"
			f.Instruct("It may be part of the quorum that serves. Repair the network between the admin host and " + s.Host + ", and add " + s.Host + " to the inventory.")
		case s.Alive && guard.HasStandardPeerURL(v, m):
			f.Advise(advice.Do(remedy.AddMember(v, s.Host)).OnlyIf("this is the newest copy"))
		case s.Alive:
			f.Instruct("Add its host to the inventory, with the etcd_peer_port that it uses.")
		case v.Linear && slices.ContainsFunc(census.Members(v), mayHaveMovedMember):
			f = needsRootFinding(f.Message + ", and does not answer; its host may have a new address")
			f.Host = s.Host
		case v.Linear:
			f.Message += ", and does not answer"
			f.Recommend(remedy.RemoveMember(v, m))
			f = unlessRebooting(f, s.Host)
		}
		all = append(all, f)
	}
	return all
}

// mayHaveMovedMember reports whether a host has no known member, and data that was not read.
func mayHaveMovedMember(r census.Member) bool {
	return !r.Listed && r.Reachable && !r.Directory.WasRead()
}

func hostsNotMembers(v view.View) (all []advice.Finding) {
	if !v.Linear || health.InventoryURLMismatch(v) != "" || health.HasSplitBrain(v) {
		return nil
	}
	outside := v.MemberStatesWhere(func(s view.MemberState) bool { return !s.Listed })
	var clear, add []advice.Command
	var later []string
	for _, s := range slices.Backward(outside) {
		switch {
		case !s.Reachable, v.Admin.DepartingHosts[s.Host] != "":
			clear = append(clear, remedy.WaiveOtherDifferences(v, step.SkippingClients(v, advice.Run(advice.TargetRemoveMember, s.Host), s.Host), s.Host))
			continue
		case v.ServesOtherCluster(s):
			continue
		case s.Data == view.DataRemoved || s.Data == view.DataForeign || s.Unit.Runs():
			clear = append(clear, remedy.ClearHost(v, s)...)
		}
		add = append([]advice.Command{advice.Run(advice.TargetAddMember, s.Host)}, add...)
		if add[0] = step.SkippingClients(v, add[0], s.Host); len(later) > 0 || slices.ContainsFunc(outside, func(s view.MemberState) bool { return v.ServesOtherCluster(s) }) || len(strayMembers(v)) > 0 {
			add[0] = add[0].WithWaivers("status", safeguard.InventoryAgrees)
		}
		later = append(later, s.Host)
	}
	for _, s := range outside {
		leave := advice.Say("If the host is not meant to be a member, remove it from " + v.Inventory.Path + ".")
		if s.Data == view.DataRemoved { // an edit would leave its data and its credentials there
			leave = advice.Say("If the host is not meant to be a member, finish its removal: %s", advice.RemoveMember(s.Host))
		}
		f := advice.Finding{Host: s.Host, Message: s.Host + " is in the inventory but is not a member",
			Advice: advice.Steps{leave,
				advice.Do(slices.Concat(clear, add)...).OnlyIf(s.Host + " is meant to be a member")}}
		switch {
		case v.Admin.DepartingHosts[s.Host] != "":
			f.Message += ": " + v.Admin.DepartingHosts[s.Host] + " was interrupted after it had removed the member"
			f.Cause = advice.KnownCause("A procedure was interrupted.")
			f.Advise(advice.Say("Run that command again."), f.Remedy().OnlyIf("that command has no further work"))
		case !s.Reachable:
			f.Message += ", and cannot be reached"
			f.Instruct("If the host is meant to be a member, bring it back and run status again.")
			f.Advise(f.Remedy().OnlyIf(s.Host + " will never come back"))
		case v.ServesOtherCluster(s):
			f.Message += ": it serves cluster " + view.ID(s.Owner.Cluster)
			f.Instruct("Remove it from " + v.Inventory.Path + ".")
			f.Recommend()
		case s.Data == view.DataRemoved:
			f.Message += ": " + health.DataProblem(v, s)
			f.Advise(f.Remedy().Losing(rules.UnconfirmedLoss(v)))
			f.Cause = advice.KnownCause("The member list no longer has the member whose data is on the host.")
		case s.Data == view.DataForeign:
			f.Message += ": " + health.DataProblem(v, s)
			f.Advise(f.Remedy().Losing(foreignDataLoss(s)))
		}
		if len(f.Commands()) > 0 && slices.ContainsFunc(outside, func(o view.MemberState) bool { return o.Reachable && health.DataNeedsRoot(v, o.Host) }) {
			f = needsRootFinding(f.Message) // that data may have to be set aside, and may be a last copy
			f.Host = s.Host
		}
		all = append(all, f)
	}
	return all
}

// strayMembers are the members that belong to no host of the inventory.
func strayMembers(v view.View) []census.Member {
	return census.MembersWhere(v, func(r census.Member) bool { return !r.InInventory })
}

// unlessRebooting makes the removal of a member depend on its host being gone, which only a person can know.
func unlessRebooting(f advice.Finding, name string) advice.Finding {
	f.Advise(advice.Say("If "+name+" is rebooting, wait. Otherwise bring it back."),
		f.Remedy().OnlyIf(name+" will never come back"))
	return f
}
