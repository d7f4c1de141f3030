package maintenance

import (
	"cmp"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// stagedVersionIs holds when an etcd binary of the given version is next to the installed one.
func stagedVersionIs(name, version string) plan.Condition {
	return guard.OnHost(name, func(v view.View, facts host.Facts) error {
		file := procedure.StagedPath(v, name, version)
		if b := facts.Programs[file]; b.Version != version {
			return procedure.WrongVersion(name, file, b.Version, b.Problem)
		}
		return nil
	})
}

// hasVersion holds when a host has a version of etcd, installed or next to the installed one.
func hasVersion(name, version string) plan.Condition {
	return plan.AnyOf(procedure.InstalledVersionIs(name, version), stagedVersionIs(name, version))
}

// runsRelease holds when the member on a host responds and runs the given version. A member
// whose process exits instead is reported as a CrashLoop.
func runsRelease(name, version string) plan.Condition {
	up := guard.MemberComesUp(name)
	return func(v view.View) error {
		if err := up(v); err != nil {
			return err
		}
		if l := v.LookAt(name); l.Version != version {
			return fmt.Errorf("the member on %s runs %s", name, l.Version)
		}
		return procedure.InstalledVersionIs(name, version)(v) // otherwise the next start would run another version
	}
}

// allRunRelease holds when every voter runs the given version.
func allRunRelease(version string) plan.Condition {
	return func(v view.View) error {
		for _, m := range v.Voters() {
			if err := runsRelease(v.HostOf(m), version)(v); err != nil {
				return err
			}
		}
		return nil
	}
}

// clusterVersionIs holds when every living voter reports the given minor version as the cluster
// version. From 3.6 on the storage version follows the cluster version, and is used if the
// cluster version was not queried.
func clusterVersionIs(minor string) plan.Condition {
	return func(v view.View) error {
		for _, m := range v.LivingVoters() {
			l := v.LookOf(m.ID)
			switch reported := cmp.Or(l.Cluster, l.Storage); {
			case reported == "":
				return fmt.Errorf("the member on %s reports no cluster version", v.HostOf(m))
			case view.MinorVersion(reported) != minor:
				return fmt.Errorf("the cluster version is %s, according to the member on %s",
					view.MinorVersion(reported), v.HostOf(m))
			}
		}
		return nil
	}
}

// isDowngrading reports whether any member reports a downgrade in progress.
func isDowngrading(v view.View) bool { return notDowngrading(v) != nil }

func notDowngrading(v view.View) error {
	for _, l := range v.Looks {
		if l.Answers() && l.Downgrading {
			return fmt.Errorf("a downgrade to %s is in progress, according to the member on %s",
				view.MinorVersion(l.DowngradeTo), l.Host)
		}
	}
	return nil
}

// downgradingTo holds when every living voter reports a downgrade to the given minor version.
func downgradingTo(line string) plan.Condition {
	return func(v view.View) error {
		for _, m := range v.LivingVoters() {
			if l := v.LookOf(m.ID); !l.Downgrading || view.MinorVersion(l.DowngradeTo) != line {
				return fmt.Errorf("the member on %s reports no downgrade to %s", v.HostOf(m), line)
			}
		}
		return nil
	}
}

// storageVersionIs holds when every living voter that reports a storage version reports the given
// minor version. The older etcd can then read its backend.
func storageVersionIs(line string) plan.Condition {
	return func(v view.View) error {
		for _, m := range v.LivingVoters() {
			if l := v.LookOf(m.ID); l.Storage != "" && view.MinorVersion(l.Storage) != line {
				return fmt.Errorf("the storage version on %s is %s", v.HostOf(m), view.MinorVersion(l.Storage))
			}
		}
		return nil
	}
}
