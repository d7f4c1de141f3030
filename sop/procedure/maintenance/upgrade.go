package maintenance

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Upgrade is a rolling upgrade: one member at a time, followers first, and the leader
// last, after a leadership transfer.
//
// Like etcd, it moves one minor version at a time. Until the last member runs the new
// version, the cluster version stays the same, and each member can roll back to its old
// binary, which is kept next to the new one. After that, only Down can roll back, and not to 3.4.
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

// Traits implements plan.HasTraits.
func (p Upgrade) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		TargetVersion:      p.Version,
		NeedsStoredMembers: p.needsStoredMembers,
		Awaits:             step.RunningMembersAnswer,
	}
}

// needsStoredMembers reports whether the new version uses the stored member lists and the running one
// does not. Each member has to send its whole backend, so
// they are not read if the upgrade would be refused anyway.
func (p Upgrade) needsStoredMembers(v view.View) bool {
	to, err := p.targetRelease(v)
	return err == nil && (p.introduces(to, version.UsesStoredMembers) || to.Has(version.ListsMembersOnlyToRoot))
}

// introduces reports whether this is an upgrade to the first minor version that has a trait.
func (p Upgrade) introduces(to version.Version, t version.Trait) bool {
	return !p.Down && to.Introduces(t)
}

// Plan implements Procedure.
func (p Upgrade) Plan(v view.View) (plan.Plan, error) {
	to, err := p.targetRelease(v)
	if err != nil {
		return plan.Plan{}, err
	}
	pl := plan.Plan{
		Needs:   p.safeguards(v, to),
		Reached: procedure.AllMembersReachable(),
		GiveUp:  procedure.FirstGiveUp(p, v, p.rollbackCommand(v)),
		Stages: slices.Concat(
			procedure.StageIfAny("copy etcd "+p.Version+" to the hosts", p.copyBinaries(v)...),
			procedure.StageIfAny("save a snapshot", step.SnapshotBefore(allRunRelease(p.Version), v)),
			p.setDowngradeState(v, to),
			p.upgradeMembers(v),
			procedure.StageIfAny("wait for the cluster version", waitForClusterVersion(to.Line(), notDowngrading)),
		),
	}
	plan.Warn(&pl, v, p.warnings(v, to)...)
	return step.UnlessDone(pl, v), nil
}

// setDowngradeState returns the stages that set the cluster's downgrade state for the requested direction.
func (p Upgrade) setDowngradeState(v view.View, to version.Version) []plan.Stage {
	low, high := view.ReleaseRange(v)
	minor := to.Line()
	goesElsewhere := func(l view.Look) bool { return l.Downgrading && view.MinorVersion(l.DowngradeTo) != minor }
	mayHaveOldEntries := low.MinorsUpTo(to) == 1 && downgradingTo(low.Line())(v) != nil
	switch {
	case p.Down && slices.ContainsFunc(v.Looks, goesElsewhere): // left by an interrupted upgrade to 3.7
		return procedure.StageIfAny("cancel the downgrade", cancelDowngrade())
	case p.Down && to.MinorsUpTo(high) > 0:
		return procedure.StageIfAny("enable the downgrade", enableDowngrade(minor), waitForStorageVersion(minor))
	case p.introduces(to, version.FailsOnOldLogEntries) && mayHaveOldEntries:
		// This also applies if some members already run 3.7, because it is unknown how they
		// were upgraded. But a cluster that is downgrading from 3.7 no longer has older
		// entries.
		return procedure.StageIfAny("write raft snapshots", forceRaftSnapshots(low.AddMinors(-1).Line(), low.Line())...)
	case isDowngrading(v) && (!p.Down || downgradingTo(minor)(v) != nil):
		return procedure.StageIfAny("cancel the downgrade", cancelDowngrade())
	}
	return nil
}

