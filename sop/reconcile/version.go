package reconcile

import (
	"slices"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// hostsWithOtherVersion returns those of the members that stay, and that run another version than etcd_version.
func hostsWithOtherVersion(v view.View) []string {
	return slices.DeleteFunc(stayingHosts(v), func(name string) bool {
		running := v.LookAt(name).Version
		return v.Wanted.Version == "" || running == "" || running == v.Wanted.Version
	})
}

func changesMinorVersion(v view.View) bool {
	return slices.ContainsFunc(hostsWithOtherVersion(v), func(name string) bool {
		return view.MinorVersion(v.LookAt(name).Version) != view.MinorVersion(v.Wanted.Version)
	})
}

// isDowngrade reports whether any member runs a newer version than etcd_version.
func isDowngrade(v view.View) bool {
	wanted, isSet := version.ParseRelease(v.Wanted.Version)
	_, newest := view.ReleaseRange(v)
	return isSet && wanted.Compare(newest) < 0
}

func versionChange(v view.View) Change {
	var found tally
	for _, name := range hostsWithOtherVersion(v) {
		found.add(name, Difference{Text: v.LookAt(name).Version + " -> " + v.Wanted.Version, Goal: "upgrade"})
	}
	command := advice.Upgrade(v.Wanted.Version)
	if isDowngrade(v) { // only to be shown: Safeguards refuses it
		command = advice.Downgrade(v.Wanted.Version)
	}
	return newChange(Version, command, found.differences(stayingHosts(v))...)
}
