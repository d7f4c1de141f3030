package procedure

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Upgrade is a rolling upgrade: one member at a time, followers first, and the leader
// last, after a leadership transfer.
//
// Like etcd, it moves one minor version at a time. Until the last member runs the new
// version, the cluster version stays the same, and each member can roll back to its old
// binary, which is kept next to the new one. After that, only Down can roll back.
type Upgrade struct {
	Version string // a release, such as "3.6.16"
	// Down requests a downgrade.
	Down bool
	Soak time.Duration // how long each member must run before the next is upgraded
}

// String implements Procedure.
func (p Upgrade) String() string {
	if p.Down {
		return "upgrade " + p.Version + " -downgrade"
	}
	return "upgrade " + p.Version
}

// Target implements VersionTargeter.
func (p Upgrade) Target() string { return p.Version }

// Deep implements BackendInspector. The stored member lists are needed if the new version
// uses them and the running one does not. Each member has to send its whole backend, so
// they are not read if the upgrade would be refused anyway.
func (p Upgrade) Deep(v view.View) bool {
	to, err := p.targetRelease(v)
	return err == nil && (!p.Down && to.MinorVersion() == "3.6" || view.MemberListNeedsRoot(to))
}

// Awaits implements Awaiter: it waits for a member that an interrupted run has just
// restarted.
func (p Upgrade) Awaits(v view.View) error { return step.RunningMembersAnswer(v) }

// Plan implements Procedure.
func (p Upgrade) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, p.manualRollback(v, "to diagnose the cluster: status"))
	}
	to, err := p.targetRelease(v)
	if err != nil {
		return plan.Plan{}, err
	}
	pl := plan.Plan{
		Needs:   p.safeguards(v, to),
		Reached: []plan.Safeguard{guard.EveryVoterAnswers(), memberHostsReachable()},
		GiveUp:  p.rollbackCommand(v),
	}
	pl.Stages = append(pl.Stages, p.copyBinaryStage(v))
	pl.Stages = append(pl.Stages, plan.Stage{Title: "save a snapshot", Steps: []plan.Step{step.SnapshotBefore(allRunRelease(p.Version), v)}})
	pl.Stages = append(pl.Stages, p.directionStages(v, to)...)
	for _, m := range upgradeOrder(v) {
		h := v.HostOf(m)
		pl.Stages = append(pl.Stages, plan.Stage{Title: "upgrade " + v.MemberName(h), Steps: p.memberSteps(v, h)})
	}
	pl.Stages = append(pl.Stages, plan.Stage{Title: "wait for the cluster version", Steps: []plan.Step{
		{ID: plan.StepWaitClusterVersion, Title: "wait for cluster version " + to.MinorVersion(), Until: plan.All(clusterVersionIs(to.MinorVersion()), notDowngrading), Patience: plan.Starting, Etcd: true},
	}})
	pl.Stages = slices.DeleteFunc(pl.Stages, func(s plan.Stage) bool { return len(s.Steps) == 0 })
	pl.Warnings = p.warnings(v, to)
	return step.UnlessDone(pl, v), nil
}

// upgradeOrder returns the rolling order with the unresponsive members first, because no other
// member may be restarted while they are down.
func upgradeOrder(v view.View) []view.Member {
	order := rollingOrder(v)
	slices.SortStableFunc(order, func(a, b view.Member) int {
		switch dead := v.Alive(b); {
		case v.Alive(a) == dead:
			return 0
		case dead:
			return -1
		}
		return 1
	})
	return order
}

// warnings returns the warnings that are printed before the upgrade starts.
func (p Upgrade) warnings(v view.View, to view.Release) []string {
	all := noQuorumWarnings(v)
	low, _ := view.ReleaseRange(v)
	switch {
	case !p.Down && low.MinorsUpTo(to) > 0:
		all = append(all, fmt.Sprintf("once the last member runs %s, the cluster version becomes %s; after that, the only rollback is: "+
			"upgrade %s -downgrade; so the run cannot roll back the last member by itself", p.Version, to.MinorVersion(), low))
	case !p.Down && isDowngrading(v):
		all = append(all, "a downgrade is in progress and will be cancelled")
	}
	if newer, ok := view.NewestTested(to.MinorVersion()); ok && to.Compare(newer) > 0 {
		all = append(all, fmt.Sprintf("etcdrill was tested with etcd %s, not with %s", newer, to))
	}
	return all
}

// rollbackCommand returns the command that rolls back an interrupted upgrade.
func (p Upgrade) rollbackCommand(v view.View) string {
	low, high := view.ReleaseRange(v)
	switch {
	case p.Down:
		return "upgrade " + high.String()
	case low.String() == p.Version:
		return ""
	}
	return "upgrade " + low.String() + " -downgrade"
}

