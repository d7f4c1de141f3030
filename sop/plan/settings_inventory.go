package plan

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ExtraConfigVariable is the inventory variable that holds additional etcd settings.
const ExtraConfigVariable = varname.ExtraConfig

// An inventorySetting is a setting that has an inventory variable of its own.
type inventorySetting struct {
	variable, key string
	ofGroup       int64
}

func inventoryVariables(v view.View) []inventorySetting {
	return []inventorySetting{
		{varname.ElectionTimeout, ElectionSetting, int64(v.Wanted.ElectionMs)},
		{varname.HeartbeatInterval, HeartbeatSetting, int64(v.Wanted.HeartbeatMs)},
		{varname.QuotaBackendBytes, QuotaSetting, v.Wanted.QuotaBytes},
	}
}

// VariableOfSetting returns the inventory variable that sets a setting.
func VariableOfSetting(v view.View, key string) string {
	for _, s := range inventoryVariables(v) {
		if s.key == key {
			return s.variable
		}
	}
	return ExtraConfigVariable
}

// presentAndNewHosts returns the inventory's entries for the members, and for the hosts that are to become members.
func presentAndNewHosts(v view.View) []inventory.Host {
	return slices.Concat(v.Wanted.Hosts, v.Newcomers)
}

// variablesOf returns the variables of a host. One without an entry has those on which all members agree.
func variablesOf(v view.View, name string) map[string]any {
	if _, isListed := v.Wanted.Host(name); isListed || v.IsSubject(name) {
		return v.Spec(name).Vars
	}
	shared := map[string]any{ExtraConfigVariable: v.Wanted.ExtraConfig}
	for _, s := range inventoryVariables(v) {
		if !slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return !h.IsSet(s.variable) }) {
			shared[s.variable] = s.ofGroup
		}
	}
	return shared
}

// WantedSettings are those that the inventory sets explicitly for a host. A variable's
// default is no wish to change a member. An empty value asks for etcd's default.
func WantedSettings(v view.View, name string) (settings.Values, error) {
	values, err := declaredSettings(v, name)
	for key, text := range values {
		values[key] = fillPlaceholders(v, name, settings.Lookup(key), text)
	}
	return values, err
}

// declaredSettings are the WantedSettings with their placeholders.
func declaredSettings(v view.View, name string) (settings.Values, error) {
	variables := variablesOf(v, name)
	extra, _ := variables[ExtraConfigVariable].(map[string]any) // inventory-sound reports another type
	values, err := settings.Requested(extra)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", ExtraConfigVariable, err)
	}
	for _, s := range inventoryVariables(v) {
		if variables[s.variable] == nil {
			continue
		}
		if _, twice := values[s.key]; twice {
			return nil, fmt.Errorf("%s is set both by %s and in %s", s.key, s.variable, ExtraConfigVariable)
		}
		n, err := strconv.ParseInt(fmt.Sprint(variables[s.variable]), 10, 64)
		if err != nil { // inventory-sound reports it
			n = s.ofGroup
		}
		values[s.key] = strconv.FormatInt(n, 10)
	}
	return values, nil
}

// OwnSettings are the WantedSettings that a host can have whatever the other members have.
func OwnSettings(v view.View, name string) settings.Values {
	wanted, _ := WantedSettings(v, name) // inventory-settings reports the error
	maps.DeleteFunc(wanted, func(key, _ string) bool { return !settings.Lookup(key).MayBeSetPerHost() })
	return wanted
}

// An UnequalValue is a variable or a setting that must be the same on all members, and that the inventory
// does not set alike for two hosts. It does not hold the values, which may be secret.
type UnequalValue struct {
	Name        string
	Host, Other string
}

// FindUnequalValue compares each present and new host with the first.
func FindUnequalValue(v view.View) (UnequalValue, bool) {
	if unequal, found := FindUnequalVariable(v, varname.SameOnAllMembers()); found {
		return unequal, true
	}
	hosts := presentAndNewHosts(v)
	for _, h := range hosts {
		if name := unequalSetting(v, hosts[0].Name, h.Name); name != "" {
			return UnequalValue{Name: name, Host: h.Name, Other: hosts[0].Name}, true
		}
	}
	return UnequalValue{}, false
}

// FindUnequalVariable is FindUnequalValue for some variables.
func FindUnequalVariable(v view.View, variables []string) (UnequalValue, bool) {
	hosts := presentAndNewHosts(v)
	for _, h := range hosts {
		if name := unequalVariable(hosts[0], h, variables); name != "" {
			return UnequalValue{Name: name, Host: h.Name, Other: hosts[0].Name}, true
		}
	}
	return UnequalValue{}, false
}

func unequalVariable(a, b inventory.Host, mustBeEqual []string) string {
	for _, k := range inventory.Variables {
		valueOn := func(h inventory.Host) string {
			if !h.IsSet(k.Name) {
				return k.Default
			}
			return fmt.Sprint(h.Vars[k.Name])
		}
		if slices.Contains(mustBeEqual, k.Name) && valueOn(a) != valueOn(b) {
			return k.Name
		}
	}
	return ""
}

// unequalSetting also counts a setting that only one of the hosts has, because the other would keep its value.
func unequalSetting(v view.View, a, b string) string {
	ofA, _ := declaredSettings(v, a) // inventory-settings reports the errors
	ofB, _ := declaredSettings(v, b)
	for _, name := range slices.Concat(ofA.Names(), ofB.Names()) {
		k := settings.Lookup(name)
		if k.MayBeSetPerHost() {
			continue
		}
		onA, isOnA := ofA[name]
		onB, isOnB := ofB[name]
		isOwnAddress := k.Equal(withPlaceholders(v, a, onA), withPlaceholders(v, b, onB))
		isEqual := k.Equal(onA, onB) || isOwnAddress
		if isOnA != isOnB || !isEqual {
			return name
		}
	}
	return ""
}

// DefaultSettings are those of a member that has no other to learn from: Pigsty's, and the inventory's.
func DefaultSettings(v view.View, name string) settings.Values {
	values := settings.Values{"auto-compaction-mode": "periodic", "auto-compaction-retention": "24h"}
	for _, s := range inventoryVariables(v) {
		values[s.key] = strconv.FormatInt(s.ofGroup, 10)
	}
	if l := v.LayoutOn(name); l.TLS {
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
