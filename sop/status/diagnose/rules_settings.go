package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

const restartPending = "restart-pending"

// SettingsRules are about the members' etcd settings.
func SettingsRules() []Rule {
	return []Rule{
		{ID: "dangerous-setting", Severity: advice.SeverityCritical, detect: dangerousSettings,
			Cause: advice.KnownCause("A setting for a one-time recovery or for tests was left in a member's " +
				"configuration.")},
		{ID: "settings-unreadable", Severity: advice.SeverityWarning, detect: unreadableConfigurations,
			Cause: advice.KnownCause("A member's unit, environment file or configuration file is missing or cannot " +
				"be understood.")},
		{ID: "settings-rejected", Severity: advice.SeverityError, detect: rejectedConfigurations,
			Cause: advice.KnownCause("A running member's settings, files or binary were changed, " +
				"and it would not serve after a restart.")},
		{ID: "settings-drift", Severity: advice.SeverityInfo, detect: settingsDrift,
			Cause: advice.KnownCause("The inventory and a member's configuration do not agree on a setting.")},
		{ID: "settings-differ", Severity: advice.SeverityWarning, detect: differingSettings,
			Cause: advice.KnownCause("The members do not agree on a setting, or on a file that it names.")},
		{ID: "leader-not-preferred", Severity: advice.SeverityInfo, detect: leaderNotPreferred,
			Cause: advice.KnownCause("A member with a longer election timeout is the last choice for the " +
				"leadership, but it can still get it.")},
		{ID: restartPending, Severity: advice.SeverityInfo, detect: pendingRestarts,
			isUnfinishedChange: true,
			Cause:              advice.KnownCause("etcd reads its settings only when it starts.")},
	}
}

// configuredMembers are the members' configurations. Without a member list, as when all
// members are down, they are those left on the inventory's hosts.
func configuredMembers(v view.View) []plan.MemberConfig {
	members := view.MembersWhere(v, view.Member.Started)
	for _, h := range v.Wanted.Hosts {
		if !v.Exists() && len(view.WALHead(v.HostOrZero(h.Name).Facts, h)) > 0 {
			members = append(members, view.Member{PeerURLs: []string{v.PeerURL(h.Name)}})
		}
	}
	known, _ := plan.ReadMemberConfigs(v, members)
	return known
}

// comparableMembers leaves out the members whose configuration is lost. Every setting would differ there.
func comparableMembers(v view.View) []plan.MemberConfig {
	return slices.DeleteFunc(configuredMembers(v), func(m plan.MemberConfig) bool {
		_, err := view.InstallationOn(v, m.Host).Configured()
		return err != nil && v.ClusterSize() > 1
	})
}

func dangerousSettings(v view.View) []advice.Finding {
	var all []advice.Finding
	members := configuredMembers(v)
	for _, m := range members {
		for _, key := range guard.DangerousSettingsIn(m.Config) {
			f := advice.Finding{Host: m.Host, Message: guard.DescribeDanger(m.Host, key, m.Config),
				Advice: advice.Steps{advice.Say(fmt.Sprintf("Remove %s from %s on %s.", key, m.Sources[key], m.Host)),
					advice.Do().Afterwards()}}
			switch {
			case key != "force-new-cluster":
				f.Severity = advice.SeverityWarning
				f.Recommend(advice.Run(advice.TargetRestart))
			case v.Linear && step.SettingsEditable(m.Host).Holds(v) == nil:
				f.Instruct("")
				f.Recommend(advice.Run(advice.TargetReloadConfig).With(advice.FlagSettings).WithValue(advice.FlagOnly, m.Host))
			}
			all = append(all, f)
		}
		for _, note := range guard.OverriddenDangerWarnings(m.Host, m.Config) {
			all = append(all, advice.Finding{Host: m.Host, Message: note.String(), Severity: advice.SeverityInfo})
		}
	}
	return all
}

func unreadableConfigurations(v view.View) []advice.Finding {
	var all []advice.Finding
	var inspected []view.Member
	for _, r := range census.Members(v) {
		if r.Alive && r.Reachable { // other rules explain why a member is down
			inspected = append(inspected, r.Member)
		}
	}
	_, unknown := plan.ReadMemberConfigs(v, inspected)
	for _, err := range unknown {
		for _, r := range plan.RefusalsIn(err) { // what only root can read is listed as unknown
			all = append(all, advice.Finding{Host: r.Host, Message: r.Found,
				Advice: advice.Steps{advice.Say("Correct that on " + r.Host + ". Until then, no procedure starts etcd there.")}})
		}
	}
	return all
}

