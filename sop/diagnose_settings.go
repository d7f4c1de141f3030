package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// settingsRules are about the members' etcd settings.
func settingsRules() []rule {
	return []rule{
		{id: "dangerous-setting", severity: SeverityCritical, detect: dangerousSettings,
			cause: "A setting for a one-time recovery or for tests was left in a member's configuration."},
		{id: "settings-unreadable", severity: SeverityWarning, detect: unreadableConfigurations,
			cause: "A member's unit, environment file or configuration file is missing or cannot be understood."},
		{id: "settings-rejected", severity: SeverityError, detect: rejectedConfigurations,
			cause: "A running member's settings or binary were changed, and etcd exits when it is started with them."},
		{id: "settings-drift", severity: SeverityWarning, detect: settingsDrift,
			cause: "The inventory or a member's configuration was changed, and the other was not."},
		{id: "settings-differ", severity: SeverityWarning, detect: differingSettings,
			cause: "A setting, or a file that it names, was changed on some members only."},
		{id: "restart-pending", severity: SeverityWarning, detect: pendingRestarts,
			cause: "etcd reads its settings only when it starts."},
	}
}

// configuredMembers are the members' configurations. Without a member list, as when all
// members are down, they are those left on the inventory's hosts.
func (v View) configuredMembers() []memberConfig {
	members := v.some(Member.Started)
	for _, h := range v.Wanted.Hosts {
		if !v.Exists() && len(logOf(v.hostView(h.Name).Facts, h)) > 0 {
			members = append(members, Member{PeerURLs: []string{v.PeerURL(h.Name)}})
		}
	}
	known, _ := v.readMembers(members)
	return known
}

func dangerousSettings(v View) []finding {
	var all []finding
	members := v.configuredMembers()
	for _, m := range members {
		for _, key := range dangerousIn(m.Config) {
			f := finding{host: m.host, message: danger(m.host, key, m.Config), manual: fmt.Sprintf("Remove %s from %s on %s.", key, m.Sources[key], m.host)}
			switch {
			case key != "force-new-cluster":
				f.severity, f.remedy = SeverityWarning, []advice{runTarget(targetRestart)}
			case v.Linear && settingsEditable(m.host).Holds(v) == nil:
				f.manual, f.remedy = "", []advice{runTarget(targetReloadConfig).with(flagSettings).withValue(flagOnly, m.host)}
			}
			all = append(all, f)
		}
		for _, text := range ignoredDangers(m.host, m.Config) {
			all = append(all, finding{host: m.host, message: text, severity: SeverityInfo})
		}
	}
	return all
}

func unreadableConfigurations(v View) []finding {
	var all []finding
	_, unknown := v.readMembers(v.some(v.Alive)) // other rules explain why a member is down
	for _, err := range unknown {
		for _, r := range refusalsIn(err) { // what only root can read is listed as unknown
			all = append(all, finding{host: r.Host, message: r.Found, manual: "Correct that on " + r.Host + ". Until then, no procedure starts etcd there."})
		}
	}
	return all
}

func rejectedConfigurations(v View) (all []finding) {
	for _, h := range v.Wanted.Hosts {
		if why := restartCheckOf(v, h.Name).rejected; why != "" {
			all = append(all, finding{host: h.Name, message: "the member on " + h.Name + " would not start again: " + why,
				manual: "Do not restart it. Correct the setting in " + v.layout(h.Name).Conf + " or in its unit."})
		}
	}
	return all
}

func settingsDrift(v View) []finding {
	if err := inventorySettings().Holds(v); err != nil {
		return []finding{{message: plain(err), manual: "Correct " + v.Inventory.Path + ".", severity: SeverityError}}
	}
	members := v.configuredMembers()
	var names []string
	for _, m := range members {
		wanted, _ := v.wantedSettings(m.host)
		for _, c := range changesFrom(m.Values, wanted) {
			names = append(names, c.key.Name)
		}
	}
	f := finding{remedy: []advice{runTarget(targetReloadConfig).with(flagSettings).with(flagRestart)}}
	var texts []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		k := settings.Lookup(name)
		var odd []memberConfig
		var values []string
		for _, m := range members {
			if wanted, _ := v.wantedSettings(m.host); !k.Equal(m.Values[name], wanted[name]) {
				odd, values = append(odd, m), append(values, fmt.Sprintf("%s instead of %s", cmp.Or(m.Values[name], "unset"), cmp.Or(wanted[name], "unset")))
			}
		}
		texts = append(texts, k.String()+" is "+valuesByHost(odd, values))
	}
	if len(texts) == 0 {
		return nil
	}
	for _, m := range members {
		for _, r := range refusalsIn(settingsEditable(m.host).Holds(v)) {
			f.manual = fmt.Sprintf("Resolve this: %s; %s.", r.Found, r.Hint)
		}
	}
	f.message = "members differ from the inventory: " + strings.Join(texts, "; ")
	return []finding{f}
}

func differingSettings(v View) []finding {
	members := v.configuredMembers()
	_, differences := v.commonSettings(members)
	var texts []string
	for _, d := range differences {
		wanted, _ := v.wantedSettings(members[0].host)
		if _, set := wanted[d.key]; !set || d.inFile { // else it is reported as drift
			texts = append(texts, d.text)
		}
	}
	if len(texts) == 0 {
		return nil
	}
	return []finding{{message: "members differ from each other: " + strings.Join(texts, "; "),
		manual: "Put the right values into " + extraConfig + " in the inventory. Copy a file that differs from the member that has the right one.",
		remedy: []advice{runTarget(targetReloadConfig).with(flagSettings).with(flagRestart)}}}
}

// pendingRestarts compares the settings of each running member with those of its next start.
func pendingRestarts(v View) []finding {
	var hosts []string
	for _, m := range v.configuredMembers() {
		running := v.installation(m.host).Running
		differs := func(name string) bool {
			k := settings.Lookup(name)
			return k.Class == settings.ClusterWide && !k.Equal(running.Values[name], m.Values[name])
		}
		if running != nil && slices.ContainsFunc(slices.Concat(running.Values.Names(), m.Values.Names()), differs) {
			hosts = append(hosts, m.host)
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	return []finding{{message: "settings were changed after etcd started on " + strings.Join(hosts, ", "), remedy: []advice{runTarget(targetRestart)}}}
}
