package step

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A restore removes the old configurations long before it writes the new ones, so the
// settings are recorded with the restore before its first change.

// RecordRestoreSettings notes the settings of the new members in a restore that begins.
func RecordRestoreSettings(r *view.Restoring, v view.View) {
	members, _ := plan.FormerMemberConfigs(v)
	r.Settings = map[string]map[string]string{}
	for _, h := range v.Wanted.Hosts {
		c := plan.InheritedSettings(v, h.Name, members)
		r.Settings[h.Name], r.SettingsFrom = c.Values, c.From
	}
}

// RestoreSettingsSafeguards are the safeguards on the settings of the restored members.
func RestoreSettingsSafeguards(r view.Restoring, v view.View) []plan.Safeguard {
	needs := []plan.Safeguard{InventorySettingsValid()}
	if begun := v.Admin.Restoring; begun != nil && begun.Token == r.Token {
		return needs // they were checked when they were recorded
	}
	v.Admin.Restoring = &r
	for _, name := range guard.ReachableHostNames(v) {
		conf := plan.Install{Host: name, State: config.StateNew, Token: r.Token}
		needs = slices.Concat(needs, UnitHasOwnIdentity(v, conf), guard.CanListen(v, conf))
		needs = append(needs, acceptsSettings(name, func(v view.View) plan.CarriedSettings {
			members, unknown := plan.FormerMemberConfigs(v)
			c := plan.InheritedSettings(v, name, members)
			c.Unknown = unknown
			return c
		}))
	}
	return needs
}