func rejectedConfigurations(v view.View) (all []advice.Finding) {
	for _, h := range v.Wanted.Hosts {
		if c := v.RestartCheckOf(h.Name); c.Fault == view.FaultAccess {
			all = append(all, advice.Finding{Host: h.Name,
				Message: "the member on " + h.Name + " would not start again: " + c.SettingsError,
				Advice:  advice.Steps{advice.Say("Do not restart it. Correct the owner or the mode first. etcd also needs its certificate and key for each new connection.")}})
		} else if why := c.SettingsError; why != "" {
			all = append(all, advice.Finding{Host: h.Name,
				Message: "the member on " + h.Name + " would not start again: " + why,
				Advice:  advice.Steps{advice.Say("Do not restart it. Correct that first; its settings are in " + v.LayoutOn(h.Name).Conf + " and in its unit.")}})
		}
	}
	return all
}

func settingsDrift(v view.View) []advice.Finding {
	if err := step.InventorySettingsValid().Holds(v); err != nil {
		return []advice.Finding{{Message: plan.RefusalReason(err),
			Advice: advice.Steps{advice.Say("Correct " +
				view.FilesWithVariables(v, append(varname.SameOnAllMembers(), varname.Settings()...)...) + ".")}}}
	}
	if !canCompareWithInventory(v) {
		return nil
	}
	members := comparableMembers(v)
	var names []string
	for _, m := range members {
		wanted, _ := plan.WantedSettings(v, m.Host)
		for _, c := range plan.SettingChanges(m.Values, wanted) {
			names = append(names, c.Key.Name)
		}
	}
	f := advice.Finding{Advice: advice.Steps{advice.Do(step.RollOutSettings(v)).Afterwards()}}
	var texts []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		k := settings.Lookup(name)
		var odd []plan.MemberConfig
		var values []string
		for _, m := range members {
			if wanted, _ := plan.WantedSettings(v, m.Host); !k.Equal(m.Values[name], wanted[name]) {
				odd, values = append(odd, m), append(values, fmt.Sprintf("%s instead of %s", cmp.Or(m.Values[name], "unset"), cmp.Or(wanted[name], "unset")))
			}
		}
		texts = append(texts, k.String()+" is "+plan.ValuesByHost(odd, values))
	}
	if len(texts) == 0 {
		return nil
	}
	for _, m := range members {
		for _, r := range plan.RefusalsIn(step.SettingsEditable(m.Host).Holds(v)) {
			f.AddText(advice.Say("Resolve this: " + r.Found + "; ").Join(r.Hint).Add("."))
		}
	}
	f.Message = "members differ from the inventory: " + strings.Join(texts, "; ")
	return []advice.Finding{f}
}

func differingSettings(v view.View) []advice.Finding {
	members := comparableMembers(v)
	_, differences := plan.CommonSettings(v, members)
	var texts, variables []string
	severity := advice.SeverityInfo
	for _, d := range differences {
		wanted, _ := plan.WantedSettings(v, members[0].Host)
		_, isWanted := wanted[d.Key]
		isDrift := isWanted && !d.InFile && !settings.Lookup(d.Key).MayBeSetPerHost()
		if isDrift {
			continue
		}
		texts = append(texts, d.Text)
		variables = append(variables, plan.VariableOfSetting(v, d.Key))
		if !settings.Lookup(d.Key).MayDiffer() {
			severity = advice.SeverityWarning
		}
	}
	if len(texts) == 0 {
		return nil
	}
	slices.Sort(variables)
	where := strings.Join(slices.Compact(variables), " and ")
	return []advice.Finding{{Severity: severity, Message: "members differ from each other: " + strings.Join(texts, "; "),
		Advice: advice.Steps{advice.Say("Put the right values into " + where + " in the inventory. " +
			"Copy a file that differs from the member that has the right one."),
			advice.Do(step.RollOutSettings(v)).OnlyIf("the inventory has the right values")}}}
}

func leaderNotPreferred(v view.View) []advice.Finding {
	preferred, found := plan.PreferredLeader(v)
	if !found {
		return nil
	}
	return []advice.Finding{{
		Message: "the leader has a longer election timeout than the member on " + preferred,
		Advice:  advice.Steps{advice.Do(advice.Run(advice.TargetMoveLeader))},
	}}
}

// hostsAwaitingRestart compares the settings of each running member with those of its next start.
func hostsAwaitingRestart(v view.View) (hosts []string) {
	for _, m := range comparableMembers(v) {
		hasNewCA := census.MemberOn(v, m.Host).Report.Answers() && len(view.UnloadedCAFiles(v, m.Host)) > 0
		if hasNewCA || view.HasUnloadedSettings(v, m.Host) {
			hosts = append(hosts, m.Host)
		}
	}
	return hosts
}

func pendingRestarts(v view.View) []advice.Finding {
	hosts := hostsAwaitingRestart(v)
	if len(hosts) == 0 {
		return nil
	}
	return []advice.Finding{{
		Message: "settings or CA files were changed after etcd started on " + strings.Join(hosts, ", "),
		Advice:  advice.Steps{advice.Do(advice.Run(advice.TargetRestart))},
	}}
}