// copyBinaryStage copies the new etcd binary next to the running one on each host, if the binary comes
// from the admin host.
func (p Upgrade) copyBinaryStage(v view.View) plan.Stage {
	stage := plan.Stage{Title: "copy etcd " + p.Version + " to the hosts"}
	b := v.Admin.Binary
	if b == nil || b.Version != "" && b.Version != p.Version {
		return stage // no binary of this version here; only those already on the hosts can be used
	}
	for _, m := range upgradeOrder(v) {
		h := v.HostOf(m)
		put := step.PutAdminBinary(v, h)
		put.Path = observe.VersionedPath(view.LayoutOn(v, h).Binary, p.Version)
		stage.Steps = append(stage.Steps, plan.Step{ID: plan.StepSendRelease, Title: "copy etcd " + p.Version, Host: h, Act: plan.On{Host: h, Act: put}, Until: plan.AnyOf(installedVersionIs(h, p.Version), stagedVersionIs(h, p.Version)),
			Needs: []plan.Safeguard{isAvailable(p.Version, h)}})
	}
	return stage
}

// usesPackage reports whether a host gets the version as a package. A binary that is already on
// the host takes precedence, then a binary from the admin host.
func (p Upgrade) usesPackage(v view.View, h string) bool {
	return v.Wanted.BinaryFrom == "" && stagedVersionIs(h, p.Version)(v) != nil
}

// directionStages returns the stages that set the cluster's downgrade state for the requested direction.
func (p Upgrade) directionStages(v view.View, to view.Release) []plan.Stage {
	low, high := view.ReleaseRange(v)
	switch {
	case p.Down && to.MinorsUpTo(high) > 0:
		return []plan.Stage{{Title: "enable the downgrade", Steps: []plan.Step{
			{ID: plan.StepEnableDowngrade, Title: "enable the downgrade to " + to.MinorVersion(), Act: plan.Downgrade{To: to.MinorVersion()}, Until: plan.AnyOf(clusterVersionIs(to.MinorVersion()), downgradingTo(to.MinorVersion())), Etcd: true,
				Needs: guard.MembershipSafeguards("", guard.EveryVoterAnswers())},
			{ID: plan.StepWaitStorageVersion, Title: "wait for storage version " + to.MinorVersion(), Until: storageVersionIs(to.MinorVersion()), Patience: plan.Starting, Etcd: true, Nudge: true},
		}}}
	case !p.Down && to.MinorVersion() == "3.7" && low.MinorVersion() == "3.6" && downgradingTo("3.6")(v) != nil:
		// This also applies if some members already run 3.7, because it is unknown how they
		// were upgraded. But a cluster that is downgrading from 3.7 no longer has older
		// entries.
		return []plan.Stage{{Title: "write raft snapshots", Steps: forceRaftSnapshots("3.5", "3.6")}}
	case !p.Down && isDowngrading(v), p.Down && isDowngrading(v) && downgradingTo(to.MinorVersion())(v) != nil:
		return []plan.Stage{{Title: "cancel the downgrade", Steps: []plan.Step{cancelDowngrade()}}}
	}
	return nil
}

func cancelDowngrade() plan.Step {
	return plan.Step{ID: plan.StepCancelDowngrade, Title: "cancel the downgrade", Act: plan.CancelDowngrade{}, Until: notDowngrading, Etcd: true, Needs: guard.MembershipSafeguards("")}
}

// forceRaftSnapshots lowers the cluster version and raises it again. Its only purpose is a side effect in
// etcd 3.6: when the cluster version is lowered, each member takes a raft snapshot
// immediately.
//
// A starting member reads the raft log from its last raft snapshot. That may predate 3.6,
// because one is taken every 10000 entries, and 3.7.3 panics on entries from 3.5. On a cluster
// that never ran 3.5, this costs a few seconds.
func forceRaftSnapshots(down, up string) []plan.Step {
	return []plan.Step{
		{ID: plan.StepEnableDowngrade, Title: "enable the downgrade to " + down + ", for which members write raft snapshots", Act: plan.Downgrade{To: down},
			Until: plan.AnyOf(clusterVersionIs(down), downgradingTo(down)), Etcd: true, Needs: guard.MembershipSafeguards("", guard.EveryVoterAnswers())},
		{ID: plan.StepWaitClusterVersion, Title: "wait for cluster version " + down, Until: clusterVersionIs(down), Patience: plan.Starting, Etcd: true, Nudge: true},
		cancelDowngrade(),
		{ID: plan.StepWaitClusterVersion, Title: "wait for cluster version " + up, Until: plan.All(clusterVersionIs(up), storageVersionIs(up)), Patience: plan.Starting, Etcd: true, Nudge: true},
	}
}

