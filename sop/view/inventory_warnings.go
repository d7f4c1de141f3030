package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// InventoryWarnings returns the warnings of the inventory for display: each has the name of its file.
func (v View) InventoryWarnings() (all []inventory.Finding) {
	for _, f := range v.Inventory.Warnings {
		f.File = cmp.Or(f.File, v.Inventory.Path)
		all = append(all, f)
	}
	return all
}

// FilesWithVariables names the files that set some variables for the members, for advice to change one.
// A value in group_vars or host_vars may override one in the inventory's own file.
func FilesWithVariables(v View, variables ...string) string {
	loaded := v.Inventory.LoadedInventory
	if loaded == nil {
		return v.Inventory.Path
	}
	loaded.findMembers.Do(func() {
		report, _ := loaded.Inventory.Report(loaded.Group.Name) // it is empty without that group
		loaded.members = report.Members
	})
	if slices.Contains(variables, varname.Data) {
		variables = append(slices.Clip(variables), "etcd_data_dir") // its other name
	}
	var files []string
	for _, m := range loaded.members {
		for _, name := range variables {
			if file := m.Variables[name].File; file != "" {
				files = append(files, file)
			}
		}
	}
	slices.Sort(files)
	files = slices.Compact(files)
	if len(files) <= 1 {
		return cmp.Or(cmp.Or(files...), v.Inventory.Path)
	}
	return "the file that has the variable (" + strings.Join(files, ", ") + ")"
}
