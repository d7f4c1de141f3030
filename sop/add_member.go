package sop

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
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

func (p AddMember) traits() procedureTraits {
	return procedureTraits{changesVoters: inEveryView, newMembers: func(View) []string { return []string{p.Host} }}
}

// Subject implements SingleHost.
func (p AddMember) Subject() string { return p.Host }

// Refuses implements Prechecker. It refuses a host that is already a voter, unless the
// member has never started, was added from this admin host or within a day, or is missing
// from the inventory. In those cases this is a rerun, perhaps from another admin host, and
// endpoint lists may still need an update.
func (p AddMember) Refuses(v View) error {
	m, ok := v.At(p.Host)
	if _, inFile := v.Wanted.Host(p.Host); !ok || m.pends() || !inFile || v.came(p.Host) {
		return nil
	}
	return refuse("no-member-yet", p.Host, "to replace the member, remove it first: removeMember "+p.Host+"; to update the endpoint lists: reloadConfig",
		"the host is already a voter, member %s", ID(m.ID))
}

// Asks implements ScopeWidener.
func (p AddMember) Asks(s *Scope) { s.subjectTools = true }

// Plan implements Procedure.
func (p AddMember) Plan(v View) (Plan, error) {
	if err := v.named(p.Host); err != nil {
		return Plan{}, refuse("valid-host", p.Host, "write the host exactly as in the inventory", "%v", err)
	}
	if !v.Exists() {
		return Plan{}, v.nobody(cmp.Or(v.asItWas(), v.elsewhere(), "to diagnose the cluster: status; to create a new cluster: createCluster"))
	}
	h := p.Host
	refs := v.refreshmentOf(change{with: []string{h}})
	plan := Plan{
		Needs:    slices.Concat(clusterNeeds(h), []Safeguard{inventoryWritable()}, newcomerNeeds(v, h), []Safeguard{canPromote(h)}, membersReachable(v, h), refs.needs),
		Warnings: slices.Concat(refs.warnings(), v.loginWarnings(), layoutWarnings(v), uncreatedFiles(v, h)),
		Subjects: []string{h},
		GiveUp:   "removeMember " + h,
		Stages: []Stage{
			{"add as learner", append(installEtcd(v, h), snapshotBefore(isListed(h), v), announce(h))},
			{"add to the inventory", []Step{enlist(h)}},
			{"start the new member", startJoining(v, h)},
			{"promote to voter", promote(v, h)},
			{"update the endpoint lists", refs.steps()},
		},
	}
	if m, in := v.At(h); in && !m.pends() {
		// The member is already a voter. It may have joined from another admin host.
		plan.Needs = slices.Concat(clusterNeeds(h), []Safeguard{inventoryWritable()}, membersReachable(v, h), refs.needs)
		plan.Stages = []Stage{
			{"promote to voter", joined(v, h)},
			{"add to the inventory", []Step{enlist(h)}},
			{"update the endpoint lists", refs.steps()},
		}
	}
	_, in := v.At(h)
	if !in { // refuse before etcd is installed if the member cannot be added
		plan.Needs = append(plan.Needs, everyVoterAnswers())
	}
	if in && len(v.Learners()) == 0 {
		return plan.ifOpen(v), nil
	}
	if n := len(v.Voters()); n == 1 {
		plan.Warnings = append(plan.Warnings, "a cluster of two voters tolerates no failure: add a third member right away")
	} else if n%2 == 1 {
		plan.Warnings = append(plan.Warnings, "an even number of voters tolerates no more failures than one voter fewer: add another member")
	}
	return plan.ifOpen(v), nil
}

// newcomerNeeds returns the safeguards for the host of a new member.
func newcomerNeeds(v View, h string) []Safeguard {
	needs := []Safeguard{reachable(h), installable(h), versionFits(h), blankHost(h), quotaFits(h), certificatesGiven(h), namesFree(h), roomOnDisk(h), peersReach(h), noProxy(h), sameSettings(h)}
	return append(needs, plainUnit(v, Install{Host: h, State: config.StateExisting})...)
}

// announce returns the step that adds a host as a learner.
func announce(h string) Step {
	return Step{ID: StepAddLearner, Title: "add as learner", Act: AddLearner{h}, Until: isListed(h),
		Needs: changeNeeds(h, everyVoterAnswers(), installed(h), sameVersion(h), etcdUser(h), blankHost(h), canPromote(h), quotaHeadroom(), settledToAdd())}
}

