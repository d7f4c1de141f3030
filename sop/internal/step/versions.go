package step

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PlannedVersionMatches checks that the etcd that a new member has, or will get according to the
// inventory, has the members' minor version. It is checked before anything is installed.
func PlannedVersionMatches(name string) plan.Safeguard {
	return plan.Check(safeguard.NewcomerVersion, guard.OnHost(name, func(v view.View, facts host.Facts) error {
		has, what := facts.Etcd.Version, "the host has etcd "+facts.Etcd.Version
		if HasEtcdVersion(name)(v) != nil {
			has, what = v.Wanted.Version, "etcd_version requires "+v.Wanted.Version
		}
		if has == "" {
			return nil // the installed version is checked before the member is added
		}
		return checkMinorVersion(v, name, has, what)
	}))
}

// InstalledVersionMatches checks that the etcd on a new member's host has the members' minor version.
func InstalledVersionMatches(name string) plan.Safeguard {
	return plan.Check(safeguard.NewcomerVersion, guard.OnHost(name, func(v view.View, facts host.Facts) error {
		b := facts.Etcd
		if b.Version == "" {
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("there is no usable etcd at %s%s",
					v.LayoutOn(name).Binary, guard.ColonSuffix(b.Problem)),
				Needed: "an installed etcd",
				Hint:   advice.Say("install the version that the members run"),
			}
		}
		return checkMinorVersion(v, name, b.Version, "the host has etcd "+b.Version)
	}))
}

func checkMinorVersion(v view.View, name, version, what string) error {
	for _, l := range v.Looks {
		if l.Answers() && view.MinorVersion(l.Version) != view.MinorVersion(version) {
			return &plan.Refusal{
				Host:   name,
				Found:  fmt.Sprintf("%s, but the members run %s", what, l.Version),
				Needed: "the members' minor version",
				Hint: advice.Say("install the version that the members run, " +
					"or set it in the inventory so that it is installed: etcd_version: " + l.Version),
			}
		}
	}
	return nil
}
