package sop

import (
	"fmt"
	"strings"
)

// inventoryRules are about the inventory file itself.
func inventoryRules() []rule {
	return []rule{
		{id: "inventory-error", severity: SeverityError, detect: inventoryErrors,
			cause: "The inventory has an error, and procedures refuse to run until it is corrected."},
		{id: "inventory-clients-unknown", severity: SeverityWarning, detect: unknownClients,
			cause: "The inventory leaves clients of etcd unknown, and procedures that involve clients refuse to run."},
		{id: "data-dir-differs", severity: SeverityWarning, detect: dataDirDiffers,
			cause: "A member keeps its data in a different directory than the inventory says."},
		{id: "layout-differs", severity: SeverityWarning, detect: layoutDiffers,
			cause: "A member has another unit, user, name or path than the inventory says."},
	}
}

func unknownClients(v View) (all []finding) {
	for _, f := range v.Inventory.Warnings {
		if f.Clients {
			all = append(all, finding{message: f.String(), manual: "Follow the advice in parentheses.", remedy: []advice{runTarget(targetInventoryCheck)}})
		}
	}
	return all
}

func dataDirDiffers(v View) []finding { return contradictionFindings(v, true) }

func layoutDiffers(v View) []finding {
	all := contradictionFindings(v, false)
	for _, h := range v.Wanted.Hosts {
		if found := v.hostView(h.Name).found; found != nil && !found.Own() && !found.Opaque && len(found.Others) > 0 {
			all = append(all, finding{host: h.Name, message: fmt.Sprintf("%s on %s has no member, but there is one in %s", found.Unit, h.Name, strings.Join(found.Others, " and in ")),
				manual: "If that is this cluster's member, set etcd_systemd_unit to its unit in " + v.Inventory.Path + ".", remedy: []advice{runTarget(targetInventoryCheck)}})
		}
	}
	return all
}

func contradictionFindings(v View, aboutData bool) (all []finding) {
	for _, c := range contradictions(v) {
		if c.aboutData() == aboutData {
			all = append(all, finding{host: c.host, message: c.String(), remedy: []advice{runTarget(targetInventoryCheck)},
				manual: "Correct or remove " + c.variable + " in the inventory or its group_vars and host_vars. Procedures follow the host, but a new member gets the inventory's value."})
		}
	}
	return all
}

func inventoryErrors(v View) (all []finding) {
	for _, text := range v.Inventory.Faults {
		all = append(all, finding{message: text, manual: "Correct " + v.Inventory.Path + "."})
	}
	return all
}
