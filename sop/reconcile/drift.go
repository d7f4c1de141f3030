package reconcile

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Drift is a setting in which the members differ from each other, and for which the inventory has no value.
// No command removes it, because only a person knows which value is right.
type Drift struct {
	Text     string
	Variable string // of the inventory, which would decide it
}

// Drifts compares the members that stay.
func Drifts(v view.View) (all []Drift) {
	staying := stayingHosts(v)
	members := view.MembersWhere(v, func(m view.Member) bool { return slices.Contains(staying, v.HostOf(m)) })
	configs, _ := plan.ReadMemberConfigs(v, members) // Safeguards refuses a host that cannot be read
	_, differences := plan.CommonSettings(v, configs)
	edits := settingEdits(v)
	for _, d := range differences {
		isDecided := slices.ContainsFunc(edits, func(e settingEdit) bool { return e.key.Name == d.Key })
		if !d.InFile && !isDecided {
			all = append(all, Drift{Text: d.Text, Variable: plan.VariableOfSetting(v, d.Key)})
		}
	}
	return all
}

// Advice says how to end it.
func (d Drift) Advice() string {
	return "put the right value into " + d.Variable + " in the inventory, and apply that"
}
