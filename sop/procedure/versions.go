package procedure

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// etcd 3.4 is a starting point: a cluster that runs it can be maintained and upgraded. This file has what
// such a cluster cannot do.

// OldestVoter returns the release of the oldest voter, which decides the cluster version.
func OldestVoter(v view.View) version.Version {
	low, _ := view.ReleaseRange(v)
	return low
}

// CheckAuthAllowsUpgrade refuses to enable authentication before the upgrade that it would prevent.
func CheckAuthAllowsUpgrade(v view.View) error {
	low := OldestVoter(v)
	isOn, _ := v.AuthEnabled()
	if isOn || !low.Lacks(version.CanUpgradeWithAuth) {
		return nil
	}
	hint := advice.Say("first: %s", advice.Upgrade(low.NextUpgrade().String()))
	return &plan.Refusal{
		Safeguard: safeguard.KnownVersion,
		Found:     fmt.Sprintf("a member runs etcd %s, from which there is no rolling upgrade once authentication is enabled", low.Line()),
		Hint:      hint,
	}
}

// refuseRestoreWithoutEtcdutl is the refusal for a host that has such a release, and is to keep it.
func refuseRestoreWithoutEtcdutl(name string, installed version.Version) *plan.Refusal {
	first := version.HasEtcdutl.Since()
	return &plan.Refusal{
		Host:   name,
		Found:  "the host has etcd " + installed.Line() + ", which has no etcdutl and cannot bump the revision in a restore",
		Needed: "etcd " + first.Line() + " or newer",
		Hint: advice.Say("restore the snapshot with etcd " + first.Line() + ": set etcd_version to " + first.NewestTested().String() +
			", set etcd_binary_from and etcd_binary_sha256 to its binary, with etcdutl beside it, " +
			"and add -waive=" + safeguard.Versions),
	}
}

// V2KeyWarnings says what a snapshot lacks if a member serves the v2 API.
func V2KeyWarnings(v view.View) []advice.Note {
	servesV2 := func(m view.Member) bool {
		return view.InstallationOn(v, v.HostOf(m)).Next.Values["enable-v2"] == "true"
	}
	if slices.ContainsFunc(v.Members, servesV2) {
		return advice.NewNotes("enable-v2 is set, and a snapshot does not contain the keys of the v2 API")
	}
	return nil
}

// InstalledVersionIs holds when the installed etcd on a host has the given version.
func InstalledVersionIs(name, version string) plan.Condition {
	return guard.OnHost(name, func(v view.View, facts host.Facts) error {
		if b := facts.Etcd; b.Version != version {
			return WrongVersion(name, v.LayoutOn(name).Binary, b.Version, b.Problem)
		}
		return nil
	})
}

// WrongVersion returns the error for a program that has another version than the wanted one.
func WrongVersion(h, file, found, problem string) error {
	return fmt.Errorf("the version of %s on %s is %s%s", file, h, textfmt.OrNone(found), guard.ColonSuffix(problem))
}

// StagedPath returns where a host keeps a version of etcd, next to the installed one.
func StagedPath(v view.View, h, version string) string {
	return view.VersionedPath(v.LayoutOn(h).Binary, version)
}
