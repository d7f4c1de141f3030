package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// The diagnoses in this file are repaired by adding or removing members.

func membershipRules() []Rule {
	pending := memberSafeguards("nothing-pending", "inventory-agrees", "references-reachable", "known-host")
	drift := []string{"inventory-agrees", "references-reachable", "reachable", "blank-host"}
	return []Rule{
		{ID: "member-unstarted", Severity: advice.SeverityError, explains: pending, detect: unstartedMembers,
			Cause: "A member was added and has not joined; it blocks every other membership change."},
		{ID: "learner-left", Severity: advice.SeverityError, explains: pending, detect: leftoverLearners,
			Cause: "A learner was added and neither promoted nor removed; it blocks every other membership change."},
		{ID: "member-not-in-inventory", Severity: advice.SeverityError, explains: memberSafeguards(drift...), detect: membersNotInInventory,
			Cause: "The member was added by other means, or this copy of the inventory is outdated."},
		{ID: "host-not-member", Severity: advice.SeverityError, explains: append(drift, "one-cluster", "member-data"), detect: hostsNotMembers,
			Cause: "The host's member was removed or never added, or this copy of the inventory is outdated."},
	}
}

func foreignData(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: fmt.Sprintf("%s has data of cluster %s, and this is cluster %s (cluster ID mismatch)", s.Host, view.ID(s.Owner.Cluster), view.ID(view.OwnClusterID(v))),
		Manual: "Check that you no longer need cluster " + view.ID(s.Owner.Cluster) + ".", Loses: "nothing of this cluster; the other cluster's data on " + s.Host + " is set aside", Remedy: AdviseRebuildMembers(v)}
	if c, _ := view.CopyOn(v, s.Host); c.ContainedIn != 0 {
		f.Cause, f.Manual = "The host serves an earlier state of this cluster's data under another ID, as after a restore on that host alone.", ""
	}
	if view.ServesOtherCluster(v, s) || !s.Reachable {
		f.Manual = fmt.Sprintf("The host is in use by another cluster. Remove its member from this cluster with etcdctl member remove "+
			"%s, and remove the host from the inventory.", view.ID(s.Member.ID))
		f.Loses, f.Remedy = "", nil
	}
	return f
}

func dataMissing(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Remedy: AdviseRebuildMembers(v)}
	switch {
	case s.Data == view.DataMissing:
		f.Message = fmt.Sprintf("the member on %s has no data in %s", s.Host, strings.Join(view.DataDirs(v.Spec(s.Host)), " or "))
		f.Manual = "If its data disk is not mounted, mount it and run status again."
	case s.Data == view.DataRemoved && (!s.Listed || s.Member.ID == s.Owner.Member):
		f.Message = fmt.Sprintf("%s has the data of member %s, which was removed from the cluster", s.Host, view.ID(s.Owner.Member))
	case s.Data == view.DataRemoved:
		f.Message = fmt.Sprintf("%s has the data of member %s, but its member is %s", s.Host, view.ID(s.Owner.Member), view.ID(s.Member.ID))
	default:
		f.Message = "the member on " + s.Host + " has lost raft entries that it had acknowledged"
	}
	if s.Crash.Line != "" {
		f.Message += ": " + s.Crash.Line
	}
	return f
}

func dataDamaged(v view.View, s view.MemberState) *advice.Finding {
	return &advice.Finding{Message: exitMessage(s), Remedy: AdviseRebuildMembers(v)}
}

// hostFor returns the host of the inventory that a member belongs to.
func hostFor(v view.View, m view.Member) (view.MemberState, bool) {
	on := view.MemberStatesWhere(v, func(s view.MemberState) bool { return s.Listed && s.Member.ID == m.ID })
	if len(on) == 0 {
		return view.MemberState{Host: v.HostOf(m)}, false
	}
	return on[0], true
}

func unstartedMembers(v view.View) (all []advice.Finding) {
	for _, m := range view.MembersWhere(v, func(m view.Member) bool { return !m.Started() && !v.Alive(m) }) {
		s, wanted := hostFor(v, m)
		if wanted && s.IsExpected(v) && !m.Learner { // it has data, so a rule for members applies
			continue
		}
		f := advice.Finding{Host: s.Host, Message: guard.DescribeMembers([]view.Member{m}) + " has never joined"}
		if s.Crash.Line != "" {
			f.Message += ": " + s.Crash.Line
		}
		switch {
		case !v.Linear:
		case wanted && !s.HasWrongPeerURL(v) && s.Reachable:
			again := append(adviseClearHost(v, s), adviseAddition(v, s.Host))
			if f.Remedy = again; s.Crash.Kind == view.CrashNone && !s.HasLostData() || s.Data == view.DataMissing {
				f.Remedy = firstAccepted(v, []advice.Command{adviseAddition(v, s.Host)}, again)
			}
		default:
			f.Remedy = []advice.Command{adviseRemoval(v, m)}
		}
		all = append(all, f)
	}
	return all
}

func leftoverLearners(v view.View) (all []advice.Finding) {
	for _, m := range view.MembersWhere(v, func(m view.Member) bool { return m.Learner && (m.Started() || v.Alive(m)) }) {
		s, wanted := hostFor(v, m)
		f := advice.Finding{Host: s.Host, Message: guard.DescribeMembers([]view.Member{m}) + " was not promoted", Remedy: []advice.Command{adviseRemoval(v, m)}}
		switch {
		case v.Alive(m) && guard.HasStandardPeerURL(v, m):
			f.Manual = "If the member is not wanted, run " + guard.RemoveCommand(v, m) + " instead."
			f.Remedy = firstAccepted(v, []advice.Command{adviseAddition(v, s.Host)}, f.Remedy)
		case wanted && s.Reachable && !s.HasWrongPeerURL(v): // a rule for members brings it back
			f.Remedy, f.Manual = nil, "Bring it back as described above, or run "+guard.RemoveCommand(v, m)+"."
		default:
			f.Message += ", and does not answer"
		}
		all = append(all, f)
	}
	return all
}