// enlist returns the step that adds a host to the inventory.
func enlist(h string) Step {
	return Step{ID: StepAddToInventory, Title: "add to the inventory", Act: EditInventory{Host: h}, Until: wanted(h)}
}

// promote returns the steps that wait until a learner is in sync and then promote it.
func promote(v View, h string) []Step {
	return append([]Step{
		{ID: StepWaitCaughtUp, Title: "wait until the learner is in sync", Host: h, Until: caughtUp(h), Patience: CatchUp, Etcd: true, Sees: &Glimpse{Unit: true}},
		{ID: StepPromote, Title: "promote to voter", Act: Promote{h}, Until: votes(h), Etcd: true,
			Needs: changeNeeds(h, everyVoterAnswers(), votersKeepUp(), quotaHeadroom(), canPromote(h), aliveNow(h), reachesBack(h))},
	}, joined(v, h)...)
}

// joined returns the steps that remove the join drop-in, which is needed only while the member
// joins.
func joined(v View, h string) []Step {
	path := v.layout(h).JoinDropInPath()
	reload := daemonReload(h)
	reload.Until = All(fileGone(h, path), reload.Until)
	return together(removeFile(StepRemoveDropIn, h, path, "remove the join drop-in"), reload)
}

// slowLink is the factor by which the transfer of the database to a new member may exceed its
// estimated time.
const slowLink = 10

// startJoining returns the steps that prepare the host and start the learner. The drop-in
// disables systemd's start timeout, which would kill a learner that is fetching a large
// database.
func startJoining(v View, h string) []Step {
	steps := append(certify(v, h), prepare(v, h)...)
	steps = append(steps, loginIfEnabled(v, h)...)
	conf := Install{Host: h, File: Conf, State: "existing", At: v.at(h, Conf)}
	// Once the member is a running voter, its etcd.conf is updated with the other endpoint
	// lists. A member that was added as a voter outside etcdrill still needs the file to
	// start.
	voter := All(hasStarted(h), votes(h))
	written, joining := either(voter, inPlace(conf)), v.joiningSettings(h)
	steps = slices.Concat(steps, v.provideFiles(h, joining.values, joining.from, voter), keepReplacedConf(v, h, written))
	steps = append(steps, together(
		Step{ID: StepWriteConfig, Title: "write etcd.conf", Host: h, Act: conf, Until: written},
		Step{ID: StepMakeDropInDir, Title: "create the join drop-in's directory", Host: h, Act: On{h, host.MakeDir{Path: v.layout(h).JoinDropInDir(), Owner: "root", Group: "root", Mode: 0o755}},
			Until: either(voter, hasDir(h, config.OwnedFile{Path: v.layout(h).JoinDropInDir(), Owner: "root", Group: "root", Mode: 0o755}))},
		Step{ID: StepWriteDropIn, Title: "write the join drop-in (no start timeout)", Host: h, Act: Install{Host: h, File: JoinDropIn, At: v.at(h, JoinDropIn)}, Until: either(voter, inPlace(Install{Host: h, File: JoinDropIn, At: v.at(h, JoinDropIn)}))},
	)...)
	// The reload is not batched with the file writes, because they determine whether it is
	// needed.
	steps = append(append(steps, together(unblockStart(v, h)...)...), reloadForStart(v, h)...)
	steps = append(steps, together(enable(v, h), startUnit(v, h, blankHost(h), peersReach(h)))...)
	fed := &Glimpse{Unit: true, Globs: []string{snapFiles(v.Spec(h))}}
	// The member does not serve requests until it has the whole database.
	_, copying := v.copying()
	copying *= slowLink
	return append(steps,
		// A learner that received a raft snapshot considers itself far behind. It does not
		// serve requests until it has applied a later entry. An idle cluster produces no such
		// entry, so the waits set Nudge.
		Step{ID: StepWaitMember, Title: "wait until the member answers", Host: h, Until: either(waitsInVain(h), comesUp(h)), Patience: Starting, Longer: copying, Etcd: true, Nudge: true, Sees: fed},
		Step{ID: StepRestartLearner, Title: "restart the learner if it is stuck", Host: h, Act: On{h, host.Systemctl{Verb: host.Restart, Unit: v.unit(h), NoBlock: true}}, Until: publishes(h), Patience: Starting, Etcd: true},
		Step{ID: StepWaitServing, Title: "wait until the member serves requests", Host: h, Until: comesUp(h), Patience: Starting, Longer: copying, Etcd: true, Nudge: true, Sees: fed},
	)
}
