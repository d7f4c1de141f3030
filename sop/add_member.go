package sop

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// AddMember brings one host into the cluster as a voter.
//
// The newcomer joins as a learner, which has no vote and so cannot cost the
// cluster its quorum, and is promoted once it answers and has caught up with
// the leader. Run again after an interruption, it goes on from wherever the
// cluster is.
type AddMember struct {
	Host string // inventory name of the host to bring in
}

// String implements Procedure.
func (p AddMember) String() string { return "addMember " + p.Host }

// Subject is the host that may be in neither inventory nor member list.
func (p AddMember) Subject() string { return p.Host }

// Refuses a host that is a voter already, unless it has never started, was added from
// here or within a day, or the inventory does not have it: then this is a rerun, of a run
// from another admin host maybe, and there may be references left to refresh.
func (p AddMember) Refuses(v View) error {
	m, ok := v.At(p.Host)
	if _, inFile := v.Wanted.Host(p.Host); !ok || m.pends() || !inFile || v.came(p.Host) {
		return nil
	}
	return refuse("no-member-yet", p.Host, "to replace it: removeMember first; to refresh the endpoints: reloadConfig",
		"it is a voter already, member %s", ID(m.ID))
}

// Plan implements Procedure.
func (p AddMember) Plan(v View) (Plan, error) {
	if err := v.named(p.Host); err != nil {
		return Plan{}, refuse("valid-host", p.Host, "name the host as in the inventory", "%v", err)
	}
	if !v.Exists() {
		return Plan{}, v.nobody(cmp.Or(v.asItWas(), v.elsewhere(), "look at it with: status; a cluster that is not there is made by createCluster"))
	}
	h := p.Host
	refs := v.refreshmentOf(change{with: []string{h}})
	plan := Plan{
		Needs:    slices.Concat(clusterNeeds(h), []Safeguard{inventoryWritable()}, newcomerNeeds(v, h), []Safeguard{canPromote(h)}, membersReachable(v, h), refs.needs),
		Warnings: append(refs.warnings(), v.loginWarnings()...),
		Subjects: []string{h},
		GiveUp:   "removeMember " + h,
		Stages: []Stage{
			{"announce as learner", append(installEtcd(v, h), snapshotBefore(isListed(h), v), announce(h))},
			{"write it into the inventory", []Step{enlist(h)}},
			{"start as existing", startJoining(v, h)},
			{"promote to voter", promote(v, h)},
			{"reload references", refs.steps()},
		},
	}
	if m, in := v.At(h); in && !m.pends() {
		// What it needed to become a voter is done, from wherever that was.
		plan.Needs = slices.Concat(clusterNeeds(h), []Safeguard{inventoryWritable()}, membersReachable(v, h), refs.needs)
		plan.Stages = []Stage{
			{"promote to voter", joined(v, h)},
			{"write it into the inventory", []Step{enlist(h)}},
			{"reload references", refs.steps()},
		}
	}
	_, in := v.At(h)
	if !in { // what would keep it from being announced is said before etcd is installed
		plan.Needs = append(plan.Needs, everyVoterAnswers())
	}
	if in && len(v.Learners()) == 0 {
		return plan.ifOpen(v), nil
	}
	if n := len(v.Voters()); n == 1 {
		plan.Warnings = append(plan.Warnings, "from one voter to two nothing may fail: add the third right away")
	} else if n%2 == 1 {
		plan.Warnings = append(plan.Warnings, "an even number of voters bears no more failures than one less: add another")
	}
	return plan.ifOpen(v), nil
}

// newcomerNeeds are the safeguards of a host that is to be brought in.
func newcomerNeeds(v View, h string) []Safeguard {
	needs := []Safeguard{reachable(h), installable(h), versionFits(h), blankHost(h), quotaFits(h), certificatesGiven(h), namesFree(h), roomOnDisk(h), peersReach(h), noProxy(h), sameSettings(h)}
	if v.layout().Form == config.Env {
		needs = append(needs, plainUnit(h))
	}
	return needs
}

// announce adds a host as a learner.
func announce(h string) Step {
	return Step{ID: StepAddLearner, Title: "add as learner", Act: AddLearner{h}, Until: isListed(h),
		Needs: changeNeeds(h, everyVoterAnswers(), installed(h), sameVersion(h), etcdUser(h), blankHost(h), canPromote(h), quotaHeadroom(), settledToAdd())}
}