// upgradeMembers returns one stage for each member. The old binary is backed up first. The engine tries
// the new one before it stops the old process.
func (p Upgrade) upgradeMembers(v view.View) (stages []plan.Stage) {
	for _, m := range upgradeOrder(v) {
		h := v.HostOf(m)
		upgraded := runsRelease(h, p.Version)
		steps := append(p.backUpBinary(v, h), p.installBinary(v, h))
		steps = append(steps, procedure.PrepareRestart(v, h, upgraded)...)
		steps = append(steps, p.restart(v, h, upgraded), procedure.WaitUntilCaughtUp(h), procedure.SoakAfterStart(h, p.Soak))
		stages = append(stages, procedure.Stage("upgrade "+v.MemberName(h), steps...))
	}
	return stages
}

// upgradeOrder returns the rolling order with the unresponsive members first, because no other
// member may be restarted while they are down.
func upgradeOrder(v view.View) []view.Member {
	var down, up []view.Member
	for _, m := range procedure.RollingOrder(v) {
		if v.Alive(m) {
			up = append(up, m)
		} else {
			down = append(down, m)
		}
	}
	return append(down, up...)
}

// largestTriedData is the size of the largest data that a trial start copies.
const largestTriedData = 2 << 30

// warnings returns the warnings that are printed before the upgrade starts.
func (p Upgrade) warnings(v view.View, to version.Version) (all []advice.Note) {
	low, _ := view.ReleaseRange(v)
	switch {
	case !p.Down && low.MinorsUpTo(to) > 0 && hasNoWayBack(v):
		all = append(all, advice.Notef("once the last member runs %s, there is no way back to %s", p.Version, low))
	case !p.Down && low.MinorsUpTo(to) > 0:
		final := advice.Notef("once the last member runs %s, the cluster version becomes %s, "+
			"so the run cannot roll back the last member by itself", p.Version, to.Line())
		all = append(all, final.Advise("; after that, the only rollback is: %s", advice.Downgrade(low.String())))
	case !p.Down && isDowngrading(v):
		all = append(all, advice.NewNote("a downgrade is in progress and will be cancelled"))
	}
	if size, _ := guard.EstimateCopy(v); size > largestTriedData && low.Line() != to.Line() {
		all = append(all, advice.NewNote("the new etcd is not tried on a copy of the data, which is larger than 2 GiB"))
	}
	if tested := to.NewestTested(); to.Compare(tested) > 0 {
		all = append(all, advice.Notef("etcdrill was tested with etcd %s, not with %s", tested, to))
	}
	return all
}

// rollbackCommand returns the command that rolls back an interrupted upgrade.
func (p Upgrade) rollbackCommand(v view.View) advice.Command {
	low, high := view.ReleaseRange(v)
	switch {
	case p.Down:
		return advice.Upgrade(high.String())
	case low.String() == p.Version, hasNoWayBack(v) && len(v.Voters()) == 1 && view.MinorVersion(p.Version) != low.Line():
		return advice.Command{}
	}
	return advice.Downgrade(low.String())
}

// manualRollback returns the manual rollback for a cluster that lost its quorum because the new etcd
// does not start. Such a cluster can be changed only on its hosts. It returns hint if there is
// no such member, or if the previous binary was not kept.
func (p Upgrade) manualRollback(v view.View, hint advice.Text) advice.Text {
	for _, h := range guard.ReachableHostNames(v) {
		if p.Down && !v.LookAt(h).Answers() && stagedVersionIs(h, p.Version)(v) == nil {
			line := shell.Sprintf("install -m 0755 %s %s && systemctl restart %s",
				procedure.StagedPath(v, h, p.Version), v.LayoutOn(h).Binary, v.UnitName(h))
			return advice.Say("on "+h).Add(": %s", advice.RunOnHost(h, line))
		}
	}
	return hint
}

// failedHosts returns the hosts whose member does not respond and has a version that the run
// replaces. Such a failure is the reason to downgrade, or to upgrade again.
func (p Upgrade) failedHosts(v view.View) []string {
	var all []string
	for _, m := range v.Voters() {
		h := v.HostOf(m)
		mayBeDown := p.Down || view.HasOutgrownBinary(v, m)
		if mayBeDown && !v.Alive(m) && procedure.InstalledVersionIs(h, p.Version)(v) != nil {
			all = append(all, h)
		}
	}
	return all
}
