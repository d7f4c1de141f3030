package procedure

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// targetRelease returns the target release. It refuses if there is no supported path to it from the
// versions that the members run.
func (p Upgrade) targetRelease(v view.View) (view.Release, error) {
	to, err := view.ParseRelease(p.Version)
	if err != nil {
		return to, plan.Refuse("valid-version", "", "give an etcd release, such as 3.6.16", "%v", err)
	}
	if _, ok := view.NewestTested(to.MinorVersion()); !ok {
		return to, plan.Refuse("known-version", "", "give a release of 3.5, 3.6 or 3.7; etcdrill knows the upgrade path and its hazards only for those", "etcd %s is not a supported minor version", to)
	}
	for _, m := range v.LivingVoters() {
		r, err := view.ParseRelease(v.LookOf(m.ID).Version)
		if _, known := view.NewestTested(r.MinorVersion()); err != nil || !known {
			return to, plan.Refuse("known-version", v.HostOf(m), "if it is older than 3.5, upgrade to 3.5 by hand with etcd's upgrade guide; "+
				"etcdrill can upgrade from there",
				"the member runs etcd %s, which is not a supported minor version", plan.OrNone(v.LookOf(m.ID).Version))
		}
	}
	low, high := view.ReleaseRange(v)
	if low == (view.Release{}) {
		return to, plan.Refuse("voters-answer", "", "to diagnose the cluster: status", "no voter reports its version")
	}
	if p.Down {
		switch {
		case to.Compare(low) > 0 && (low.MinorVersion() == high.MinorVersion() || to.MinorVersion() != low.MinorVersion()): // with mixed minor versions, a newer patch release of the lower one is allowed
			return to, plan.Refuse("not-newer", "", "to upgrade: upgrade "+p.Version, "-downgrade needs an older version, and the oldest member runs %s", low)
		case to.MinorsUpTo(high) > 1:
			first, _ := view.NewestTested(view.Release{Major: high.Major, Minor: high.Minor - 1, Patch: 0}.MinorVersion())
			return to, plan.Refuse("one-minor", "", "first: upgrade "+first.String()+" -downgrade", "%s and %s are %d minor versions apart, "+
				"and etcd downgrades one minor version at a time", high, to, to.MinorsUpTo(high))
		}
		return to, nil
	}
	switch {
	case to.Compare(high) < 0:
		back := "to downgrade: upgrade " + p.Version + " -downgrade"
		if to.Compare(low) > 0 && low.MinorVersion() != high.MinorVersion() && to.MinorVersion() != low.MinorVersion() {
			back = "first: upgrade " + high.String()
		}
		return to, plan.Refuse("not-older", "", back, "%s is older than %s, which a member runs", to, high)
	case low.MinorsUpTo(to) > 1:
		return to, plan.Refuse("one-minor", "", "first: upgrade "+low.NextUpgrade().String(), "%s and %s are %d minor versions apart, "+
			"and etcd upgrades one minor version at a time", low, to, low.MinorsUpTo(to))
	}
	for _, m := range view.MembersByHost(v) {
		if m.Learner || !v.Alive(m) {
			continue
		}
		r, _ := view.ParseRelease(v.LookOf(m.ID).Version)
		if r.MinorsUpTo(to) == 1 && r.Compare(view.MinimumPatch(r.MinorVersion())) < 0 {
			first := "first: upgrade " + r.NextUpgrade().String()
			if high.MinorVersion() != r.MinorVersion() { // this member gets a newer patch release, and those on the newer minor version are downgraded
				first += " -downgrade"
			}
			return to, plan.Refuse("patch-level", v.HostOf(m), first,
				"the member runs %s; every member must run %s or newer before the upgrade to %s, "+
					"because older releases can store promoted members as learners and keep removed members in their database (etcd "+
					"issues 19557, 20793, 20967)", r, view.MinimumPatch(r.MinorVersion()), to.MinorVersion())
		}
	}
	return to, nil
}

// quorate is the safeguard quorate, with a rollback hint for the case that the new etcd caused
// the loss of quorum.
func (p Upgrade) quorate() plan.Safeguard {
	s := guard.QuorumHolds()
	confirmed := s.Holds
	s.Holds = func(v view.View) error {
		err := confirmed(v)
		var r *plan.Refusal
		if errors.As(err, &r) {
			r.Hint = p.manualRollback(v, r.Hint)
		}
		return err
	}
	return s
}

