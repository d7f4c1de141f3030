package target

import "slices"

// IsForDevelopers reports whether the target works only in a clone of etcdrill.
func (t Target) IsForDevelopers() bool {
	return slices.ContainsFunc(developTargets(), func(d Target) bool { return d.Name == t.Name })
}

// IsImportable reports whether the target has a function in cmd/targets. The others are about etcdrill
// itself, and many magefiles have functions of their own with these names.
func (t Target) IsImportable() bool {
	return !t.IsForDevelopers() && !slices.Contains([]string{"bench", "help", "version", "completion"}, t.Name)
}

// ReadsInventory reports whether the target works on the inventory that INVENTORY or -i selects.
func (t Target) ReadsInventory() bool {
	return t.Site || slices.Contains([]string{"inventory:check", "sudoers", "history"}, t.Name)
}

// OnlyReads reports whether a call changes no cluster and no lab. A target that is not listed here counts as a change.
func (t Target) OnlyReads(given Flags) bool {
	switch t.Name {
	case "status", "history", "alarm:list", "inventory:check", "inventory:init", "sudoers", "lab:list", "lab:logs", "lab:doctor",
		"fault:list", "scenario:list", "help", "version", "completion":
		return true
	case "clientEnv":
		return !given.Bool("install") && !given.Bool("check")
	}
	return false
}
