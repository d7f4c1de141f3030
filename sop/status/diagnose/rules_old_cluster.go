package diagnose

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

const oldClusterID = "old-cluster"

func oldClusterRule() Rule {
	return Rule{ID: oldClusterID, Severity: advice.SeverityCritical, detect: oldCluster,
		Cause: advice.KnownCause("Hosts that a restore or a rebuild had given up are back. Once a majority of their members " +
			"runs, it serves as a second cluster, and a Patroni that connects to it can become a second primary.")}
}

// oldCluster returns one finding for all old members, so that their commands are printed together.
func oldCluster(v view.View) []advice.Finding {
	members := v.OldMembers.Found
	if len(members) == 0 {
		return nil
	}
	message := "etcd runs on " + view.JoinOldMembers(members) + ", and may be that of the old cluster"
	members = slices.DeleteFunc(slices.Clone(members), func(m view.OldMember) bool { return m.Cluster == 0 })
	if len(members) == 0 {
		return []advice.Finding{needsRootFinding(message)}
	}
	f := describeOldMembers(members)
	for _, m := range v.OldMembers.Found {
		if m.Cluster == 0 {
			seen := "etcd runs on " + m.Host + " too, but its cluster ID cannot be read"
			f.Evidence = append(f.Evidence, advice.SeenOn(m.Host, seen)...)
		}
	}
	var stops []advice.Command
	for _, m := range members {
		if m.Unit == "" {
			f.Add(m.Host+" cannot be inspected. Stop and disable etcd there by hand. Once SSH works, run %s",
				advice.StatusAsRoot())
			continue
		}
		waiver := safeguard.OnHost(safeguard.OwnData, m.Host)
		stops = append(stops, advice.RemoveMember(m.Host).WithWaivers(oldClusterID, waiver))
	}
	remedy := advice.Do(stops...).Losing(secondPrimaryLoss(v, members)).Afterwards()
	if slices.ContainsFunc(members, func(m view.OldMember) bool { return !m.IsProven }) {
		remedy = remedy.OnlyIf("this inventory's cluster has replaced that one, and those hosts have not been given to another")
		f.Evidence = append(f.Evidence, advice.SeenOn("", recordsToDelete(v, members)...)...)
	}
	f.Advise(remedy)
	return []advice.Finding{f}
}

func describeOldMembers(members []view.OldMember) advice.Finding {
	var f advice.Finding
	for _, m := range members {
		if m.Unit != "" {
			seen := fmt.Sprintf("%s on %s has data of cluster %s in %s", m.Unit, m.Host, view.ID(m.Cluster), m.DataDir)
			if m.DataDir == "" { // only root can read its configuration
				seen = fmt.Sprintf("%s on %s answers as a member of cluster %s", m.Unit, m.Host, view.ID(m.Cluster))
			}
			f.Evidence = append(f.Evidence, advice.SeenOn(m.Host, seen)...)
		}
	}
	running := slices.DeleteFunc(slices.Clone(members), func(m view.OldMember) bool { return !m.Runs })
	if len(running) > 0 {
		f.Message = "etcd of the old cluster runs on " + view.JoinOldMembers(running) + " (split brain)"
		return f
	}
	f.Severity = advice.SeverityWarning
	f.Message = "etcd of the old cluster is stopped on " + view.JoinOldMembers(members) +
		", but a reboot, another unit or a playbook can start it again"
	return f
}

// secondPrimaryLoss is empty if no Patroni can have used the old members.
func secondPrimaryLoss(v view.View, members []view.OldMember) string {
	if len(v.Wanted.Postgres) == 0 || !slices.ContainsFunc(members, func(m view.OldMember) bool { return m.Runs }) {
		return ""
	}
	return "the rows that only a second primary has, if there is one: its Patroni then follows this cluster's " +
		"leader, and may rewind it; see docs/tasks/lost-location.md to save them first, and to reinitialize it afterwards"
}

// recordsToDelete is for a cluster that was restored as a copy of one that goes on.
func recordsToDelete(v view.View, members []view.OldMember) (lines []string) {
	for _, m := range members {
		if lost, wasLost := view.LostHostNamed(v, m.Host); wasLost {
			lines = append(lines, "if etcd on "+m.Host+" is meant to run, delete "+lost.RecordPath)
		}
	}
	return lines
}

// uncheckedLostHosts names the hosts on which an old member may start unnoticed.
func uncheckedLostHosts(v view.View) (all []advice.Note) {
	for _, h := range v.OldMembers.Unreachable {
		all = append(all, advice.NoteOn(h.Name, "whether an old member runs on %s, which was given up and cannot be "+
			"reached; if it is gone for good, delete %s", h.Name, h.RecordPath))
	}
	for _, h := range v.OldMembers.Unidentified {
		all = append(all, advice.NoteOn(h.Name, "whether etcd on %s, which was given up, is an old member: "+
			"it runs or starts at boot, and its cluster ID cannot be read", h.Name))
	}
	return all
}
