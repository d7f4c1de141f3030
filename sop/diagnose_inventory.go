package sop

// inventoryRules are about the inventory file itself.
func inventoryRules() []rule {
	return []rule{
		{id: "inventory-error", severity: SeverityError, detect: inventoryErrors,
			cause: "The inventory has an error, and procedures refuse to run until it is corrected."},
		{id: "inventory-clients-unknown", severity: SeverityWarning, detect: unknownClients,
			cause: "The inventory leaves clients of etcd unknown, and procedures that involve clients refuse to run."},
		{id: "data-dir-differs", severity: SeverityWarning, detect: dataDirDiffers,
			cause: "A member keeps its data in a different directory than the inventory says."},
	}
}

func unknownClients(v View) (all []finding) {
	for _, f := range v.Inventory.Warnings {
		if f.Clients {
			all = append(all, finding{message: f.String(), manual: "Follow the advice in parentheses.", remedy: []advice{runTarget("inventory:check")}})
		}
	}
	return all
}

func dataDirDiffers(v View) (all []finding) {
	for _, h := range v.Wanted.Hosts {
		if text := v.misplacedData(h.Name); text != "" && v.holdsData(h.Name) {
			all = append(all, finding{host: h.Name, message: text, manual: "Set etcd_data and etcd_wal_dir for this host to the " +
				"directories that the member uses.", remedy: []advice{runTarget("inventory:check")}})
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
