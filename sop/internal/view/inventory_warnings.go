package view

import (
	"cmp"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// InventoryWarnings returns the warnings of the inventory for display: each has the name of its file.
func InventoryWarnings(v View) (all []inventory.Finding) {
	for _, f := range v.Inventory.Warnings {
		f.File = cmp.Or(f.File, v.Inventory.Path)
		all = append(all, f)
	}
	return all
}
