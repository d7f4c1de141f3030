package diagnose

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// inventoryRules are about the inventory file itself.
func inventoryRules() []Rule {
	return []Rule{
		{ID: "inventory-error", Severity: advice.SeverityError, detect: inventoryErrors,
			Cause: "The inventory has an error, and procedures refuse to run until it is corrected."},
		{ID: "inventory-clients-unknown", Severity: advice.SeverityWarning, detect: unknownClients,
			Cause: "The inventory leaves clients of etcd unknown, and procedures that involve clients refuse to run."},
		{ID: "data-dir-differs", Severity: advice.SeverityInfo, detect: DataDirDiffers,
			Cause: "A member keeps its data in a different directory than the inventory says."},
		{ID: "layout-differs", Severity: advice.SeverityInfo, detect: LayoutDiffers,
			Cause: "A member has another unit, user, name or path than the inventory says."},
	}
}

func unknownClients(v view.View) (all []advice.Finding) {
	for _, f := range v.Inventory.Warnings {
		if f.Clients {
			all = append(all, advice.Finding{Message: f.String(), Manual: "Follow the advice in parentheses.", Remedy: []advice.Command{advice.Run(advice.TargetInventoryCheck)}})
		}
	}
	return all
}

// DataDirDiffers finds the conflicts between the inventory and a host that affect where the data is.
func DataDirDiffers(v view.View) []advice.Finding { return contradictionFindings(v, true) }

// LayoutDiffers finds the other conflicts between the inventory and a host's installation, and hosts
// whose member is in another unit.
func LayoutDiffers(v view.View) []advice.Finding {
	all := contradictionFindings(v, false)
	for _, h := range v.Wanted.Hosts {
		if found := view.DiscoveryOn(v, h.Name); found != nil && !found.Own() && !found.Opaque && len(found.Others) > 0 {
			all = append(all, advice.Finding{Host: h.Name, Severity: advice.SeverityWarning, Message: fmt.Sprintf("%s on %s has no member, but there is one in %s", found.Unit, h.Name, strings.Join(found.Others, " and in ")),
				Manual: "If that is this cluster's member, set etcd_systemd_unit to its unit in " + v.Inventory.Path + ".", Remedy: []advice.Command{advice.Run(advice.TargetInventoryCheck)}})
		}
	}
	return all
}

func contradictionFindings(v view.View, aboutData bool) (all []advice.Finding) {
	for _, c := range view.LayoutConflicts(v) {
		if c.AffectsData() == aboutData {
			all = append(all, advice.Finding{Host: c.Host, Message: c.String(), Remedy: []advice.Command{advice.Run(advice.TargetInventoryCheck)},
				Manual: "Correct or remove " + c.Variable + " in the inventory or its group_vars and host_vars. Procedures follow the host, but a new member gets the inventory's value."})
		}
	}
	return all
}

func inventoryErrors(v view.View) (all []advice.Finding) {
	for _, text := range v.Inventory.Faults {
		all = append(all, advice.Finding{Message: text, Manual: "Correct " + v.Inventory.Path + "."})
	}
	return all
}
