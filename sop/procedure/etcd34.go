package procedure

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// etcd 3.4 is a starting point: a cluster that runs it can be maintained and upgraded. This file has what
// such a cluster cannot do.

// oldestVoter returns the release of the oldest voter, which decides the cluster version.
func oldestVoter(v view.View) version.Version {
	low, _ := view.ReleaseRange(v)
	return low
}

// hasNoWayBack reports whether a voter runs a minor version to which the cluster cannot return.
func hasNoWayBack(v view.View) bool { return oldestVoter(v).Lacks(version.CanDowngrade) }

// canReach reports whether a change to a release is possible as far as downgrades go. A release that no
// cluster can return to is in reach only while a voter still runs its minor version.
func canReach(v view.View, to version.Version) bool {
	return !to.Lacks(version.CanDowngrade) || hasNoWayBack(v)
}

// checkPathOf34 refuses the changes of version from and to 3.4 that etcd does not support.
func checkPathOf34(v view.View, to version.Version) error {
	low := oldestVoter(v)
	hasAuth, _ := v.AuthEnabled()
	leavesMinor := to.Line() != low.Line()
	switch {
	case !canReach(v, to):
		return &plan.Refusal{
			Safeguard: safeguard.KnownVersion,
			Found:     fmt.Sprintf("the cluster runs %s or newer, and etcdrill cannot take a cluster back to %s", low, to.Line()),
			Hint:      advice.Say("give a release of " + version.UpgradeTargets()),
		}
	case leavesMinor && hasAuth && low.Lacks(version.CanUpgradeWithAuth):
		hint := advice.Say("run %s, which keeps the users and roles, and lets every client in; "+
			"then run the same command again, and after it %s",
			advice.Etcdctl("auth", "disable"), advice.Etcdctl("auth", "enable"))
		return &plan.Refusal{
			Safeguard: safeguard.KnownVersion,
			Found:     fmt.Sprintf("authentication is enabled, and etcd does not support a rolling upgrade from %s with it", low.Line()),
			Hint:      hint,
		}
	}
	return nil
}

// isImpossibleDowngrade reports whether a call leads back to 3.4, although no voter runs that any more.
func isImpossibleDowngrade(v view.View, call advice.Command) bool {
	return call.Calls(advice.TargetUpgrade) && !canReach(v, version.Etcd(call.Operand()))
}

// checkAuthAllowsUpgrade refuses to enable authentication before the upgrade that it would prevent.
func checkAuthAllowsUpgrade(v view.View) error {
	low := oldestVoter(v)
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

// v2KeyWarnings says what a snapshot lacks if a member serves the v2 API.
func v2KeyWarnings(v view.View) []advice.Note {
	servesV2 := func(m view.Member) bool {
		return view.InstallationOn(v, v.HostOf(m)).Next.Values["enable-v2"] == "true"
	}
	if slices.ContainsFunc(v.Members, servesV2) {
		return advice.NewNotes("enable-v2 is set, and a snapshot does not contain the keys of the v2 API")
	}
	return nil
}
