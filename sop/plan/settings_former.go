package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A restore and a rebuild replace all members. The new ones get the settings of the former ones, and only
// the inventory overrides those.

// FormerMemberConfigs returns the configurations that the old members have left on the
// inventory's hosts: those in use, or else the copies kept when they were removed.
func FormerMemberConfigs(v view.View) (known []MemberConfig, unknown []error) {
	inUse, copies, unknown := configsOnHosts(v)
	if len(inUse) == 0 {
		return copies, unknown
	}
	return inUse, unknown
}

func configsOnHosts(v view.View) (inUse, copies []MemberConfig, unknown []error) {
	for _, h := range v.Wanted.Hosts {
		in, hv := view.InstallationOn(v, h.Name), v.HostOrZero(h.Name)
		switch {
		case !hv.Reachable():
		case in.Problem != nil && hv.Facts.Files[in.Conf].Exists:
			unknown = append(unknown, RefuseUnknownSettings(h.Name, in.Problem))
		case !in.Own() && !v.IsRebuilt(h.Name), v.DiscoveryOn(h.Name) == nil:
		case v.DiscoveryOn(h.Name).Origin == member.FromHost:
			inUse = append(inUse, configFoundOn(v, h.Name))
		default:
			copies = append(copies, configFoundOn(v, h.Name))
		}
	}
	return inUse, copies, unknown
}

// configFoundOn returns the configuration of a host's former member, with the present addresses and CA file.
func configFoundOn(v view.View, name string) MemberConfig {
	found, l := v.DiscoveryOn(name), v.LayoutOn(name)
	values := WithOverrides(found.Values, view.RenumberedSettings(v, name, found.Values))
	for _, key := range []string{ClientCASetting, PeerCASetting} {
		if values[key] != "" && values[key] == found.CA {
			values[key] = l.CA
		}
	}
	return MemberConfig{Host: name, Values: values}
}

// InheritedSettings are those of some former members, overridden by what the inventory sets.
func InheritedSettings(v view.View, name string, members []MemberConfig) CarriedSettings {
	if len(members) == 0 {
		return CarriedSettings{Values: DefaultSettings(v, name)}
	}
	members = withPortsInUse(v, members)
	c := CarrySettings(v, name, members)
	if i := slices.IndexFunc(members, func(m MemberConfig) bool { return m.Host == name }); i >= 0 {
		keepOwnTuning(v, members[i], c.Values)
	}
	if c.Values[QuotaSetting] == "" && v.Wanted.IsSet(varname.Seq) { // as the current Pigsty would
		c.Values[QuotaSetting] = DefaultSettings(v, name)[QuotaSetting]
	}
	wanted, _ := WantedSettings(v, name) // inventory-settings reports the error
	c.Values = WithOverrides(c.Values, wanted)
	c.Differences = slices.DeleteFunc(c.Differences, func(d SettingDifference) bool {
		_, settled := wanted[d.Key]
		return settled && !d.InFile
	})
	return c
}

// keepOwnTuning gives a host its own values of the settings in which members may differ.
func keepOwnTuning(v view.View, own MemberConfig, values settings.Values) {
	for _, key := range slices.Concat(values.Names(), own.Values.Names()) {
		if settings.Lookup(key).MayDiffer() && ForeignAddress(v, own.Host, own.Values[key]) == "" {
			values[key] = own.Values[key]
		}
	}
}

// FoundingSettings are those of a member of the new cluster with a token. Nothing is recorded for a rerun: the
// former configurations are kept as copies, and one that the run has written gives the same settings again.
func FoundingSettings(v view.View, name, token string) CarriedSettings {
	inUse, copies, unknown := configsOnHosts(v)
	var written, former []MemberConfig
	for _, m := range inUse {
		if m.Values["initial-cluster-token"] == token {
			written = append(written, m)
		} else {
			former = append(former, m)
		}
	}
	models := slices.Concat(former, copies)
	if i := slices.IndexFunc(written, func(m MemberConfig) bool { return m.Host == name }); i >= 0 {
		models = written[i : i+1]
	} else if len(models) == 0 {
		models = written
	}
	c := InheritedSettings(v, name, models)
	if len(models) > 0 {
		fitToSchemes(v, name, models[0].Values, c.Values)
	} else {
		c.Unknown = unknown // one readable member is enough to go by
	}
	return c
}

// fitToSchemes is for an inventory that turns TLS on or off in a rebuild. The settings for that side are then
// those of a new cluster.
func fitToSchemes(v view.View, name string, former, values settings.Values) {
	sides := []struct{ prefix, advertised, url string }{
		{"", "advertise-client-urls", v.ClientURL(name)},
		{"peer-", "initial-advertise-peer-urls", v.PeerURL(name)},
	}
	defaults := DefaultSettings(v, name)
	for _, side := range sides {
		if strings.HasPrefix(side.url, "https:") == strings.Contains(former[side.advertised], "https:") {
			continue
		}
		for _, key := range []string{"trusted-ca-file", "client-cert-auth", "auto-tls", "cert-file", "key-file"} {
			values[side.prefix+key] = defaults[side.prefix+key]
		}
	}
	maps.DeleteFunc(values, func(_, text string) bool { return text == "" })
}

// withPortsInUse is for a restore in the middle of a rollout. Each member listens on every port that one of
// them has open, since the clients may know any of those, and advertises the port that is known to work.
func withPortsInUse(v view.View, members []MemberConfig) []MemberConfig {
	all := slices.Clone(members)
	for i, m := range all {
		record, values := v.RolloutOn(m.Host), maps.Clone(m.Values)
		for key, ports := range map[string][]int{"listen-client-urls": record.ClientPorts, "listen-peer-urls": record.PeerPorts} {
			var lists []string
			for _, other := range members {
				lists = append(lists, other.Values[key])
			}
			if inUse := member.PortsInUse(ports, lists...); len(inUse) > 0 {
				values[key] = member.WithPorts(values[key], ports, inUse...)
			}
		}
		if key := "advertise-client-urls"; len(record.ClientPorts) > 0 {
			values[key] = member.WithPorts(values[key], record.ClientPorts, view.EndpointPort(v.ClientURL(m.Host)))
		}
		all[i].Values = values
	}
	return all
}
