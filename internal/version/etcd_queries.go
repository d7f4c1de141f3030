package version

import (
	"maps"
	"strings"
)

// Etcd returns the version that an etcd program or member reports. Text that is no version gives the
// zero Version, which has the traits of the oldest supported release.
func Etcd(text string) Version {
	v, _ := Parse(text)
	return v
}

// Has reports whether a release of etcd has a trait. A release that is older than all supported ones
// counts as the oldest, and a newer one has the lasting traits of the newest.
func (v Version) Has(t Trait) bool {
	if oldest := etcdMinors[0].first(); v.Compare(oldest) < 0 {
		v = oldest
	}
	has := false
	for _, m := range etcdMinors {
		p, listed := m.traits[t]
		switch distance := m.Tested.MinorsUpTo(v); {
		case !listed, distance < 0:
		case distance == 0:
			has = p.contain(v.Patch)
		default:
			has = p.before == 0
		}
	}
	return has
}

// IsKnownToHave reports whether a version is known, and has a trait.
func (v Version) IsKnownToHave(t Trait) bool { return !v.IsZero() && v.Has(t) }

// Lacks reports whether a version is known, and does not have a trait.
func (v Version) Lacks(t Trait) bool { return !v.IsZero() && !v.Has(t) }

// Introduces reports whether v belongs to the first minor version that has a trait.
func (v Version) Introduces(t Trait) bool { return t.Since().MinorsUpTo(v) == 0 }

// Since returns the first release that has the trait.
func (t Trait) Since() Version {
	for _, m := range etcdMinors {
		if p, listed := m.traits[t]; listed {
			return m.patch(p.from)
		}
	}
	return Version{}
}

// FixedFor returns the first release of v's minor version in which the trait has ended. It returns the
// zero Version if the trait does not end there.
func (t Trait) FixedFor(v Version) Version {
	m, _ := v.EtcdMinor()
	if before := m.traits[t].before; before > 0 {
		return m.patch(before)
	}
	return Version{}
}

// EtcdMinor returns the row of v's minor version. It reports false if that is not supported.
func (v Version) EtcdMinor() (EtcdMinor, bool) {
	for _, m := range etcdMinors {
		if m.Tested.MinorsUpTo(v) == 0 {
			return m, true
		}
	}
	return EtcdMinor{}, false
}

// IsSupported reports whether etcdrill supports v's minor version of etcd.
func (v Version) IsSupported() bool {
	_, ok := v.EtcdMinor()
	return ok
}

// NewestTested returns the newest tested release of v's minor version, or the zero Version.
func (v Version) NewestTested() Version {
	m, _ := v.EtcdMinor()
	return m.Tested
}

// MinimumForUpgrade returns the oldest release of v's minor version that can be upgraded to the next one.
func (v Version) MinimumForUpgrade() Version {
	m, _ := v.EtcdMinor()
	return Version{v.Major, v.Minor, m.MinimumPatch}
}

// NextUpgrade returns the first release to upgrade to on the way from v to a later minor version.
func (v Version) NextUpgrade() Version {
	if v.Compare(v.MinimumForUpgrade()) < 0 {
		return v.NewestTested()
	}
	return v.AddMinors(1).NewestTested()
}

// RemovedSettings returns the settings that v no longer has. Each maps to its replacement, or to "".
func (v Version) RemovedSettings() map[string]string {
	all := map[string]string{}
	for _, m := range etcdMinors {
		if m.Tested.MinorsUpTo(v) >= 0 {
			maps.Copy(all, m.Removed)
		}
	}
	return all
}

// IsTooOld reports whether a release is known to be older than the oldest that is supported.
func (v Version) IsTooOld() bool { return !v.IsZero() && v.Compare(etcdMinors[0].first()) < 0 }

// OldestEtcd returns the oldest supported minor version, such as "3.4".
func OldestEtcd() string { return etcdMinors[0].Tested.Line() }

// NewestEtcd returns the newest supported minor version, such as "3.7".
func NewestEtcd() string { return etcdMinors[len(etcdMinors)-1].Tested.Line() }

// UpgradeTargets lists the minor versions that an upgrade can lead to, as in "3.5, 3.6 or 3.7".
func UpgradeTargets() string {
	var lines []string
	for _, m := range etcdMinors[1 : len(etcdMinors)-1] {
		lines = append(lines, m.Tested.Line())
	}
	return strings.Join(lines, ", ") + " or " + NewestEtcd()
}

func (m EtcdMinor) patch(n int) Version { return Version{m.Tested.Major, m.Tested.Minor, n} }

func (m EtcdMinor) first() Version { return m.patch(0) }
