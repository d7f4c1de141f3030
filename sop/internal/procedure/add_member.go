package procedure

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// AddMember adds one host to the cluster as a voter.
//
// The new member joins as a learner, which has no vote and so cannot cost the cluster its
// quorum. It is promoted once it answers and is in sync with the leader. After an
// interruption, a rerun resumes from the cluster's current state.
type AddMember struct {
	Host string // inventory name of the host to add
}

// String implements Procedure.
func (p AddMember) String() string { return "addMember " + p.Host }

func (p AddMember) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{ChangesVoters: inEveryView, NewMembers: func(view.View) []string { return []string{p.Host} }}
}

// Subject implements SingleHost.
func (p AddMember) Subject() string { return p.Host }

// Refuses implements Prechecker. It refuses a host that is already a voter, unless the
// member has never started, was added from this admin host or within a day, or is missing
// from the inventory. In those cases this is a rerun, perhaps from another admin host, and
// endpoint lists may still need an update.
func (p AddMember) Refuses(v view.View) error {
	m, ok := v.At(p.Host)
	if _, inFile := v.Wanted.Host(p.Host); !ok || view.IsJoining(m) || !inFile || step.IsNewMember(v, p.Host) {
		return nil
	}
	return plan.Refuse("no-member-yet", p.Host, "to replace the member, remove it first: removeMember "+p.Host+"; to update the endpoint lists: reloadConfig",
		"the host is already a voter, member %s", view.ID(m.ID))
}

// Asks implements ScopeWidener.
func (p AddMember) Asks(s *view.Scope) { view.SetToolsOnSubjectsOnly(s, true) }

// Plan implements Procedure.
func (p AddMember) Plan(v view.View) (plan.Plan, error) {
	if err := view.CheckHostSpelling(v, p.Host); err != nil {
		return plan.Plan{}, plan.Refuse("valid-host", p.Host, "write the host exactly as in the inventory", "%v", err)
	}
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, cmp.Or(restartHint(v), movedClusterHint(v), "to diagnose the cluster: status; to create a new cluster: createCluster"))
	}
	h := p.Host
	refs := step.UpdateEndpoints(v, plan.EndpointChange{With: []string{h}})
	pl := plan.Plan{
		Needs:    slices.Concat(guard.ClusterSafeguards(h), []plan.Safeguard{guard.InventoryWritable()}, newMemberSafeguards(v, h), []plan.Safeguard{guard.CanPromote(h)}, step.EndpointHostsReachable(v, h), refs.Needs),
		Warnings: slices.Concat(refs.Warnings(), step.LoginWarnings(v), view.LayoutWarnings(v), step.UncreatedFileWarnings(v, h)),
		Subjects: []string{h},
		GiveUp:   "removeMember " + h,
		Stages: []plan.Stage{
			{Title: "add as learner", Steps: append(step.InstallEtcd(v, h), step.SnapshotBefore(guard.MemberListed(h), v), addLearner(h))},
			{Title: "add to the inventory", Steps: []plan.Step{addToInventory(h)}},
			{Title: "start the new member", Steps: startLearner(v, h)},
			{Title: "promote to voter", Steps: promoteWhenInSync(v, h)},
			{Title: "update the endpoint lists", Steps: refs.Steps()},
		},
	}
	if m, in := v.At(h); in && !view.IsJoining(m) {
		// The member is already a voter. It may have joined from another admin host.
		pl.Needs = slices.Concat(guard.ClusterSafeguards(h), []plan.Safeguard{guard.InventoryWritable()}, step.EndpointHostsReachable(v, h), refs.Needs)
		pl.Stages = []plan.Stage{
			{Title: "promote to voter", Steps: removeJoinDropIn(v, h)},
			{Title: "add to the inventory", Steps: []plan.Step{addToInventory(h)}},
			{Title: "update the endpoint lists", Steps: refs.Steps()},
		}
	}
	_, in := v.At(h)
	if !in { // refuse before etcd is installed if the member cannot be added
		pl.Needs = append(pl.Needs, guard.EveryVoterAnswers())
	}
	if in && len(v.Learners()) == 0 {
		return step.UnlessDone(pl, v), nil
	}
	if n := len(v.Voters()); n == 1 {
		pl.Warnings = append(pl.Warnings, "a cluster of two voters tolerates no failure: add a third member right away")
	} else if n%2 == 1 {
		pl.Warnings = append(pl.Warnings, "an even number of voters tolerates no more failures than one voter fewer: add another member")
	}
	return step.UnlessDone(pl, v), nil
}

// newMemberSafeguards returns the safeguards for the host of a new member.
func newMemberSafeguards(v view.View, h string) []plan.Safeguard {
	needs := []plan.Safeguard{guard.HostsReachable(h), step.EtcdInstallable(h), step.PlannedVersionMatches(h), guard.HostIsBlank(h), guard.QuotaFits(h), guard.CertificatesProvided(h), guard.CertNamesFree(h), guard.DiskHasSpace(h), guard.PeersReachable(h), guard.NoProxy(h), step.SettingsTransferable(h)}
	return append(needs, step.UnitHasOwnIdentity(v, plan.Install{Host: h, State: config.StateExisting})...)
}

// addLearner returns the step that adds a host as a learner.
func addLearner(h string) plan.Step {
	return plan.Step{ID: plan.StepAddLearner, Title: "add as learner", Act: plan.AddLearner{Host: h}, Until: guard.MemberListed(h),
		Needs: guard.MembershipSafeguards(h, guard.EveryVoterAnswers(), step.EtcdInstalled(h), step.InstalledVersionMatches(h), step.EtcdUserExists(h), guard.HostIsBlank(h), guard.CanPromote(h), guard.QuotaHasHeadroom(), guard.SettledToAdd())}
}

