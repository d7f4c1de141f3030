package sop

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// The preflight checks of an upgrade.

// span returns the lowest and the highest release that the voters run. For a voter that does
// not respond, it uses the version installed on its host.
func (v View) span() (low, high release) {
	for _, m := range v.Voters() {
		r, err := parseRelease(v.releaseOf(m))
		if err != nil {
			continue
		}
		if low == (release{}) || r.compare(low) < 0 {
			low = r
		}
		if r.compare(high) > 0 {
			high = r
		}
	}
	return low, high
}

func (v View) releaseOf(m Member) string {
	if l := v.LookOf(m.ID); l.Answers() {
		return l.Version
	}
	hv, _ := v.Host(v.HostOf(m))
	return hv.Facts.Etcd.Version
}

// path returns the target release. It refuses if there is no supported path to it from the
// versions that the members run.
func (p Upgrade) path(v View) (release, error) {
	to, err := parseRelease(p.Version)
	if err != nil {
		return to, refuse("valid-version", "", "give an etcd release, such as 3.6.16", "%v", err)
	}
	if _, ok := newest(to.line()); !ok {
		return to, refuse("known-version", "", "give a release of 3.5, 3.6 or 3.7; etcdrill knows the upgrade path and its hazards only for those", "etcd %s is not a supported minor version", to)
	}
	for _, m := range v.LivingVoters() {
		r, err := parseRelease(v.LookOf(m.ID).Version)
		if _, known := newest(r.line()); err != nil || !known {
			return to, refuse("known-version", v.HostOf(m), "if it is older than 3.5, upgrade to 3.5 by hand with etcd's upgrade guide; "+
				"etcdrill can upgrade from there",
				"the member runs etcd %s, which is not a supported minor version", orNone(v.LookOf(m.ID).Version))
		}
	}
	low, high := v.span()
	if low == (release{}) {
		return to, refuse("voters-answer", "", "to diagnose the cluster: status", "no voter reports its version")
	}
	if p.Down {
		switch {
		case to.compare(low) > 0 && (low.line() == high.line() || to.line() != low.line()): // with mixed minor versions, a newer patch release of the lower one is allowed
			return to, refuse("not-newer", "", "to upgrade: upgrade "+p.Version, "-downgrade needs an older version, and the oldest member runs %s", low)
		case to.steps(high) > 1:
			first, _ := newest(release{high.major, high.minor - 1, 0}.line())
			return to, refuse("one-minor", "", "first: upgrade "+first.String()+" -downgrade", "%s and %s are %d minor versions apart, "+
				"and etcd downgrades one minor version at a time", high, to, to.steps(high))
		}
		return to, nil
	}
	switch {
	case to.compare(high) < 0:
		back := "to downgrade: upgrade " + p.Version + " -downgrade"
		if to.compare(low) > 0 && low.line() != high.line() && to.line() != low.line() {
			back = "first: upgrade " + high.String()
		}
		return to, refuse("not-older", "", back, "%s is older than %s, which a member runs", to, high)
	case low.steps(to) > 1:
		return to, refuse("one-minor", "", "first: upgrade "+low.next().String(), "%s and %s are %d minor versions apart, "+
			"and etcd upgrades one minor version at a time", low, to, low.steps(to))
	}
	for _, m := range v.byHost() {
		if m.Learner || !v.Alive(m) {
			continue
		}
		r, _ := parseRelease(v.LookOf(m.ID).Version)
		if r.steps(to) == 1 && r.compare(ripe(r.line())) < 0 {
			first := "first: upgrade " + r.next().String()
			if high.line() != r.line() { // this member gets a newer patch release, and those on the newer minor version are downgraded
				first += " -downgrade"
			}
			return to, refuse("patch-level", v.HostOf(m), first,
				"the member runs %s; every member must run %s or newer before the upgrade to %s, "+
					"because older releases can store promoted members as learners and keep removed members in their database (etcd "+
					"issues 19557, 20793, 20967)", r, ripe(r.line()), to.line())
		}
	}
	return to, nil
}

