package membership

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// installAndAddLearner installs etcd on a host, saves a snapshot, and adds the host as a learner.
func installAndAddLearner(v view.View, h string) []plan.Step {
	return append(step.InstallEtcd(v, h), step.SnapshotBefore(guard.MemberListed(h), v), addLearner(h))
}

// addLearner returns the step that adds a host as a learner.
func addLearner(h string) plan.Step {
	return plan.Step{
		ID:    plan.StepAddLearner,
		Title: "add as learner",
		Needs: guard.MembershipSafeguards(h,
			guard.EveryVoterAnswers(),
			step.EtcdInstalled(h),
			step.InstalledVersionMatches(h),
			step.EtcdUserExists(h),
			guard.HostIsBlank(h),
			guard.CanPromote(h),
			guard.QuotaHasHeadroom(),
			guard.SettledToAdd(),
		),
		Act:   plan.AddLearner{Host: h},
		Until: guard.MemberListed(h),
	}
}

// addToInventory returns the step that adds a host to the inventory.
func addToInventory(h string) plan.Step {
	return plan.Step{
		ID:    plan.StepAddToInventory,
		Title: "add to the inventory",
		Act:   plan.EditInventory{Host: h},
		Until: guard.InventoryLists(h),
	}
}

// startLearner returns the steps that prepare the host and start the learner.
func startLearner(v view.View, h string) []plan.Step {
	return slices.Concat(
		step.IssueCerts(v, h),
		step.PrepareHost(v, h),
		step.SetUpLoginLikeMembers(v, h),
		configureLearner(v, h),
		step.Batched(step.UnblockStart(v, h)...),
		procedure.ReloadForStart(v, h), // not batched with the file writes, which determine whether it is needed
		step.Batched(
			step.EnableUnit(v, h),
			step.StartUnit(v, h, guard.HostIsBlank(h), guard.PeersReachable(h)),
		),
		waitUntilLearnerServes(v, h),
		procedure.LinkWALOfRunningMember(v, h),
	)
}

// configureLearner writes etcd.conf and the join drop-in. The drop-in disables systemd's start
// timeout, which would kill a learner that is fetching a large database.
func configureLearner(v view.View, h string) []plan.Step {
	// Once the member is a running voter, its etcd.conf is updated with the other endpoint
	// lists. A member that was added as a voter outside etcdrill still needs the file to start.
	joined := plan.All(guard.MemberStarted(h), guard.IsVoter(h))
	writeConf := writeJoinConf(v, h, joined)
	joining := plan.JoiningSettings(v, h)
	return slices.Concat(
		step.ProvideSettingsFiles(v, h, joining.Values, joining.From, joined),
		step.BackUpReplacedConf(v, h, writeConf.Until),
		step.Batched(writeConf, makeJoinDropInDir(v, h, joined), writeJoinDropIn(v, h, joined)),
	)
}

// joinConf is the etcd.conf of a member of an existing cluster.
func joinConf(v view.View, h string) plan.Install {
	return plan.Install{
		Host:  h,
		File:  view.Conf,
		State: config.StateExisting,
		At:    v.CustomPath(h, view.Conf),
	}
}

func writeJoinConf(v view.View, h string, joined plan.Condition) plan.Step {
	conf := joinConf(v, h)
	return procedure.WriteConf(v, h, conf, plan.AnyOf(joined, guard.FileInstalled(conf)))
}

func makeJoinDropInDir(v view.View, h string, joined plan.Condition) plan.Step {
	dir := config.OwnedFile{Path: v.LayoutOn(h).JoinDropInDir(), Owner: "root", Group: "root", Mode: 0o755}
	makeDir := host.MakeDir{Path: dir.Path, Owner: dir.Owner, Group: dir.Group, Mode: dir.Mode}
	return step.OnHost(plan.StepMakeDropInDir, "create the join drop-in's directory", h,
		makeDir, plan.AnyOf(joined, guard.DirExists(h, dir)))
}