// addToInventory returns the step that adds a host to the inventory.
func addToInventory(h string) plan.Step {
	return plan.Step{ID: plan.StepAddToInventory, Title: "add to the inventory", Act: plan.EditInventory{Host: h}, Until: guard.InventoryLists(h)}
}

// promoteWhenInSync returns the steps that wait until a learner is in sync and then promote it.
func promoteWhenInSync(v view.View, h string) []plan.Step {
	return append([]plan.Step{
		{ID: plan.StepWaitCaughtUp, Title: "wait until the learner is in sync", Host: h, Until: guard.LearnerCaughtUp(h), Patience: plan.CatchUp, Etcd: true, Sees: &view.Glimpse{Unit: true}},
		{ID: plan.StepPromote, Title: "promote to voter", Act: plan.Promote{Host: h}, Until: guard.IsVoter(h), Etcd: true,
			Needs: guard.MembershipSafeguards(h, guard.EveryVoterAnswers(), guard.VotersKeepUp(), guard.QuotaHasHeadroom(), guard.CanPromote(h), guard.LearnerInSync(h), guard.PeerPortReachable(h))},
	}, removeJoinDropIn(v, h)...)
}

// removeJoinDropIn returns the steps that remove the join drop-in, which is needed only while the member
// joins.
func removeJoinDropIn(v view.View, h string) []plan.Step {
	path := view.LayoutOn(v, h).JoinDropInPath()
	reload := step.DaemonReload(h)
	reload.Until = plan.All(guard.FileGone(h, path), reload.Until)
	return step.Batched(step.RemoveFile(plan.StepRemoveDropIn, h, path, "remove the join drop-in"), reload)
}

// transferTimeFactor is the factor by which the transfer of the database to a new member may exceed its
// estimated time.
const transferTimeFactor = 10

// startLearner returns the steps that prepare the host and start the learner. The drop-in
// disables systemd's start timeout, which would kill a learner that is fetching a large
// database.
func startLearner(v view.View, h string) []plan.Step {
	steps := append(step.IssueCerts(v, h), step.PrepareHost(v, h)...)
	steps = append(steps, step.SetUpLoginIfEnabled(v, h)...)
	conf := plan.Install{Host: h, File: view.Conf, State: "existing", At: view.CustomPath(v, h, view.Conf)}
	// Once the member is a running voter, its etcd.conf is updated with the other endpoint
	// lists. A member that was added as a voter outside etcdrill still needs the file to
	// start.
	voter := plan.All(guard.MemberStarted(h), guard.IsVoter(h))
	written, joining := plan.AnyOf(voter, guard.FileInstalled(conf)), plan.JoiningSettings(v, h)
	steps = slices.Concat(steps, step.ProvideSettingsFiles(v, h, joining.Values, joining.From, voter), step.BackUpReplacedConf(v, h, written))
	steps = append(steps, step.Batched(
		plan.Step{ID: plan.StepWriteConfig, Title: "write etcd.conf", Host: h, Act: conf, Until: written},
		plan.Step{ID: plan.StepMakeDropInDir, Title: "create the join drop-in's directory", Host: h, Act: plan.On{Host: h, Act: host.MakeDir{Path: view.LayoutOn(v, h).JoinDropInDir(), Owner: "root", Group: "root", Mode: 0o755}},
			Until: plan.AnyOf(voter, guard.DirExists(h, config.OwnedFile{Path: view.LayoutOn(v, h).JoinDropInDir(), Owner: "root", Group: "root", Mode: 0o755}))},
		plan.Step{ID: plan.StepWriteDropIn, Title: "write the join drop-in (no start timeout)", Host: h, Act: plan.Install{Host: h, File: view.JoinDropIn, At: view.CustomPath(v, h, view.JoinDropIn)}, Until: plan.AnyOf(voter, guard.FileInstalled(plan.Install{Host: h, File: view.JoinDropIn, At: view.CustomPath(v, h, view.JoinDropIn)}))},
	)...)
	// The reload is not batched with the file writes, because they determine whether it is
	// needed.
	steps = append(append(steps, step.Batched(step.UnblockStart(v, h)...)...), reloadForStart(v, h)...)
	steps = append(steps, step.Batched(step.EnableUnit(v, h), step.StartUnit(v, h, guard.HostIsBlank(h), guard.PeersReachable(h)))...)
	fed := &view.Glimpse{Unit: true, Globs: []string{guard.SnapshotFilePattern(v.Spec(h))}}
	// The member does not serve requests until it has the whole database.
	_, copying := guard.EstimateCopy(v)
	copying *= transferTimeFactor
	return append(steps,
		// A learner that received a raft snapshot considers itself far behind. It does not
		// serve requests until it has applied a later entry. An idle cluster produces no such
		// entry, so the waits set Nudge.
		plan.Step{ID: plan.StepWaitMember, Title: "wait until the member answers", Host: h, Until: plan.AnyOf(guard.LearnerStuck(h), guard.MemberComesUp(h)), Patience: plan.Starting, Longer: copying, Etcd: true, Nudge: true, Sees: fed},
		plan.Step{ID: plan.StepRestartLearner, Title: "restart the learner if it is stuck", Host: h, Act: plan.On{Host: h, Act: host.Systemctl{Verb: host.Restart, Unit: view.UnitName(v, h), NoBlock: true}}, Until: guard.LearnerNotStuck(h), Patience: plan.Starting, Etcd: true, Sees: fed},
		plan.Step{ID: plan.StepWaitServing, Title: "wait until the member serves requests", Host: h, Until: guard.MemberComesUp(h), Patience: plan.Starting, Longer: copying, Etcd: true, Nudge: true, Sees: fed},
	)
}