// quorate is the safeguard quorate, with a rollback hint for the case that the new etcd caused
// the loss of quorum.
func (p Upgrade) quorate() Safeguard {
	s := quorate()
	confirmed := s.Holds
	s.Holds = func(v View) error {
		err := confirmed(v)
		var r *Refusal
		if errors.As(err, &r) {
			r.Hint = p.byHand(v, r.Hint)
		}
		return err
	}
	return s
}

// needs returns the safeguards that must hold before the first change.
func (p Upgrade) needs(v View, to release) []Safeguard {
	// Mixed minor versions are expected during an upgrade.
	all := slices.DeleteFunc(clusterNeeds(), func(s Safeguard) bool { return s.Name == oneMinor().Name })
	all = instead(all, p.quorate())
	all = append(all, everyVoterAnswers(p.fallen(v)...), membersAreHosts(), wantedVersion(p.Version), soundRelease(to))
	if !p.Down { // a downgrade is the rollback, so this check must not block it
		all = append(all, patronisLogIn(v, to, v.asksForUser())...)
	}
	for _, m := range v.rollingOrder() {
		h := v.HostOf(m)
		all = append(all, toBeHad(p.Version, h), quotaAfterRestart(h))
		if r, err := parseRelease(v.releaseOf(m)); err == nil && r.steps(to) == 1 {
			all = append(all, optionsKnown(h, to.line()), settingsKnown(h, to.line()))
		}
		all = append(all, notRefused(p.Version, h))
		if !p.Down && to.line() == "3.6" {
			all = append(all, storedMembers(m.ID))
		}
	}
	return all
}

// toBeHad requires that a host has the version, or that there is a source to install it from.
func toBeHad(version, name string) Safeguard {
	return Safeguard{Name: "to-be-had", Show: "etcd --version; apt-cache madison etcd",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			if installedIs(name, version)(v) == nil || besideIs(name, version)(v) == nil {
				return nil
			}
			g, b := v.Wanted, v.Admin.Binary
			const ways = "set etcd_binary_from and etcd_binary_sha256 to a binary of that version, or etcd_package to a package of it; " +
				"or copy the binary to the hosts as "
			hint := ways + besidePath(v.layout(name).Binary, version)
			switch {
			case b != nil && b.Problem != "":
				return &Refusal{Host: name, Found: "etcd_binary_from: " + b.Problem, Needed: "etcd " + version, Hint: hint}
			case b != nil && b.SHA256 != g.BinarySHA256:
				return &Refusal{Host: name, Found: fmt.Sprintf("the sha256 of %s is %s, but etcd_binary_sha256 is %s", b.Path, b.SHA256, orNone(g.BinarySHA256)),
					Needed: "a binary that matches etcd_binary_sha256", Hint: "compare both with the checksum of the etcd release, " +
						"and correct etcd_binary_from or etcd_binary_sha256"}
			case b != nil && b.Version != "" && b.Version != version:
				return &Refusal{Host: name, Found: fmt.Sprintf("the host does not have etcd %s, and %s is etcd %s", version, b.Path, b.Version), Needed: "etcd " + version, Hint: hint}
			case b != nil:
				return nil
			case !offered(version, facts.Offers):
				offers := "none"
				if len(facts.Offers) > 0 {
					offers = strings.Join(facts.Offers, ", ")
				}
				return &Refusal{Host: name, Found: fmt.Sprintf("the host does not have etcd %s; the available versions of package %s are: %s", version, g.Package, offers), Needed: "etcd " + version, Hint: hint}
			}
			return nil
		}}
}

// offered reports whether one of a package's versions matches a release. A package version may
// have an epoch before the release, and the packager's revision after it.
func offered(version string, offers []string) bool {
	return slices.ContainsFunc(offers, func(o string) bool {
		if _, after, ok := strings.Cut(o, ":"); ok {
			o = after
		}
		rest, ok := strings.CutPrefix(strings.TrimPrefix(o, "v"), version)
		return ok && (rest == "" || !strings.ContainsAny(rest[:1], "0123456789"))
	})
}