// safeguards returns the safeguards that must hold before the first change.
func (p Upgrade) safeguards(v view.View, to view.Release) []plan.Safeguard {
	// Mixed minor versions are expected during an upgrade.
	all := slices.DeleteFunc(append(guard.RollingSafeguards(), guard.QuotaHasHeadroom()), func(s plan.Safeguard) bool { return s.Name == guard.SameMinorVersion().Name })
	all = replaceSafeguards(all, p.quorate())
	all = append(all, guard.EveryVoterAnswers(p.failedHosts(v)...), memberHostsReachable(), inventoryAllowsVersion(p.Version), noKnownBug(to))
	if !p.Down { // a downgrade is the rollback, so this check must not block it
		all = append(all, patronisLogIn(v, to, authSeemsEnabled(v))...)
	}
	for _, m := range rollingOrder(v) {
		h := v.HostOf(m)
		all = append(all, isAvailable(p.Version, h), quotaAfterRestart(h))
		if r, err := view.ParseRelease(view.ReleaseOf(v, m)); err == nil && r.MinorsUpTo(to) == 1 {
			all = append(all, optionsKnown(h, to.MinorVersion()), settingsKnown(h, to.MinorVersion()))
		}
		all = append(all, installedVersionStarts(p.Version, h))
		if !p.Down && to.MinorVersion() == "3.6" {
			all = append(all, storedMembersMatch(m.ID))
		}
	}
	return all
}

// isAvailable requires that a host has the version, or that there is a source to install it from.
func isAvailable(version, name string) plan.Safeguard {
	return plan.Safeguard{Name: "to-be-had", Show: "etcd --version; apt-cache madison etcd",
		Holds: func(v view.View) error {
			facts, err := view.HostFacts(v, name)
			if err != nil {
				return err
			}
			if installedVersionIs(name, version)(v) == nil || stagedVersionIs(name, version)(v) == nil {
				return nil
			}
			g, b := v.Wanted, v.Admin.Binary
			const ways = "set etcd_binary_from and etcd_binary_sha256 to a binary of that version, or etcd_package to a package of it; " +
				"or copy the binary to the hosts as "
			hint := ways + observe.VersionedPath(view.LayoutOn(v, name).Binary, version)
			switch {
			case b != nil && b.Problem != "":
				return &plan.Refusal{Host: name, Found: "etcd_binary_from: " + b.Problem, Needed: "etcd " + version, Hint: hint}
			case b != nil && b.SHA256 != g.BinarySHA256:
				return &plan.Refusal{Host: name, Found: fmt.Sprintf("the sha256 of %s is %s, but etcd_binary_sha256 is %s", b.Path, b.SHA256, plan.OrNone(g.BinarySHA256)),
					Needed: "a binary that matches etcd_binary_sha256", Hint: "compare both with the checksum of the etcd release, " +
						"and correct etcd_binary_from or etcd_binary_sha256"}
			case b != nil && b.Version != "" && b.Version != version:
				return &plan.Refusal{Host: name, Found: fmt.Sprintf("the host does not have etcd %s, and %s is etcd %s", version, b.Path, b.Version), Needed: "etcd " + version, Hint: hint}
			case b != nil:
				return nil
			case !view.IsOffered(version, facts.Offers):
				offers := "none"
				if len(facts.Offers) > 0 {
					offers = strings.Join(facts.Offers, ", ")
				}
				return &plan.Refusal{Host: name, Found: fmt.Sprintf("the host does not have etcd %s; the available versions of package %s are: %s", version, g.Package, offers), Needed: "etcd " + version, Hint: hint}
			}
			return nil
		}}
}

// inventoryAllowsVersion requires that the inventory does not specify another version.
func inventoryAllowsVersion(version string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: "wanted-version", Show: "grep etcd_version INVENTORY",
		Holds: func(v view.View) error {
			if w := v.Wanted.Version; w != "" && w != version {
				return &plan.Refusal{Found: fmt.Sprintf("the inventory sets etcd_version %s", w), Needed: "etcd_version " + version + ", or no etcd_version",
					Hint: fmt.Sprintf("set etcd_version: %s in %s", version, v.Inventory.Path)}
			}
			return nil
		}})
}

// noKnownBug requires that the version has no known bug that affects this cluster.
func noKnownBug(to view.Release) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: "sound-release", Show: "etcdctl auth status",
		Holds: func(v view.View) error {
			if !view.MemberListNeedsRoot(to) || !authSeemsEnabled(v) {
				return nil
			}
			better, _ := view.NewestTested(to.MinorVersion())
			return &plan.Refusal{Found: fmt.Sprintf("authentication is enabled, and etcd %s allows only root to read the member list (etcd#21516)", to),
				Needed: "a release without that bug", Hint: "upgrade " + better.String()}
		}})
}

// authSeemsEnabled reports whether authentication appears to be enabled. This is inferred; etcd's
// auth status is not queried.
func authSeemsEnabled(v view.View) bool {
	return v.Admin.User != "" || slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.Denied != "" || l.Stored != nil && l.Stored.Auth })
}

// quotaAfterRestart requires that the quota after a restart is not below the database size.
// The configuration may have changed since the last start.
func quotaAfterRestart(name string) plan.Safeguard {
	return plan.Safeguard{Name: "quota-after-restart", Show: "grep quota /etc/etcd/etcd.conf; etcdctl endpoint status --cluster -w table",
		Holds: func(v view.View) error {
			quota, size := guard.QuotaOf(v, name), v.LookAt(name).DBSize
			if quota > 0 && size > quota {
				return &plan.Refusal{Host: name, Found: fmt.Sprintf("the member's configuration sets a quota of %s, but its database size is %s", view.Bytes(quota), view.Bytes(size)), Needed: "a quota above the size of the database",
					Hint: "raise the quota in " + view.LayoutOn(v, name).Conf + ", or compact and defragment first; " +
						"otherwise the member raises NOSPACE for the whole cluster when it restarts"}
			}
			return view.CheckReadableOn(v, name, view.LayoutOn(v, name).Conf)
		}}
}

