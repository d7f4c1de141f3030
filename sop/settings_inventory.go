package sop

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

const extraConfig = "etcd_extra_config"

// An inventorySetting is a setting that has an inventory variable of its own.
type inventorySetting struct {
	variable, key string
	value         int64
}

func (v View) inventoryVariables() []inventorySetting {
	return []inventorySetting{
		{"etcd_election_timeout", electionSetting, int64(v.Wanted.ElectionMs)},
		{"etcd_heartbeat_interval", heartbeatSetting, int64(v.Wanted.HeartbeatMs)},
		{"etcd_quota_backend_bytes", quotaSetting, v.Wanted.QuotaBytes},
	}
}

// wantedSettings are those that the inventory sets explicitly for a host. A variable's
// default is no wish to change a member. An empty value asks for etcd's default.
func (v View) wantedSettings(name string) (settings.Values, error) {
	values, err := settings.Requested(v.Wanted.ExtraConfig)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", extraConfig, err)
	}
	for key, text := range values {
		values[key] = v.forHost(name, settings.Lookup(key), text)
	}
	for _, s := range v.inventoryVariables() {
		if slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return !h.IsSet(s.variable) }) {
			continue
		}
		if _, twice := values[s.key]; twice {
			return nil, fmt.Errorf("%s is set both by %s and in %s", s.key, s.variable, extraConfig)
		}
		values[s.key] = strconv.FormatInt(s.value, 10)
	}
	return values, nil
}

// foundingSettings are those of a member of a new cluster: Pigsty's, and the inventory's.
func (v View) foundingSettings(name string) settings.Values {
	values := settings.Values{"auto-compaction-mode": "periodic", "auto-compaction-retention": "24h"}
	for _, s := range v.inventoryVariables() {
		values[s.key] = strconv.FormatInt(s.value, 10)
	}
	if l := v.layout(name); l.TLS {
		values[clientCASetting], values[peerCASetting] = l.CA, l.CA
	}
	wanted, _ := v.wantedSettings(name) // inventory-settings reports the error
	return withOverrides(values, wanted)
}

func withOverrides(values, overrides settings.Values) settings.Values {
	all := settings.Values{}
	maps.Copy(all, values)
	maps.Copy(all, overrides)
	maps.DeleteFunc(all, func(_, text string) bool { return text == "" })
	return all
}

// inventorySettings: the settings in the inventory are valid.
func inventorySettings() Safeguard {
	return Safeguard{Name: "inventory-settings", Show: "grep -A 9 etcd_extra_config INVENTORY",
		Holds: func(v View) error {
			for _, h := range v.Wanted.Hosts {
				if _, err := v.wantedSettings(h.Name); err != nil {
					return &Refusal{Found: err.Error(), Needed: "settings that etcd knows", Hint: "correct " + v.Inventory.Path}
				}
			}
			return nil
		}}
}

// foundingNeeds are the safeguards on the settings of a new cluster.
func foundingNeeds(v View) []Safeguard {
	needs := []Safeguard{inventorySettings()}
	for _, name := range v.reachableNames() {
		if wanted, _ := v.wantedSettings(name); len(wanted) == 0 {
			continue
		}
		s := inventorySettings()
		s.Holds = func(v View) error {
			return cmp.Or(v.usable(name, v.foundingSettings(name)), v.canHave(name, carried{values: v.foundingSettings(name)}))
		}
		needs = append(needs, s)
	}
	return needs
}

// usable refuses settings with which the member on a host would not start, or that it would ignore.
func (v View) usable(name string, values settings.Values) error {
	refusal := func(format string, args ...any) error {
		return &Refusal{Host: name, Found: fmt.Sprintf(format, args...), Needed: "settings that etcd can run with", Hint: "correct " + v.Inventory.Path}
	}
	const longestElection = 50000 // etcd's limit, in milliseconds
	if election, heartbeat := numberIn(values, electionSetting), numberIn(values, heartbeatSetting); heartbeat <= 0 || election < 5*heartbeat || election > longestElection {
		return refusal("%s would be %d with a %s of %d; it must be at least five times that, and at most %d", electionSetting, election, heartbeatSetting, heartbeat, longestElection)
	}
	wanted, _ := v.wantedSettings(name)
	for _, key := range wanted.Names() {
		if address := v.foreignAddress(name, wanted[key]); address != "" && settings.Lookup(key).Type == settings.URLs {
			return refusal("%s has %s, which is not the address of %s; write %s for each member's own", key, address, name, ownAddress)
		}
	}
	h := v.hostView(name)
	for _, f := range namedFiles(v.layout(name), wanted) {
		if h.Facts.Sums[f.path] == "" {
			return cmp.Or(v.hiddenOn(name, f.path), error(&Refusal{Host: name, Found: fmt.Sprintf("%s names %s, which is not on %s", f.key, f.path, name),
				Needed: "the files that settings name", Hint: "put it on every member's host first"}))
		}
	}
	for _, line := range []string{"3.6", "3.7"} {
		gone := config.Gone(line)
		for _, key := range wanted.Names() {
			if instead, removed := gone[key]; removed && wanted[key] != "" && h.Facts.Etcd.Version != "" && minor(h.Facts.Etcd.Version) >= line {
				return refusal("etcd %s on %s ignores %s; its replacement is %s", h.Facts.Etcd.Version, name, key, orNone(instead))
			}
		}
	}
	return nil
}
