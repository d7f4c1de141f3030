package step

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// InventorySettingsValid requires that the etcd settings in the inventory are valid, and that no host has a
// value of its own that cannot be applied.
func InventorySettingsValid() plan.Safeguard {
	return plan.Safeguard{Name: safeguard.InventorySettings, Show: show.Shell("grep -A 9 etcd_extra_config %s", show.Inventory()),
		Holds: func(v view.View) error {
			for _, h := range slices.Concat(v.Wanted.Hosts, v.Newcomers) {
				if _, err := plan.WantedSettings(v, h.Name); err != nil {
					return &plan.Refusal{
						Found:  err.Error(),
						Needed: "settings that etcd knows",
						Hint:   advice.Say("correct " + view.FilesWithVariables(v, varname.ExtraConfig)),
					}
				}
			}
			if unequal, found := plan.FindUnequalValue(v); found {
				return refuseUnequalValue(unequal)
			}
			return nil
		}}
}

// VariablesEqual requires that no host has its own value of some variables, of which a run uses only one value.
func VariablesEqual(variables ...string) plan.Safeguard {
	return plan.Check(safeguard.InventorySettings, func(v view.View) error {
		if unequal, found := plan.FindUnequalVariable(v, variables); found {
			return refuseUnequalValue(unequal)
		}
		return nil
	})
}

func refuseUnequalValue(u plan.UnequalValue) error {
	hint := "set it once, on the group"
	if settings.Lookup(u.Name).Class != settings.Unknown {
		hint += "; a host's " + plan.ExtraConfigVariable + " replaces the group's, so it has to repeat the group's entries"
	}
	return &plan.Refusal{
		Host: u.Host,
		Found: fmt.Sprintf("the inventory does not set %s alike for %s and %s, but all members need the same value",
			u.Name, u.Other, u.Host),
		Show:   advice.Run(advice.TargetInventoryCheck),
		Needed: "one value of " + u.Name + " for all members",
		Hint:   advice.Say(hint),
	}
}

// checkTiming refuses an election timeout and a heartbeat interval with which etcd does not start.
func checkTiming(v view.View, name string, values settings.Values) error {
	const longestElection = 50000 // etcd's limit, in milliseconds
	election := plan.NumericSetting(values, plan.ElectionSetting)
	heartbeat := plan.NumericSetting(values, plan.HeartbeatSetting)
	if heartbeat <= 0 || election < 5*heartbeat || election > longestElection {
		return refuseUnusable(v, name, "%s would be %d with a %s of %d; it must be at least five times that, and at most %d",
			plan.ElectionSetting, election, plan.HeartbeatSetting, heartbeat, longestElection)
	}
	return nil
}

func refuseUnusable(v view.View, name, format string, args ...any) error {
	return &plan.Refusal{
		Host:   name,
		Found:  fmt.Sprintf(format, args...),
		Needed: "settings that etcd can run with",
		Hint:   advice.Say("correct " + view.FilesWithVariables(v, varname.Settings()...)),
	}
}

// NewClusterSafeguards are the safeguards on the settings of the new cluster with a token. They judge the View
// that the plan is made from, because the former members are gone before the new ones are configured.
func NewClusterSafeguards(v view.View, token string) (needs []plan.Safeguard) {
	for _, name := range guard.ReachableHostNames(v) {
		founding := plan.FoundingSettings(v, name, token)
		if wanted, _ := plan.WantedSettings(v, name); len(wanted) > 0 {
			s := InventorySettingsValid()
			s.Holds = func(view.View) error {
				return cmp.Or(checkSettingsUsable(v, name, founding.Values), checkSettingsFit(v, name, founding))
			}
			needs = append(needs, s)
		}
		isConfigured := view.InstallationOn(v, name).Next.Values["initial-cluster-token"] == token
		if !isConfigured && len(founding.From)+len(founding.Unknown) > 0 {
			s := acceptsSettings(name, func(view.View) plan.CarriedSettings { return founding })
			holds := s.Holds
			s.Holds = func(view.View) error { return holds(v) }
			needs = append(needs, s)
		}
	}
	return needs
}

// checkSettingsUsable refuses settings with which the member on a host would not start, or that it would ignore.
func checkSettingsUsable(v view.View, name string, values settings.Values) error {
	if err := checkTiming(v, name, values); err != nil {
		return err
	}
	const requestLimit, leastRequestLimit = "max-request-bytes", 4096 // a member has to publish its own URLs
	if limit := plan.NumericSetting(values, requestLimit); limit < leastRequestLimit {
		return refuseUnusable(v, name, "%s would be %d; it is in bytes, and must be at least %d",
			requestLimit, limit, leastRequestLimit)
	}
	wanted, _ := plan.WantedSettings(v, name)
	for _, key := range wanted.Names() {
		if address := plan.ForeignAddress(v, name, wanted[key]); address != "" && settings.Lookup(key).Type == settings.URLs {
			return refuseUnusable(v, name, "%s has %s, which is not the address of %s; write %s for each member's own",
				key, address, name, plan.AddressPlaceholder)
		}
	}
	h := v.HostOrZero(name)
	for _, f := range plan.SettingFiles(v.LayoutOn(name), wanted) {
		if h.Facts.Sums[f.Path] == "" {
			return cmp.Or(view.CheckReadableOn(v, name, f.Path), error(&plan.Refusal{
				Host:   name,
				Found:  fmt.Sprintf("%s names %s, which is not on %s", f.Key, f.Path, name),
				Needed: "the files that settings name",
				Hint:   advice.Say("put it on every member's host first"),
			}))
		}
	}
	gone := version.Etcd(h.Facts.Etcd.Version).RemovedSettings()
	for _, key := range wanted.Names() {
		if instead, removed := gone[key]; removed && wanted[key] != "" {
			return refuseUnusable(v, name, "etcd %s on %s ignores %s; its replacement is %s",
				h.Facts.Etcd.Version, name, key, textfmt.OrNone(instead))
		}
	}
	return nil
}