func membersNotInInventory(v view.View) (all []advice.Finding) {
	if health.InventoryURLMismatch(v) != "" || health.HasSplitBrain(v) {
		return nil
	}
	for _, m := range view.MembersWhere(v, func(m view.Member) bool { return !view.IsJoining(m) }) {
		s, wanted := hostFor(v, m)
		if wanted {
			continue
		}
		f := advice.Finding{Host: s.Host, Message: guard.DescribeMembers([]view.Member{m}) + " is not in the inventory", Manual: "If there is a newer copy of the inventory, use that instead."}
		switch {
		case v.Alive(m) && guard.SameHash().Holds(v) != nil: // addMember would refuse, and the repair needs its host
			f.Manual += " Otherwise add " + s.Host + " to the inventory."
		case !v.Alive(m) && v.Linear && (!v.Votes().HasQuorum() || slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.Leader == m.ID })):
			f.Message += ", and does not answer"
			f.Manual = "It may be part of the quorum that serves. Repair the network between the admin host and " + s.Host + ", and add " + s.Host + " to the inventory."
		case v.Alive(m) && guard.HasStandardPeerURL(v, m):
			f.Remedy = []advice.Command{adviseAddition(v, s.Host)}
		case v.Alive(m):
			f.Manual = "Add its host to the inventory, with the etcd_peer_port that it uses."
		case v.Linear:
			f.Message += ", and does not answer"
			f.Manual, f.OnlyIf, f.Remedy = "If its host is rebooting, wait. Otherwise bring it back.", s.Host+" will never come back", []advice.Command{adviseRemoval(v, m)}
		}
		all = append(all, f)
	}
	return all
}

func hostsNotMembers(v view.View) (all []advice.Finding) {
	if !v.Linear || health.InventoryURLMismatch(v) != "" || health.HasSplitBrain(v) {
		return nil
	}
	outside := view.MemberStatesWhere(v, func(s view.MemberState) bool { return !s.Listed })
	var clear, add []advice.Command
	var later []string
	for _, s := range slices.Backward(outside) {
		switch {
		case !s.Reachable, view.DepartingHosts(v.Admin)[s.Host] != "":
			clear = append(clear, waiveOtherDifferences(v, step.SkippingClients(v, advice.Run(advice.TargetRemoveMember, s.Host), s.Host), s.Host))
			continue
		case view.ServesOtherCluster(v, s):
			continue
		case s.Data == view.DataRemoved || s.Data == view.DataForeign || s.Unit.Runs():
			clear = append(clear, adviseClearHost(v, s)...)
		}
		add = append([]advice.Command{advice.Run(advice.TargetAddMember, s.Host)}, add...)
		if add[0] = step.SkippingClients(v, add[0], s.Host); len(later) > 0 || slices.ContainsFunc(outside, func(s view.MemberState) bool { return view.ServesOtherCluster(v, s) }) || len(strayMembers(v)) > 0 {
			add[0] = add[0].WithWaivers("status", "inventory-agrees")
		}
		later = append(later, s.Host)
	}
	for _, s := range outside {
		f := advice.Finding{Host: s.Host, Message: s.Host + " is in the inventory but is not a member", Remedy: slices.Concat(clear, add),
			Manual: "If the host is not meant to be a member, remove it from " + v.Inventory.Path + " instead."}
		switch {
		case view.DepartingHosts(v.Admin)[s.Host] != "":
			f.Message, f.Manual = f.Message+": "+view.DepartingHosts(v.Admin)[s.Host]+" was interrupted after it had removed the member", "If that command has further work, run it again instead."
		case !s.Reachable:
			f.Message, f.Manual = f.Message+", and cannot be reached", "If the host is meant to be a member, bring it back and run status again."
		case view.ServesOtherCluster(v, s):
			f.Message, f.Manual, f.Remedy = f.Message+": it serves cluster "+view.ID(s.Owner.Cluster), "Remove it from "+v.Inventory.Path+".", nil
		case s.Data == view.DataRemoved:
			f.Message += fmt.Sprintf(": its member %s has been permanently removed", view.ID(s.Owner.Member))
			f.Loses = engine.UnconfirmedLoss(v)
		case s.Data == view.DataForeign:
			f.Message, f.Loses = f.Message+": it has data of cluster "+view.ID(s.Owner.Cluster), "nothing of this cluster; the other cluster's data on "+s.Host+" is set aside"
		}
		if len(f.Remedy) > 0 && slices.ContainsFunc(outside, func(o view.MemberState) bool { return o.Reachable && health.DataNeedsRoot(v, o.Host) }) {
			f = needsRootFinding(f.Message) // that data may have to be set aside, and may be a last copy
			f.Host = s.Host
		}
		all = append(all, f)
	}
	return all
}

// strayMembers are the members that belong to no host of the inventory.
func strayMembers(v view.View) []view.Member {
	return view.MembersWhere(v, func(m view.Member) bool { _, wanted := hostFor(v, m); return !wanted })
}
