package sop

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// A restore removes the old configurations long before it writes the new ones, so the
// settings are recorded with the restore before its first change.

// formerMembers returns the configurations that the old members have left on the
// inventory's hosts: those in use, or else the copies kept when they were removed.
func (v View) formerMembers() (known []memberConfig, unknown []error) {
	var copies []memberConfig
	for _, name := range v.reachableNames() {
		in, hv := v.installation(name), v.hostView(name)
		switch {
		case in.Problem != nil && hv.Facts.Files[in.Conf].Exists:
			unknown = append(unknown, unknownSettings(name, in.Problem))
		case in.Origin == member.FromHost:
			known = append(known, memberConfig{name, settings.Config{Values: hv.found.Values}})
		case in.Origin == member.FromCopies:
			copies = append(copies, memberConfig{name, settings.Config{Values: hv.found.Values}})
		}
	}
	if len(known) == 0 {
		known = copies
	}
	return known, unknown
}

// restoredSettings are those of the old members, overridden by what the inventory sets.
func (v View) restoredSettings(name string, members []memberConfig) carried {
	if len(members) == 0 {
		return carried{values: v.foundingSettings(name)}
	}
	c := v.carry(name, members)
	if c.values[quotaSetting] == "" && v.Wanted.IsSet("etcd_seq") { // as the current Pigsty would
		c.values[quotaSetting] = v.foundingSettings(name)[quotaSetting]
	}
	wanted, _ := v.wantedSettings(name) // inventory-settings reports the error
	c.values = withOverrides(c.values, wanted)
	c.differences = slices.DeleteFunc(c.differences, func(d difference) bool {
		_, settled := wanted[d.key]
		return settled && !d.inFile
	})
	return c
}

// recordSettings notes the settings of the new members in a restore that begins.
func (r *Restoring) recordSettings(v View) {
	members, _ := v.formerMembers()
	r.Settings = map[string]map[string]string{}
	for _, h := range v.Wanted.Hosts {
		c := v.restoredSettings(h.Name, members)
		r.Settings[h.Name], r.SettingsFrom = c.values, c.from
	}
}

// settingsOf returns the settings of a restored member. What the inventory sets counts
// even if it was changed after the restore began, so that a rerun can correct a setting.
func (r Restoring) settingsOf(v View, name string) settings.Values {
	recorded, ok := r.Settings[name]
	if !ok { // the first release recorded none
		return v.foundingSettings(name)
	}
	wanted, _ := v.wantedSettings(name) // inventory-settings reports the error
	return withOverrides(recorded, wanted)
}

// settingsNeeds are the safeguards on the settings of the restored members.
func (r Restoring) settingsNeeds(v View) []Safeguard {
	needs := []Safeguard{inventorySettings()}
	if begun := v.Admin.Restoring; begun != nil && begun.Token == r.Token {
		return needs // they were checked when they were recorded
	}
	v.Admin.Restoring = &r
	for _, name := range v.reachableNames() {
		needs = append(needs, plainUnit(v, Install{Host: name, State: config.StateNew, Token: r.Token})...)
		needs = append(needs, carriesSettings(name, func(v View) carried {
			members, unknown := v.formerMembers()
			c := v.restoredSettings(name, members)
			c.unknown = unknown
			return c
		}))
	}
	return needs
}
