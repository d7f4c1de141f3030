package maintenance

import (
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// copyBinaries copies the new etcd binary next to the running one on each host, if the binary comes
// from the admin host.
func (p Upgrade) copyBinaries(v view.View) (steps []plan.Step) {
	b := v.Admin.Binary
	if b == nil || (b.Version != "" && b.Version != p.Version) {
		return nil // no binary of this version here; only those already on the hosts can be used
	}
	for _, m := range upgradeOrder(v) {
		steps = append(steps, p.copyBinary(v, v.HostOf(m)))
	}
	return steps
}

func (p Upgrade) copyBinary(v view.View, h string) plan.Step {
	put := step.PutAdminBinary(v, h)
	put.Path = procedure.StagedPath(v, h, p.Version)
	return step.OnHost(plan.StepSendRelease, "copy etcd "+p.Version, h,
		put, hasVersion(h, p.Version), isAvailable(p.Version, h))
}

func (p Upgrade) backUpBinary(v view.View, h string) []plan.Step {
	old := v.HostOrZero(h).Facts.Etcd.Version
	if old == "" || old == p.Version {
		return nil
	}
	backUp := host.CopyProgram{From: v.LayoutOn(h).Binary, Path: procedure.StagedPath(v, h, old)}
	return []plan.Step{step.OnHost(plan.StepBackUpRelease, "back up etcd "+old, h,
		backUp, plan.AnyOf(procedure.InstalledVersionIs(h, p.Version), stagedVersionIs(h, old)))}
}

func (p Upgrade) installBinary(v view.View, h string) plan.Step {
	putInPlace := host.CopyProgram{From: procedure.StagedPath(v, h, p.Version), Path: v.LayoutOn(h).Binary}
	s := step.OnHost(plan.StepInstallRelease, "put etcd "+p.Version+" in place", h,
		putInPlace, procedure.InstalledVersionIs(h, p.Version), isAvailable(p.Version, h))
	if p.usesPackage(v, h) {
		s.Title = "install etcd " + p.Version
		s.Act = plan.On{Host: h, Act: p.packageAction(v)}
	}
	return s
}

// usesPackage reports whether a host gets the version as a package. A binary that is already on
// the host takes precedence, then a binary from the admin host.
func (p Upgrade) usesPackage(v view.View, h string) bool {
	return v.Wanted.BinaryFrom == "" && stagedVersionIs(h, p.Version)(v) != nil
}

// packageAction returns the action that installs the version's package.
func (p Upgrade) packageAction(v view.View) host.InstallPackage {
	a := host.InstallPackage{Package: v.Wanted.Package, Version: p.Version + "*"}
	if view.IsOffered(p.Version, []string{v.Wanted.PackageVersion}) {
		a.Version = v.Wanted.PackageVersion
	}
	return a
}

func (p Upgrade) restart(v view.View, h string, upgraded plan.Condition) plan.Step {
	m, _ := v.At(h)
	return step.RestartEtcd(v, h, upgraded, guard.MembershipSafeguards("",
		guard.EveryVoterAnswers(p.failedHosts(v)...),
		guard.UnitReadsConfig(h),
		guard.VotersKeepUp(),
		guard.NotLeader(m.ID),
	)...)
}

func enableDowngrade(minor string) plan.Step {
	return plan.Step{
		ID:           plan.StepEnableDowngrade,
		Title:        "enable the downgrade to " + minor,
		Needs:        guard.MembershipSafeguards("", guard.EveryVoterAnswers()),
		Act:          plan.Downgrade{To: minor},
		Until:        plan.AnyOf(clusterVersionIs(minor), downgradingTo(minor)),
		WaitsForEtcd: true,
	}
}

func cancelDowngrade() plan.Step {
	return plan.Step{
		ID:           plan.StepCancelDowngrade,
		Title:        "cancel the downgrade",
		Needs:        guard.MembershipSafeguards(""),
		Act:          plan.CancelDowngrade{},
		Until:        notDowngrading,
		WaitsForEtcd: true,
	}
}

// waitForClusterVersion waits until the cluster has a minor version, and any further conditions hold.
func waitForClusterVersion(minor string, also ...plan.Condition) plan.Step {
	return plan.Step{
		ID:           plan.StepWaitClusterVersion,
		Title:        "wait for cluster version " + minor,
		Until:        plan.All(clusterVersionIs(minor), plan.All(also...)),
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}
}

func waitForStorageVersion(minor string) plan.Step {
	return plan.Step{
		ID:           plan.StepWaitStorageVersion,
		Title:        "wait for storage version " + minor,
		Until:        storageVersionIs(minor),
		Patience:     plan.Starting,
		WaitsForEtcd: true,
		NeedsWrites:  true,
	}
}

// forceRaftSnapshots lowers the cluster version and raises it again. Its only purpose is a side effect in
// etcd 3.6: when the cluster version is lowered, each member takes a raft snapshot
// immediately.
//
// A starting member reads the raft log from its last raft snapshot. That may predate 3.6,
// because one is taken every 10000 entries, and 3.7 panics on v2 requests from 3.5. From 3.7.4
// on, it skips only those that set a member's attributes or the cluster version. On a cluster
// that never ran 3.5, this costs a few seconds.
func forceRaftSnapshots(down, up string) []plan.Step {
	lower := enableDowngrade(down)
	lower.Title += ", for which members write raft snapshots"
	waitUntilLowered := waitForClusterVersion(down)
	waitUntilLowered.NeedsWrites = true
	waitUntilRaised := waitForClusterVersion(up, storageVersionIs(up))
	waitUntilRaised.NeedsWrites = true
	return []plan.Step{lower, waitUntilLowered, cancelDowngrade(), waitUntilRaised}
}