func writeJoinDropIn(v view.View, h string, joined plan.Condition) plan.Step {
	dropIn := plan.Install{Host: h, File: view.JoinDropIn, At: v.CustomPath(h, view.JoinDropIn)}
	return plan.Step{
		ID:    plan.StepWriteDropIn,
		Title: "write the join drop-in (no start timeout)",
		Host:  h,
		Act:   dropIn,
		Until: plan.AnyOf(joined, guard.FileInstalled(dropIn)),
	}
}

// transferTimeFactor is the factor by which the transfer of the database to a new member may exceed its
// estimated time.
const transferTimeFactor = 10

// waitUntilLearnerServes waits until the learner has the whole database, and restarts it if it is stuck.
func waitUntilLearnerServes(v view.View, h string) []plan.Step {
	answersOrIsStuck := plan.AnyOf(guard.LearnerStuck(h), guard.MemberComesUp(h))
	return []plan.Step{
		waitForCopy(v, h, plan.StepWaitMember, "wait until the member answers", answersOrIsStuck),
		restartStuckLearner(v, h),
		waitForCopy(v, h, plan.StepWaitServing, "wait until the member serves requests", guard.MemberComesUp(h)),
	}
}

// waitForCopy waits while a learner receives the database. A learner that received a raft snapshot
// considers itself far behind. It does not serve requests until it has applied a later entry. An idle
// cluster produces no such entry, so the step sets NeedsWrites.
func waitForCopy(v view.View, h string, id plan.StepID, title string, until plan.Condition) plan.Step {
	_, copyTime := guard.EstimateCopy(v)
	return plan.Step{
		ID:           id,
		Title:        title,
		Host:         h,
		Until:        until,
		Patience:     plan.Starting,
		Longer:       copyTime * transferTimeFactor,
		WaitsForEtcd: true,
		NeedsWrites:  true,
	}.Reading(fact.Only(unitAndSnapshotFiles(v, h)))
}

func restartStuckLearner(v view.View, h string) plan.Step {
	return plan.Step{
		ID:           plan.StepRestartLearner,
		Title:        "restart the learner if it is stuck",
		Host:         h,
		Act:          step.RestartAction(v, h),
		Until:        guard.LearnerNotStuck(h),
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}.Reading(fact.Only(unitAndSnapshotFiles(v, h)))
}

func unitAndSnapshotFiles(v view.View, h string) *view.HostPart {
	return &view.HostPart{Unit: true, Globs: []string{guard.SnapshotFilePattern(v.Spec(h))}}
}

// promoteWhenInSync returns the steps that wait until a learner is in sync and then promote it.
func promoteWhenInSync(v view.View, h string) []plan.Step {
	return append([]plan.Step{waitUntilInSync(h), promote(h)}, removeJoinDropIn(v, h)...)
}

func waitUntilInSync(h string) plan.Step {
	return plan.Step{
		ID:           plan.StepWaitCaughtUp,
		Title:        "wait until the learner is in sync",
		Host:         h,
		Until:        guard.LearnerCaughtUp(h),
		Patience:     plan.CatchUp,
		WaitsForEtcd: true,
	}.Reading(fact.OnlyUnit)
}

func promote(h string) plan.Step {
	return plan.Step{
		ID:    plan.StepPromote,
		Title: "promote to voter",
		Needs: guard.MembershipSafeguards(h,
			guard.EveryVoterAnswers(),
			guard.VotersKeepUp(),
			guard.QuotaHasHeadroom(),
			guard.CanPromote(h),
			guard.LearnerInSync(h),
			guard.PeerPortReachable(h),
		),
		Act:          plan.Promote{Host: h},
		Until:        guard.IsVoter(h),
		WaitsForEtcd: true,
	}
}

// removeJoinDropIn returns the steps that remove the join drop-in, which is needed only while the member
// joins.
func removeJoinDropIn(v view.View, h string) []plan.Step {
	path := v.LayoutOn(h).JoinDropInPath()
	reload := step.DaemonReload(h)
	reload.Until = plan.All(guard.FileGone(h, path), reload.Until)
	return step.Batched(step.RemoveFile(plan.StepRemoveDropIn, h, path, "remove the join drop-in"), reload)
}
