package sop

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// A restore removes the old configurations long before it writes the new ones, so the
// settings are recorded with the restore before its first change.

// formerMembers returns the configurations that the old members have left on the
// inventory's hosts: those in use, or else the copies kept when they were removed.
func (v View) formerMembers() (known []memberConfig, unknown []error) {
	conf := v.layout(anyHost).Conf
	var copies []memberConfig
	for _, spec := range v.reachableHosts() {
		name, facts := spec.Name, v.hostView(spec.Name).Facts
		ofMember := func(c settings.Config) bool { // and not what a package brings
			return slices.Contains(settings.Items(c.Values["initial-advertise-peer-urls"]), v.PeerURL(name))
		}
		switch c, err := v.settingsOn(name); {
		case err == nil && ofMember(c):
			known = append(known, memberConfig{name, c})
		case err != nil && facts.Files[conf].Exists:
			unknown = append(unknown, unknownSettings(name, err))
		default:
			if c, err := v.withPlannedUnit(name).assuming(conf, facts.Files[config.KeptPath(conf)].Content).resolve(); err == nil && ofMember(c) {
				copies = append(copies, memberConfig{name, c})
			}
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
	if c.values[quotaSetting] == "" {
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
	for _, name := range v.reachableNames() {
		needs = append(needs, carriesSettings(name, func(v View) carried {
			members, unknown := v.formerMembers()
			c := v.restoredSettings(name, members)
			c.unknown = unknown
			return c
		}))
	}
	return needs
}