// enlist writes a host into the inventory.
func enlist(h string) Step {
	return Step{ID: StepAddToInventory, Title: "add to the inventory", Act: EditInventory{Host: h}, Until: wanted(h)}
}

// promote gives a learner its vote once it has caught up.
func promote(v View, h string) []Step {
	return append([]Step{
		{ID: StepWaitCaughtUp, Title: "wait until caught up", Host: h, Until: caughtUp(h), Patience: CatchUp, Etcd: true, Sees: &Glimpse{Unit: true}},
		{ID: StepPromote, Title: "promote to voter", Act: Promote{h}, Until: votes(h), Etcd: true,
			Needs: changeNeeds(h, everyVoterAnswers(), votersKeepUp(), quotaHeadroom(), canPromote(h), aliveNow(h), reachesBack(h))},
	}, joined(v, h)...)
}

// joined takes back what was for the time of joining alone.
func joined(v View, h string) []Step {
	path := v.layout().JoinDropInPath()
	reload := daemonReload(h)
	reload.Until = All(fileGone(h, path), reload.Until)
	return together(removeFile(StepRemoveDropIn, h, path, "remove the join drop-in"), reload)
}

// slowLink is how many times longer than expected a newcomer may take to receive
// the database.
const slowLink = 10

// startJoining prepares the host and starts the learner. The drop-in lifts
// systemd's start timeout, which would kill a learner that fetches a large
// database.
func startJoining(v View, h string) []Step {
	steps := append(certify(v, h), prepare(v, h)...)
	steps = append(steps, loginIfEnabled(v, h)...)
	conf := Install{Host: h, File: Conf, State: "existing", At: v.at(Conf)}
	// Once it votes its etcd.conf is one of the references. One that was added as a voter,
	// by other means than ours, needs it to start.
	voter := All(hasStarted(h), votes(h))
	written, joining := either(voter, inPlace(conf)), v.joiningSettings(h)
	steps = slices.Concat(steps, v.provideFiles(h, joining.values, joining.from, voter), keepReplacedConf(v, h, written))
	steps = append(steps, together(
		Step{ID: StepWriteConfig, Title: "write etcd.conf", Host: h, Act: conf, Until: written},
		Step{ID: StepMakeDropInDir, Title: "lift the start timeout while it joins", Host: h, Act: On{h, host.MakeDir{Path: v.layout().JoinDropInDir(), Owner: "root", Group: "root", Mode: 0o755}},
			Until: either(voter, hasDir(h, config.OwnedFile{Path: v.layout().JoinDropInDir(), Owner: "root", Group: "root", Mode: 0o755}))},
		Step{ID: StepWriteDropIn, Title: "write the join drop-in", Host: h, Act: Install{Host: h, File: JoinDropIn, At: v.at(JoinDropIn)}, Until: either(voter, inPlace(Install{Host: h, File: JoinDropIn, At: v.at(JoinDropIn)}))},
	)...)
	// Apart from the files, since these decide whether systemd has to read any.
	steps = append(steps, daemonReload(h))
	steps = append(steps, together(enable(v, h), startUnit(v, h, blankHost(h), peersReach(h)))...)
	fed := &Glimpse{Unit: true, Globs: []string{snapFiles(v.Spec(h))}}
	// It does not serve before it has the whole database.
	_, copying := v.copying()
	copying *= slowLink
	return append(steps,
		// A learner that was fed by a snapshot takes itself for far behind, and does
		// not begin to serve, until it has applied an entry after it: on a quiet
		// cluster that never comes by itself.
		Step{ID: StepWaitMember, Title: "wait until it answers", Host: h, Until: either(waitsInVain(h), comesUp(h)), Patience: Starting, Longer: copying, Etcd: true, Nudge: true, Sees: fed},
		Step{ID: StepRestartLearner, Title: "let it publish its name again", Host: h, Act: On{h, host.Systemctl{Verb: host.Restart, Unit: v.unit(), NoBlock: true}}, Until: publishes(h), Patience: Starting, Etcd: true},
		Step{ID: StepWaitServing, Title: "wait until it serves", Host: h, Until: comesUp(h), Patience: Starting, Longer: copying, Etcd: true, Nudge: true, Sees: fed},
	)
}