// wantedVersion requires that the inventory does not specify another version.
func wantedVersion(version string) Safeguard {
	return waivable(Safeguard{Name: "wanted-version", Show: "grep etcd_version INVENTORY",
		Holds: func(v View) error {
			if w := v.Wanted.Version; w != "" && w != version {
				return &Refusal{Found: fmt.Sprintf("the inventory sets etcd_version %s", w), Needed: "etcd_version " + version + ", or no etcd_version",
					Hint: fmt.Sprintf("set etcd_version: %s in %s", version, v.Inventory.Path)}
			}
			return nil
		}})
}

// soundRelease requires that the version has no known bug that affects this cluster.
func soundRelease(to release) Safeguard {
	return waivable(Safeguard{Name: "sound-release", Show: "etcdctl auth status",
		Holds: func(v View) error {
			if !listsForRoot(to) || !v.asksForUser() {
				return nil
			}
			better, _ := newest(to.line())
			return &Refusal{Found: fmt.Sprintf("authentication is enabled, and etcd %s allows only root to read the member list (etcd#21516)", to),
				Needed: "a release without that bug", Hint: "upgrade " + better.String()}
		}})
}

// asksForUser reports whether authentication appears to be enabled. This is inferred; etcd's
// auth status is not queried.
func (v View) asksForUser() bool {
	return v.Admin.User != "" || slices.ContainsFunc(v.Looks, func(l Look) bool { return l.Denied != "" || l.Stored != nil && l.Stored.Auth })
}

// quotaAfterRestart requires that the quota after a restart is not below the database size.
// The configuration may have changed since the last start.
func quotaAfterRestart(name string) Safeguard {
	return Safeguard{Name: "quota-after-restart", Show: "grep quota /etc/etcd/etcd.conf; etcdctl endpoint status --cluster -w table",
		Holds: func(v View) error {
			quota, size := v.quotaOf(name), v.LookAt(name).DBSize
			if quota > 0 && size > quota {
				return &Refusal{Host: name, Found: fmt.Sprintf("the member's configuration sets a quota of %s, but its database size is %s", Bytes(quota), Bytes(size)), Needed: "a quota above the size of the database",
					Hint: "raise the quota in " + v.layout(name).Conf + ", or compact and defragment first; " +
						"otherwise the member raises NOSPACE for the whole cluster when it restarts"}
			}
			return v.hiddenOn(name, v.layout(name).Conf)
		}}
}

// optionsKnown requires that the unit passes no option that the new etcd does not support.
// etcd would exit immediately.
func optionsKnown(name, line string) Safeguard {
	return Safeguard{Name: "options-known", Show: "systemctl cat etcd",
		Holds: func(v View) error {
			options := slices.Sorted(maps.Keys(settings.Flags(settingsReader(v, name).Start().Args)))
			return unknownTo(name, line, "the unit has options", options, "remove these options from the unit; etcd does not start with them")
		}}
}

// readsConfiguration requires that the unit starts etcd with the host's configuration. A
// package may have installed a unit that does not.
func readsConfiguration(name string) Safeguard {
	return waivable(Safeguard{Name: "unit-configuration", Show: "systemctl cat etcd",
		Holds: func(v View) error {
			l := v.installation(name)
			if _, err := l.Configured(); err == nil || l.Problem != nil { // settings-readable reports a Problem
				return nil
			}
			u := v.hostView(name).Facts.Units[l.Unit]
			return &Refusal{Host: name, Found: fmt.Sprintf("%s starts etcd without the member's configuration", u.Path), Needed: "a unit that starts etcd with its configuration",
				Hint: "if " + l.Conf + " is missing: repairMember " + name + "; if a package has replaced the unit, install yours as " + l.UnitPath() + ", then run the same command again; the old etcd keeps running meanwhile"}
		}})
}

// settingsKnown requires that the configuration has no setting that the new etcd does not
// support. etcd would silently ignore it.
func settingsKnown(name, line string) Safeguard {
	return waivable(Safeguard{Name: "settings-known", Show: "cat /etc/etcd/etcd.conf",
		Holds: func(v View) error {
			l := v.layout(name)
			if err := v.hiddenOn(name, l.Conf); err != nil {
				return err
			}
			const hint = "remove the settings or use their replacements, which the running etcd also supports, then run: restart"
			effective, _ := v.settingsOn(name) // settings-readable reports the error
			var inFile, inUnit []string
			for _, key := range effective.Values.Names() {
				if effective.Sources[key] == l.Conf {
					inFile = append(inFile, key)
				} else {
					inUnit = append(inUnit, key)
				}
			}
			return cmp.Or(unknownTo(name, line, l.Conf+" has settings", inFile, hint), unknownTo(name, line, "the unit has settings", inUnit, hint))
		}})
}

