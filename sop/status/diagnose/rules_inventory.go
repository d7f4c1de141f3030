package diagnose

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/view"
)

// severalClustersRule is reported alone. Every other rule takes the group for one cluster, and so would misjudge it.
func severalClustersRule() Rule {
	return Rule{ID: "several-clusters", Severity: advice.SeverityError,
		Cause: advice.KnownCause("One group of the inventory lists the hosts of several etcd clusters, as for several zones."),
		detect: func(v view.View) (all []advice.Finding) {
			for _, r := range plan.RefusalsIn(guard.GroupHasOneCluster().Holds(v)) {
				all = append(all, advice.Finding{Message: r.Found, Advice: advice.Steps{advice.Say("To go on, ").Join(r.Hint).Add(".")}})
			}
			return all
		}}
}

// inventoryRules are about the inventory file itself.
func inventoryRules() []Rule {
	return []Rule{
		{ID: "inventory-error", Severity: advice.SeverityError, detect: inventoryErrors,
			Cause: advice.KnownCause("The inventory has an error, and procedures refuse to run until it is corrected.")},
		severalClustersRule(),
		{ID: "inventory-clients-unknown", Severity: advice.SeverityWarning, detect: unknownClients,
			Cause: advice.KnownCause("Parts of the inventory that describe etcd's clients cannot be read. " +
				"Procedures that involve clients refuse to run.")},
		{ID: "data-dir-differs", Severity: advice.SeverityInfo, detect: DataDirDiffers,
			Cause: advice.KnownCause("A member keeps its data in a different directory than the inventory says.")},
		{ID: "layout-differs", Severity: advice.SeverityInfo, detect: LayoutDiffers,
			Cause: advice.KnownCause("A member has another unit, user, name or path than the inventory says.")},
		{ID: "rollout-unfinished", Severity: advice.SeverityWarning, detect: unfinishedRollouts,
			isUnfinishedChange: true,
			Cause: advice.KnownCause("A change of ports or directories was interrupted, " +
				"or a client still needs an old port.")},
		{ID: "playbook-undoes-value", Severity: advice.SeverityInfo, detect: undoneValues,
			Cause: advice.KnownCause("The tool that installed etcd would replace one of a member's values at " +
				"its next run.")},
		{ID: "member-outside-unit", Severity: advice.SeverityWarning, detect: membersOutsideUnits,
			explains: []string{safeguard.InUnit},
			Cause: advice.KnownCause("A member was started by hand. systemd cannot stop it, " +
				"and does not start it again after a crash.")},
	}
}

func unknownClients(v view.View) (all []advice.Finding) {
	for _, f := range v.InventoryWarnings() {
		if f.Clients {
			all = append(all, advice.Finding{Message: f.String(),
				Advice: advice.Steps{advice.Say("Follow the advice in parentheses."),
					advice.Do(advice.Run(advice.TargetInventoryCheck))}})
		}
	}
	return all
}

// DataDirDiffers finds the conflicts between the inventory and a host that affect where the data is.
func DataDirDiffers(v view.View) []advice.Finding {
	pending := notRolledOut(v, varname.Data, varname.WALDir)
	var dangers []advice.Note
	for _, u := range view.UnmovedData(v) {
		dangers = append(dangers, u.Note())
	}
	for i := range pending {
		parts := append([]string{pending[i].Message}, plan.FormatNotes(v, dangers...)...)
		pending[i].Message = strings.Join(parts, "; ")
	}
	return append(pending, contradictionFindings(v, true)...)
}

// canCompareWithInventory reports whether the inventory's values are those that were written. An
// invalid value is read as its default.
func canCompareWithInventory(v view.View) bool { return len(v.Inventory.Faults) == 0 }

// notRolledOut returns one finding for the changes of some variables, with both ways to end it. Without a
// quorum nothing can be rolled out.
func notRolledOut(v view.View, variables ...string) []advice.Finding {
	changes := v.PendingChangesOf(variables...)
	if len(changes) == 0 || !v.Linear || !canCompareWithInventory(v) {
		return nil
	}
	cause := "The inventory has other values than the members. If it is right, roll them out. " +
		"If the members are right, put their values in " + view.FilesWithVariables(v, variables...) + "."
	if v.RolloutHasBegun() {
		cause = "A rollout of the inventory's values has begun, and is not finished."
	}
	return []advice.Finding{{
		Severity: advice.SeverityWarning,
		Message:  "a change is not rolled out: " + strings.Join(view.DescribeChanges(changes), "; "),
		Cause:    advice.KnownCause(cause),
		Advice:   advice.Steps{advice.Do(advice.RollOut())},
	}}
}

func unfinishedRollouts(v view.View) []advice.Finding {
	if !v.Linear || len(view.PendingChanges(v)) > 0 {
		return nil
	}
	hosts := rollout.UnfinishedRollouts(v)
	if len(hosts) == 0 {
		return abandonedWorkingDirs(v)
	}
	return []advice.Finding{{
		Message: "an old port is still open, or old data is not set aside, on " + strings.Join(hosts, ", "),
		Advice:  advice.Steps{advice.Do(advice.RollOut())},
	}}
}

// LayoutDiffers finds the other conflicts between the inventory and a host's installation, and hosts
// whose member is in another unit.
func LayoutDiffers(v view.View) []advice.Finding {
	all := append(notRolledOut(v, varname.MemberName), contradictionFindings(v, false)...)
	for _, h := range v.Wanted.Hosts {
		if found := v.DiscoveryOn(h.Name); found != nil && !found.Own() && !found.Opaque && len(found.Others) > 0 {
			all = append(all, advice.Finding{Host: h.Name,
				Severity: advice.SeverityWarning,
				Message:  fmt.Sprintf("%s on %s has no member, but there is one in %s", found.Unit, h.Name, strings.Join(found.Others, " and in ")),
				Advice: advice.Steps{advice.Say("If that is this cluster's member, set etcd_systemd_unit to its unit in " +
					view.FilesWithVariables(v, varname.SystemdUnit) + "."),
					advice.Do(advice.Run(advice.TargetInventoryCheck))}})
		}
	}
	return all
}

func contradictionFindings(v view.View, aboutData bool) (all []advice.Finding) {
	if !canCompareWithInventory(v) {
		return nil
	}
	for _, c := range view.LayoutConflicts(v) {
		canBeRolledOut := v.Linear && (c.AffectsData() || c.Variable == varname.MemberName)
		if c.AffectsData() == aboutData && !canBeRolledOut {
			all = append(all, advice.Finding{Host: c.Host, Message: c.String(),
				Advice: advice.Steps{advice.Say("Correct or remove " + c.Variable + " in the inventory or its group_vars and host_vars. Procedures follow the host, but a new member gets the inventory's value."),
					advice.Do(advice.Run(advice.TargetInventoryCheck))}})
		}
	}
	return all
}

func inventoryErrors(v view.View) (all []advice.Finding) {
	for _, text := range v.Inventory.Faults {
		all = append(all, advice.Finding{Message: text,
			Advice: advice.Steps{advice.Say("Correct " + v.Inventory.Path + ".")}})
	}
	return all
}