// memberSteps returns the steps that upgrade one member. The old binary is backed up first. The
// engine tries the new one before it stops the old process.
func (p Upgrade) memberSteps(v view.View, h string) []plan.Step {
	l := view.LayoutOn(v, h)
	done := runsRelease(h, p.Version)
	var steps []plan.Step
	hv, _ := v.Host(h)
	if old := hv.Facts.Etcd.Version; old != "" && old != p.Version {
		keep := host.CopyProgram{From: l.Binary, Path: observe.VersionedPath(l.Binary, old)}
		steps = append(steps, plan.Step{ID: plan.StepBackUpRelease, Title: "back up etcd " + old, Host: h, Act: plan.On{Host: h, Act: keep}, Until: plan.AnyOf(installedVersionIs(h, p.Version), stagedVersionIs(h, old))})
	}
	put := plan.Step{ID: plan.StepInstallRelease, Title: "put etcd " + p.Version + " in place", Host: h, Until: installedVersionIs(h, p.Version), Needs: []plan.Safeguard{isAvailable(p.Version, h)}}
	if p.usesPackage(v, h) {
		put.Title = "install etcd " + p.Version
		put.Act = plan.On{Host: h, Act: p.packageAction(v)}
	} else {
		put.Act = plan.On{Host: h, Act: host.CopyProgram{From: observe.VersionedPath(l.Binary, p.Version), Path: l.Binary}}
	}
	steps = append(steps, put, step.ReloadUnitBeforeRestart(h, done))
	if len(v.Voters()) > 1 {
		steps = append(steps, transferLeadership(h, done, guard.MembershipSafeguards("", hasTransferee(h))...))
	}
	m, _ := v.At(h)
	return append(steps,
		plan.Step{ID: plan.StepRestart, Title: "restart etcd", Host: h, Act: plan.On{Host: h, Act: host.Systemctl{Verb: host.Restart, Unit: view.UnitName(v, h), NoBlock: true}}, Until: done, Patience: plan.Starting, Etcd: true,
			Needs: guard.MembershipSafeguards("", guard.EveryVoterAnswers(p.failedHosts(v)...), guard.CanRestart(h), guard.UnitReadsConfig(h), guard.VotersKeepUp(), guard.NotLeader(m.ID))},
		plan.Step{ID: plan.StepWaitMember, Title: "wait until the member answers", Host: h, Until: plan.All(guard.MemberAnswers(h), guard.HasLeader, guard.CaughtUp(h)), Patience: plan.Starting, Etcd: true},
		plan.Step{ID: plan.StepSoak, Title: "soak", Host: h, Until: guard.UnitRanFor(h, p.Soak), Patience: plan.Settling, Longer: p.Soak},
	)
}

// packageAction returns the action that installs the version's package.
func (p Upgrade) packageAction(v view.View) host.InstallPackage {
	a := host.InstallPackage{Package: v.Wanted.Package, Version: p.Version + "*"}
	if view.IsOffered(p.Version, []string{v.Wanted.PackageVersion}) {
		a.Version = v.Wanted.PackageVersion
	}
	return a
}

// manualRollback returns the manual rollback for a cluster that lost its quorum because the new etcd
// does not start. Such a cluster can be changed only on its hosts. It returns hint if there is
// no such member, or if the previous binary was not kept.
func (p Upgrade) manualRollback(v view.View, hint string) string {
	at := observe.VersionedPath(view.LayoutOn(v, view.AnyHost).Binary, p.Version)
	for _, h := range guard.ReachableHostNames(v) {
		if p.Down && !v.LookAt(h).Answers() && stagedVersionIs(h, p.Version)(v) == nil {
			return fmt.Sprintf("on %s: install -m 0755 %s %s && systemctl restart %s", h, at, view.LayoutOn(v, h).Binary, view.UnitName(v, h))
		}
	}
	return hint
}

// failedHosts returns the hosts whose member does not respond and has a version that the downgrade
// replaces. Such a failure is the reason to downgrade.
func (p Upgrade) failedHosts(v view.View) []string {
	var all []string
	for _, m := range v.Voters() {
		h := v.HostOf(m)
		if p.Down && !v.Alive(m) && installedVersionIs(h, p.Version)(v) != nil {
			all = append(all, h)
		}
	}
	return all
}
