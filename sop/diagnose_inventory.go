package sop

// inventoryRules are about the inventory file itself.
func inventoryRules() []rule {
	return []rule{
		{id: "inventory-error", severity: SeverityError, detect: inventoryErrors,
			cause: "The inventory has an error, and procedures refuse to run until it is corrected."},
	}
}

func inventoryErrors(v View) (all []finding) {
	for _, text := range v.Inventory.Faults {
		all = append(all, finding{message: text, manual: "Correct " + v.Inventory.Path + "."})
	}
	return all
}
