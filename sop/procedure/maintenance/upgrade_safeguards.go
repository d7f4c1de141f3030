package maintenance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// safeguards returns the safeguards that must hold before the first change.
func (p Upgrade) safeguards(v view.View, to version.Version) []plan.Safeguard {
	// Mixed minor versions are expected during an upgrade.
	needs := procedure.WithoutSafeguard(guard.RollingSafeguards(), guard.SameMinorVersion().Name)
	needs = append(procedure.ReplaceSafeguards(needs, p.quorumHolds()),
		guard.QuotaHasHeadroom(),
		guard.EveryVoterAnswers(p.failedHosts(v)...),
		procedure.MemberHostsReachable(),
		step.VariablesEqual(varname.Release()...),
		inventoryAllowsVersion(p.Version),
		noKnownBug(to),
	)
	if !p.Down { // a downgrade is the rollback, so this check must not block it
		needs = append(needs, procedure.PatronisLogIn(v, plan.ClientLogins(v), to, authSeemsEnabled(v))...)
	}
	for _, m := range procedure.RollingOrder(v) {
		needs = append(needs, p.memberSafeguards(v, m, to)...)
	}
	return needs
}

func (p Upgrade) memberSafeguards(v view.View, m view.Member, to version.Version) []plan.Safeguard {
	h := v.HostOf(m)
	needs := []plan.Safeguard{isAvailable(p.Version, h), quotaAfterRestart(h)}
	if version.Etcd(v.ReleaseOf(m)).MinorsUpTo(to) == 1 {
		needs = append(needs, optionsKnown(h, to.Line()), settingsKnown(h, to.Line()))
	}
	needs = append(needs, installedVersionStarts(p.Version, h))
	if p.introduces(to, version.UsesStoredMembers) {
		needs = append(needs, storedMembersMatch(m.ID))
	}
	return needs
}

// quorumHolds is guard.QuorumHolds, with a rollback hint for the case that the new etcd caused
// the loss of quorum.
func (p Upgrade) quorumHolds() plan.Safeguard {
	return procedure.RewordRefusal(guard.QuorumHolds(), func(v view.View, r *plan.Refusal) {
		r.Hint = p.manualRollback(v, r.Hint)
	})
}

// isAvailable requires that a host has the version, or that there is a source to install it from.
func isAvailable(version, name string) plan.Safeguard {
	return plan.Check(safeguard.ToBeHad, func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil || hasVersion(name, version)(v) == nil {
			return err
		}
		if v.Admin.Binary != nil {
			return checkAdminBinary(v, name, version)
		}
		if view.IsOffered(version, facts.Offers) {
			return nil
		}
		offers := "none"
		if len(facts.Offers) > 0 {
			offers = strings.Join(facts.Offers, ", ")
		}
		return refuseUnavailable(v, name, version, fmt.Sprintf("the host does not have etcd %s; "+
			"the available versions of package %s are: %s", version, v.Wanted.Package, offers))
	})
}

// checkAdminBinary checks that the binary on the admin host can give a host the version.
func checkAdminBinary(v view.View, name, version string) error {
	switch b := v.Admin.Binary; {
	case b.Problem != "":
		return refuseUnavailable(v, name, version, "etcd_binary_from: "+b.Problem)
	case b.SHA256 != v.Wanted.BinarySHA256:
		return step.RefuseWrongChecksum(v, name)
	case b.Version != "" && b.Version != version:
		return refuseUnavailable(v, name, version,
			fmt.Sprintf("the host does not have etcd %s, and %s is etcd %s", version, b.Path, b.Version))
	}
	return nil
}

func refuseUnavailable(v view.View, name, version, found string) error {
	return &plan.Refusal{
		Host:   name,
		Found:  found,
		Needed: "etcd " + version,
		Hint: advice.Say("set etcd_binary_from and etcd_binary_sha256 to a binary of that version, " +
			"or etcd_package to a package of it; " +
			"or copy the binary to the hosts as " + procedure.StagedPath(v, name, version)),
	}
}

// inventoryAllowsVersion requires that the inventory does not specify another version.
func inventoryAllowsVersion(version string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.WantedVersion, func(v view.View) error {
		if v.Wanted.Version == "" || v.Wanted.Version == version {
			return nil
		}
		return &plan.Refusal{
			Found:  "the inventory sets etcd_version " + v.Wanted.Version,
			Needed: "etcd_version " + version + ", or no etcd_version",
			Hint:   advice.Say(fmt.Sprintf("set etcd_version: %s in %s", version, view.FilesWithVariables(v, varname.Version))),
		}
	}))
}

// noKnownBug requires that the version has no known bug that affects this cluster.
func noKnownBug(to version.Version) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.SoundRelease, func(v view.View) error {
		if !to.Has(version.ListsMembersOnlyToRoot) || !authSeemsEnabled(v) {
			return nil
		}
		better := to.NewestTested()
		return &plan.Refusal{
			Found: fmt.Sprintf("authentication is enabled, "+
				"and etcd %s allows only root to read the member list (etcd#21516)", to),
			Needed: "a release without that bug",
			Hint:   advice.Say("%s", advice.Upgrade(better.String())),
		}
	}))
}

// authSeemsEnabled reports whether authentication appears to be enabled. This is inferred; etcd's
// auth status is not queried.
func authSeemsEnabled(v view.View) bool {
	showsAuth := func(l view.Look) bool { return l.Denied != "" || (l.Stored != nil && l.Stored.Auth) }
	return v.Admin.User != "" || slices.ContainsFunc(v.Looks, showsAuth)
}