// optionsKnown requires that the unit passes no option that the new etcd does not support.
// etcd would exit immediately.
func optionsKnown(name, line string) plan.Safeguard {
	return plan.Safeguard{Name: "options-known", Show: "systemctl cat etcd",
		Holds: func(v view.View) error {
			options := slices.Sorted(maps.Keys(settings.Flags(view.SettingsReaderOn(v, name).Start().Args)))
			return refuseRemovedSettings(name, line, "the unit has options", options, "remove these options from the unit; etcd does not start with them")
		}}
}

// settingsKnown requires that the configuration has no setting that the new etcd does not
// support. etcd would silently ignore it.
func settingsKnown(name, line string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: "settings-known", Show: "cat /etc/etcd/etcd.conf",
		Holds: func(v view.View) error {
			l := view.LayoutOn(v, name)
			if err := view.CheckReadableOn(v, name, l.Conf); err != nil {
				return err
			}
			const hint = "remove the settings or use their replacements, which the running etcd also supports, then run: restart"
			effective, _ := view.SettingsOn(v, name) // settings-readable reports the error
			var inFile, inUnit []string
			for _, key := range effective.Values.Names() {
				if effective.Sources[key] == l.Conf {
					inFile = append(inFile, key)
				} else {
					inUnit = append(inUnit, key)
				}
			}
			return cmp.Or(refuseRemovedSettings(name, line, l.Conf+" has settings", inFile, hint), refuseRemovedSettings(name, line, "the unit has settings", inUnit, hint))
		}})
}

// refuseRemovedSettings refuses if any of the settings were removed in the given minor version.
func refuseRemovedSettings(name, line, what string, settings []string, hint string) error {
	known := config.Gone(line)
	var found []string
	for _, s := range slices.Sorted(maps.Keys(known)) {
		if !slices.Contains(settings, s) {
			continue
		}
		if known[s] != "" {
			s += " (now " + known[s] + ")"
		}
		found = append(found, s)
	}
	if len(found) == 0 {
		return nil
	}
	if slices.Contains(settings, "enable-v2") {
		hint = "first move every client of the v2 API to v3, and delete the v2 keys, with which etcd 3.6 does not start; only then " + hint
	}
	return &plan.Refusal{Host: name, Found: fmt.Sprintf("%s that etcd %s does not support: %s", what, line, strings.Join(found, ", ")), Needed: "only settings that the new version supports", Hint: hint}
}

// installedVersionStarts requires that the new etcd accepts the configuration of a host that has it already.
// The engine makes the full trial start when it is the member's turn.
func installedVersionStarts(version, name string) plan.Safeguard {
	return plan.Safeguard{Name: "takes-configuration", Show: "etcd-" + version + " --config-file=/etc/etcd/etcd.conf, with data-dir: " + config.Nowhere,
		Holds: func(v view.View) error {
			trials := view.HostOrZero(v, name).Facts.Trials
			if len(trials) == 0 || trials[0].Status == host.TrialDenied { // settings-readable reports that
				return nil
			}
			return observe.TrialRefusal(name, version, trials[0])
		}}
}

// storedMembersMatch requires that the member list in a 3.5 member's backend matches the list that
// it reports. From 3.6 on, etcd uses the list in the backend.
func storedMembersMatch(id uint64) plan.Safeguard {
	return plan.Safeguard{Name: "stored-members", Show: "etcdctl snapshot save FILE; bbolt get FILE members ID",
		Holds: func(v view.View) error {
			m, _ := v.ByID(id)
			l, h := v.LookOf(id), v.HostOf(m)
			if !l.Answers() || view.MinorVersion(l.Version) != "3.5" {
				return nil
			}
			const hint = "once all members run 3.5.32 or newer, run: restart. At startup, " +
				"each member writes its own entry to every database and repairs its own database. " +
				"The upgrade to that release alone corrects only later changes"
			switch {
			case l.Stored == nil:
				return &plan.Refusal{Host: h, Found: "the member list in the member's database was not read", Needed: "the member list from the member's database",
					Hint: "check that the member answers and that the admin host has room for a snapshot, then run the same command again"}
			case l.Stored.Problem != "":
				return &plan.Refusal{Host: h, Found: "the member list in the member's database cannot be read: " + l.Stored.Problem, Needed: "the member list from the member's database",
					Hint: "check that the member answers and that the admin host has room for a snapshot, then run the same command again"}
			}
			if err := observe.CompareStoredMembers(*l.Stored, v.Members); err != nil {
				return &plan.Refusal{Host: h, Found: err.Error(), Needed: "the same members in the database as in the member list", Hint: hint}
			}
			return nil
		}}
}