// unknownTo refuses if any of the settings were removed in the given minor version.
func unknownTo(name, line, what string, settings []string, hint string) error {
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
	return &Refusal{Host: name, Found: fmt.Sprintf("%s that etcd %s does not support: %s", what, line, strings.Join(found, ", ")), Needed: "only settings that the new version supports", Hint: hint}
}

// accepts requires that a test start of the new etcd with the host's own configuration got as
// far as the data directory, which does not exist in the test.
func accepts(version, name string) Safeguard {
	return Safeguard{Name: "takes-configuration", Show: "etcd-" + version + " --config-file=/etc/etcd/etcd.conf, with data-dir: " + config.Nowhere,
		Holds: func(v View) error {
			facts, err := v.facts(name)
			switch {
			case err != nil:
				return err
			case len(facts.Trials) == 0:
				return &Refusal{Host: name, Found: fmt.Sprintf("etcd %s could not be tested with the host's configuration", version), Needed: "a test start before the old etcd is stopped",
					Hint: "check that " + v.layout(name).Conf + " can be read"}
			}
			return refusedBy(name, version, facts.Trials[0].Status, facts.Trials[0].Said)
		}}
}

// notRefused is accepts for a host that already has the new etcd. Other hosts are checked
// later.
func notRefused(version, name string) Safeguard {
	s := accepts(version, name)
	tried := s.Holds
	s.Holds = func(v View) error {
		if hv, ok := v.Host(name); !ok || len(hv.Facts.Trials) == 0 {
			return nil
		}
		return tried(v)
	}
	return s
}

func refusedBy(name, version string, status int, said string) error {
	if strings.Contains(said, config.Nowhere) && strings.Contains(said, "data directory") {
		return nil
	}
	said, _, _ = strings.Cut(said, "\nUsage:") // etcd prints its usage after an option error
	if line := lastLine(said); line != "" {
		said = line
	}
	return &Refusal{Host: name, Found: fmt.Sprintf("etcd %s rejects the host's configuration: exit status %d, %q", version, status, said), Needed: "a configuration that the new etcd accepts",
		Hint: "correct the configuration and run the same command again; the old etcd is still running"}
}

// lastLine returns the last non-blank line of a program's output.
func lastLine(said string) string {
	lines := strings.Split(strings.TrimSpace(said), "\n")
	return strings.TrimSpace(lines[len(lines)-1])
}

// storedMembers requires that the member list in a 3.5 member's backend matches the list that
// it reports. From 3.6 on, etcd uses the list in the backend.
func storedMembers(id uint64) Safeguard {
	return Safeguard{Name: "stored-members", Show: "etcdctl snapshot save FILE; bbolt get FILE members ID",
		Holds: func(v View) error {
			m, _ := v.ByID(id)
			l, h := v.LookOf(id), v.HostOf(m)
			if !l.Answers() || minor(l.Version) != "3.5" {
				return nil
			}
			const hint = "once all members run 3.5.32 or newer, run: restart. At startup, " +
				"each member writes its own entry to every database and repairs its own database. " +
				"The upgrade to that release alone corrects only later changes"
			switch {
			case l.Stored == nil:
				return &Refusal{Host: h, Found: "the member list in the member's database was not read", Needed: "the member list from the member's database",
					Hint: "check that the member answers and that the admin host has room for a snapshot, then run the same command again"}
			case l.Stored.Problem != "":
				return &Refusal{Host: h, Found: "the member list in the member's database cannot be read: " + l.Stored.Problem, Needed: "the member list from the member's database",
					Hint: "check that the member answers and that the admin host has room for a snapshot, then run the same command again"}
			}
			if err := l.Stored.differs(v.Members); err != nil {
				return &Refusal{Host: h, Found: err.Error(), Needed: "the same members in the database as in the member list", Hint: hint}
			}
			return nil
		}}
}
