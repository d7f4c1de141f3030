package plan

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CarriedSettings are the settings that a new or restored member takes over from other members.
type CarriedSettings struct {
	From        []string // hosts that the settings come from
	Values      settings.Values
	Differences []SettingDifference
	Unknown     []error // of members whose settings could not be read
}

// ModelMembers are those whose settings a member that joins on a host gets.
func ModelMembers(v view.View, name string) []view.Member {
	return slices.DeleteFunc(v.LivingVoters(), func(m view.Member) bool { return v.HostOf(m) == name })
}

// JoiningSettings are the settings of a member that joins a running cluster: those of the members, and its OwnSettings.
func JoiningSettings(v view.View, name string) CarriedSettings {
	members, unknown := ReadMemberConfigs(v, ModelMembers(v, name))
	c := CarrySettings(v, name, members)
	if c.Unknown = unknown; len(members) == 0 {
		c.Values = DefaultSettings(v, name)
		c.Unknown = append(c.Unknown, &Refusal{
			Host:   name,
			Found:  "no member's settings could be read",
			Needed: "the settings of the running members",
			Hint:   advice.Say("make a member's host reachable"),
		})
		return c
	}
	c.Values = WithOverrides(c.Values, OwnSettings(v, name))
	// It counts only in the first start of a new cluster, but a file needs one.
	c.Values["initial-cluster-token"] = members[0].Values["initial-cluster-token"]
	return c
}

// CarrySettings translates the members' settings for a host.
func CarrySettings(v view.View, name string, members []MemberConfig) CarriedSettings {
	common, differences := CommonSettings(v, members)
	c := CarriedSettings{Values: settings.Values{}}
	own := settings.Values{} // per-member settings
	for key, text := range common {
		if k := settings.Lookup(key); k.Class == settings.PerMember {
			own[key] = fillPlaceholders(v, name, k, text)
		} else {
			c.Values[key] = fillPlaceholders(v, name, k, text)
		}
	}
	for _, m := range members {
		c.From = append(c.From, m.Host)
		if m.Host == name { // it is restored where it was
			own = m.Values
		}
		// The largest quota wins: a member with a smaller one stops the writes of all.
		if QuotaIn(m.Values) > QuotaIn(c.Values) {
			c.Values[QuotaSetting] = strconv.FormatInt(QuotaIn(m.Values), 10)
		}
	}
	c.Differences = slices.DeleteFunc(differences, func(d SettingDifference) bool {
		return d.Key == QuotaSetting || settings.Lookup(d.Key).MayDiffer()
	})

	for key, advertised := range map[string]string{"listen-peer-urls": v.PeerURL(name), "listen-client-urls": v.ClientURL(name)} {
		if view.IsHostName(view.HostOfURL(advertised)) {
			advertised = strings.Join(view.ListenURLs(advertised, v.HostOrZero(name).Listen), "")
		}
		if ForeignAddress(v, name, own[key]) == "" && listensOn(own[key], advertised) {
			c.Values[key] = withoutDuplicates(own[key])
		}
	}
	if urls := own["advertise-client-urls"]; slices.Contains(textfmt.Items(urls), v.ClientURL(name)) && ForeignAddress(v, name, urls) == "" && (len(members) > 1 || c.From[0] == name) {
		c.Values["advertise-client-urls"] = withoutDuplicates(urls)
	}
	if id := own["distributed-tracing-instance-id"]; id != "" {
		c.Values["distributed-tracing-instance-id"] = id
	}
	if allDisableProxy(members) {
		c.Values["proxy"] = "off"
	}
	setOwnCAPath(v, name, c.Values)
	maps.Copy(c.Values, separatePairSettings(v, name, own))
	return c
}

// allDisableProxy reports whether the members have kubespray's ETCD_PROXY=off. Any other value would make
// a proxy of an etcd without data.
func allDisableProxy(members []MemberConfig) bool {
	differs := func(m MemberConfig) bool { return m.Values["proxy"] != "off" }
	return len(members) > 0 && !slices.ContainsFunc(members, differs)
}

// withoutDuplicates is for a list in which a sibling's several addresses have become one.
func withoutDuplicates(list string) string {
	var all []string
	for _, item := range textfmt.Items(list) {
		if !slices.Contains(all, item) {
			all = append(all, item)
		}
	}
	return strings.Join(all, ",")
}

// listensOn reports whether URLs to listen on include an advertised one.
func listensOn(urls, advertised string) bool {
	scheme, _, _ := strings.Cut(advertised, "://")
	port := advertised[max(0, strings.LastIndex(advertised, ":")):]
	return slices.ContainsFunc(textfmt.Items(urls), func(u string) bool {
		return u == advertised || u == scheme+"://0.0.0.0"+port || u == scheme+"://[::]"+port
	})
}

// RestoredSettings returns the settings of a restored member. What the inventory sets counts
// even if it was changed after the restore began, so that a rerun can correct a setting.
func RestoredSettings(r view.Restoring, v view.View, name string) settings.Values {
	recorded, ok := r.Settings[name]
	if !ok { // the first release recorded none
		return DefaultSettings(v, name)
	}
	wanted, _ := WantedSettings(v, name) // inventory-settings reports the error
	return WithOverrides(recorded, wanted)
}