// quotaAfterRestart requires that the quota after a restart is not below the database size.
// The configuration may have changed since the last start.
func quotaAfterRestart(name string) plan.Safeguard {
	return plan.Check(safeguard.QuotaAfterRestart, func(v view.View) error {
		conf := v.LayoutOn(name).Conf
		if quota, size := guard.QuotaOf(v, name), v.LookAt(name).DBSize; quota > 0 && size > quota {
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("the member's configuration sets a quota of %s, "+
					"but its database size is %s", textfmt.Bytes(quota), textfmt.Bytes(size)),
				Needed: "a quota above the size of the database",
				Hint: advice.Say("raise the quota in " + conf + ", or compact and defragment first; " +
					"otherwise the member raises NOSPACE for the whole cluster when it restarts"),
			}
		}
		return view.CheckReadableOn(v, name, conf)
	})
}

// optionsKnown requires that the unit passes no option that the new etcd does not support.
// etcd would exit immediately.
func optionsKnown(name, minor string) plan.Safeguard {
	const hint = "remove these options from the unit; etcd does not start with them"
	return plan.Check(safeguard.OptionsKnown, func(v view.View) error {
		options := slices.Sorted(maps.Keys(settings.Flags(v.SettingsReaderOn(name).Start().Args)))
		return refuseRemovedSettings(name, minor, "the unit has options", options, advice.Say(hint))
	})
}

// settingsKnown requires that the configuration has no setting that the new etcd does not
// support. etcd would silently ignore it.
func settingsKnown(name, minor string) plan.Safeguard {
	hint := advice.Say("remove the settings or use their replacements, which the running etcd also supports, "+
		"then run: %s", advice.Restart())
	return plan.Waivable(plan.Check(safeguard.SettingsKnown, func(v view.View) error {
		conf := v.LayoutOn(name).Conf
		if err := view.CheckReadableOn(v, name, conf); err != nil {
			return err
		}
		effective, _ := v.SettingsOn(name) // settings-readable reports the error
		var inFile, inUnit []string
		for _, key := range effective.Values.Names() {
			if key == "proxy" && effective.Values[key] == "off" { // kubespray writes it, and nothing changes without it
				continue
			}
			if effective.Sources[key] == conf {
				inFile = append(inFile, key)
			} else {
				inUnit = append(inUnit, key)
			}
		}
		return cmp.Or(
			refuseRemovedSettings(name, minor, conf+" has settings", inFile, hint),
			refuseRemovedSettings(name, minor, "the unit has settings", inUnit, hint),
		)
	}))
}

// refuseRemovedSettings refuses if any of the settings were removed in the given minor version.
func refuseRemovedSettings(name, minor, what string, keys []string, hint advice.Text) error {
	replacements := config.Gone(minor)
	var found []string
	for _, key := range slices.Sorted(maps.Keys(replacements)) {
		if !slices.Contains(keys, key) {
			continue
		}
		if replacements[key] != "" {
			key += " (now " + replacements[key] + ")"
		}
		found = append(found, key)
	}
	if len(found) == 0 {
		return nil
	}
	if slices.Contains(keys, "enable-v2") {
		hint = advice.Say("first move every client of the v2 API to v3 (Patroni needs a pause: docs/tasks/patroni-v3-api.md), " +
			"and delete the v2 keys, with which etcd 3.6 does not start; only then ").Join(hint)
	}
	return &plan.Refusal{
		Host:   name,
		Found:  fmt.Sprintf("%s that etcd %s does not support: %s", what, minor, strings.Join(found, ", ")),
		Needed: "only settings that the new version supports",
		Hint:   hint,
	}
}

// installedVersionStarts requires that the new etcd accepts the configuration of a host that has it already.
// The engine makes the full trial start when it is the member's turn.
func installedVersionStarts(version, name string) plan.Safeguard {
	return plan.Check(safeguard.TakesConfiguration, func(v view.View) error {
		trials := v.HostOrZero(name).Facts.Trials
		if len(trials) == 0 || trials[0].Status == host.TrialDenied { // settings-readable reports that
			return nil
		}
		return guard.TrialRefusal(name, version, trials[0])
	})
}

// storedMembersMatch requires that the member list in a 3.5 member's backend matches the list that
// it reports. From 3.6 on, etcd uses the list in the backend.
func storedMembersMatch(id uint64) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.StoredMembers,
		Show: show.Shell(shell.Sprintf("etcdctl snapshot save members.db; bbolt get members.db members %s", view.ID(id))),
		Holds: func(v view.View) error {
			l, h := v.LookOf(id), procedure.HostOfID(v, id)
			switch {
			case !l.Answers() || version.Etcd(l.Version).Has(version.UsesStoredMembers):
				return nil
			case l.Stored == nil:
				return refuseUnreadMemberList(h, "was not read")
			case l.Stored.Problem != "":
				return refuseUnreadMemberList(h, "cannot be read: "+l.Stored.Problem)
			}
			err := guard.CompareStoredMembers(*l.Stored, v.Members)
			if err == nil {
				return nil
			}
			return &plan.Refusal{
				Host:   h,
				Found:  err.Error(),
				Needed: "the same members in the database as in the member list",
				Hint: advice.Say("once all members run 3.5.32 or newer, run: %s. At startup, ", advice.Restart()).
					Add("each member writes its own entry to every database and repairs its own database. " +
						"The upgrade to that release alone corrects only later changes"),
			}
		},
	}
}

func refuseUnreadMemberList(h, why string) error {
	return &plan.Refusal{
		Host:   h,
		Found:  "the member list in the member's database " + why,
		Needed: "the member list from the member's database",
		Hint: advice.Say("check that the member answers and that the admin host has room for a snapshot, " +
			"then run the same command again"),
	}
}