// ApplySettings are the steps that give the member on a host the inventory's settings.
func ApplySettings(v view.View, name string) []plan.Step {
	applied := guard.SettingsApplied(name)
	if applied(v) == nil {
		return ReloadEditedUnit(v, name)
	}
	return append(BackUpConf(v, name, applied), ApplyInventory(v, name)...)
}

// ApplyInventory is ApplySettings without the backup.
func ApplyInventory(v view.View, name string) []plan.Step {
	steps := EditSettings(v, plan.EditSettings{Host: name}, "")
	steps[0].Title = "apply the inventory's settings"
	return steps
}

// SettingsEditable requires that the inventory's settings can be written on a host, and that its etcd
// accepts the result.
func SettingsEditable(name string) plan.Safeguard {
	return plan.Safeguard{Name: safeguard.SettingsEditable, Show: show.OnHost("systemctl cat %s; cat %s", show.Unit(), show.Conf()),
		Holds: func(v view.View) error {
			if guard.SettingsApplied(name)(v) == nil {
				return nil
			}
			_, values, err := guard.EditedSettingsFile(plan.EditSettings{Host: name}, v)
			if err != nil {
				return err
			}
			if err := checkSettingsUsable(v, name, values); err != nil {
				return err
			}
			if size := v.LookAt(name).DBSize; guard.IsNearQuota(size, plan.QuotaIn(values)) {
				return &plan.Refusal{
					Host: name,
					Found: fmt.Sprintf("%s would be %s, and the database size on %s is %s; "+
						"the cluster would soon raise NOSPACE",
						plan.QuotaSetting, textfmt.Bytes(plan.QuotaIn(values)), name, textfmt.Bytes(size)),
					Needed: "a database of at most 80 % of the quota",
					Hint: advice.Say("raise etcd_quota_backend_bytes in " +
						view.FilesWithVariables(v, varname.QuotaBackendBytes)),
				}
			}
			if h := v.HostOrZero(name); len(h.Facts.Trials) > 0 {
				return guard.CheckSettingsTrial(v, name, h.Facts.Etcd.Version, h.Facts.Trials[0])
			}
			return nil
		}}
}

// SettingsNotes says what a plan changes, so that a run prints and records it.
func SettingsNotes(v view.View, hosts []string, restarts bool) (notes []advice.Note) {
	var texts []string
	on := map[string][]string{}
	for _, name := range hosts {
		_, changes, _ := plan.PendingSettingChanges(v, name)
		for _, c := range changes {
			if on[c.String()] = append(on[c.String()], name); len(on[c.String()]) == 1 {
				texts = append(texts, c.String())
			}
		}
	}
	for _, text := range texts {
		notes = append(notes, advice.Notef("%s on %s", text, strings.Join(on[text], ", ")))
	}
	if len(notes) > 0 && !restarts {
		notes = append(notes, advice.NewNote("etcd reads its settings only when it starts").
			Advise("; to roll them out: %s", advice.Restart()))
	}
	return notes
}

// SlowElectionWarnings names the hosts whose election timeout in the inventory is too long for Patroni.
// An election takes up to twice that timeout.
func SlowElectionWarnings(v view.View, hosts []string) (warnings []advice.Note) {
	const retryTimeout = 10000 // Patroni's default, in milliseconds
	if len(v.Wanted.Postgres) == 0 {
		return nil
	}
	for _, name := range hosts {
		timeout := plan.NumericSetting(plan.OwnSettings(v, name), plan.ElectionSetting)
		if 2*timeout > retryTimeout {
			warnings = append(warnings, advice.NoteOn(name, "an election that needs the member on %s can take "+
				"%d ms or more; "+
				"without failsafe mode, Patroni demotes the primary if that outlasts its retry_timeout (10 s by default)",
				name, timeout))
		}
	}
	return warnings
}

// EditSettings returns the steps that change some settings of a member. The title says why.
func EditSettings(v view.View, a plan.EditSettings, why string) []plan.Step {
	edit := plan.Step{
		ID:    plan.StepEditSettings,
		Title: "edit " + v.ConfName(a.Host) + ": " + why,
		Host:  a.Host,
		Act:   a,
		Until: guard.Edited(a),
	}
	return append([]plan.Step{edit}, ReloadEditedUnit(v, a.Host)...)
}

// EditPossible requires that an edit of a member's settings has the intended effect.
func EditPossible(a plan.EditSettings) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.SettingsEditable,
		Show: show.OnHost("systemctl cat %s", show.Unit()),
		Holds: func(v view.View) error {
			_, _, err := guard.EditedSettingsFile(a, v)
			return err
		},
	}
}
