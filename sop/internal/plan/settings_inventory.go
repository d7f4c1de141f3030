package plan

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/varname"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// ExtraConfigVariable is the inventory variable that holds additional etcd settings.
const ExtraConfigVariable = "etcd_extra_config"

// An inventorySetting is a setting that has an inventory variable of its own.
type inventorySetting struct {
	variable, key string
	value         int64
}

func inventoryVariables(v view.View) []inventorySetting {
	return []inventorySetting{
		{varname.ElectionTimeout, ElectionSetting, int64(v.Wanted.ElectionMs)},
		{varname.HeartbeatInterval, HeartbeatSetting, int64(v.Wanted.HeartbeatMs)},
		{varname.QuotaBackendBytes, QuotaSetting, v.Wanted.QuotaBytes},
	}
}

// WantedSettings are those that the inventory sets explicitly for a host. A variable's
// default is no wish to change a member. An empty value asks for etcd's default.
func WantedSettings(v view.View, name string) (settings.Values, error) {
	values, err := settings.Requested(v.Wanted.ExtraConfig)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", ExtraConfigVariable, err)
	}
	for key, text := range values {
		values[key] = fillPlaceholders(v, name, settings.Lookup(key), text)
	}
	for _, s := range inventoryVariables(v) {
		if slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return !h.IsSet(s.variable) }) {
			continue
		}
		if _, twice := values[s.key]; twice {
			return nil, fmt.Errorf("%s is set both by %s and in %s", s.key, s.variable, ExtraConfigVariable)
		}
		values[s.key] = strconv.FormatInt(s.value, 10)
	}
	return values, nil
}

// FoundingSettings are those of a member of a new cluster: Pigsty's, and the inventory's.
func FoundingSettings(v view.View, name string) settings.Values {
	values := settings.Values{"auto-compaction-mode": "periodic", "auto-compaction-retention": "24h"}
	for _, s := range inventoryVariables(v) {
		values[s.key] = strconv.FormatInt(s.value, 10)
	}
	if l := view.LayoutOn(v, name); l.TLS {
		values[ClientCASetting], values[PeerCASetting] = l.CA, l.CA
	}
	wanted, _ := WantedSettings(v, name) // inventory-settings reports the error
	return WithOverrides(values, wanted)
}

// WithOverrides returns a copy of values with the overrides applied. Settings with an empty value are
// left out.
func WithOverrides(values, overrides settings.Values) settings.Values {
	all := settings.Values{}
	maps.Copy(all, values)
	maps.Copy(all, overrides)
	maps.DeleteFunc(all, func(_, text string) bool { return text == "" })
	return all
}
