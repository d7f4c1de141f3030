package membership

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// plan returns the stages of the relocation.
func (r Relocation) plan(v view.View) plan.Plan {
	p := relocationPlanner{Relocation: r, v: v, removed: r.removedFirst()}
	p.disarmAlarmsOfFormerMembers()
	p.addVotersToInventory()
	p.cleanUpFormerHosts()
	p.removeUnwantedLearners()
	p.installEtcd()
	for _, h := range r.dead {
		p.removeDeadVoter(h)
	}
	p.refuseUnlistableClients()
	for _, b := range r.Batches(len(v.Voters())) {
		p.addMembers(b)
		p.switchEndpoints(b)
		p.handOver(b)
		p.removeMembers(b)
	}
	p.finishInterruptedRun()
	p.pl.Expected = r.estimate(v)
	return p.pl
}

// A relocationPlanner collects the stages of a Relocation, and tracks what they have done so far.
type relocationPlanner struct {
	Relocation
	v  view.View
	pl plan.Plan

	added, removed  []string // hosts that the endpoint lists have gained and lost
	hasSnapshot     bool
	reloadedPatroni bool
}

// addStage adds a stage, unless it has no steps. Its title ends with the subject, if there is one.
func (p *relocationPlanner) addStage(title, subject string, steps ...plan.Step) {
	if subject != "" {
		title += ": " + subject
	}
	procedure.AddStages(&p.pl, procedure.StageIfAny(title, steps...)...)
}

func (p *relocationPlanner) disarmAlarmsOfFormerMembers() {
	for _, a := range p.obsoleteAlarms {
		if _, listed := p.v.ByID(a.Member); !listed {
			p.disarmAlarmsOf(a.Member)
		}
	}
}

func (p *relocationPlanner) disarmAlarmsOf(id uint64) {
	for _, a := range p.obsoleteAlarms {
		if a.Member == id {
			p.addStage("disarm the alarm", "member "+view.ID(id), procedure.DisarmStep(p.v, a))
		}
	}
}

// addVotersToInventory adds the members that were added from another admin host, before any host is
// removed. This copy of the inventory may list only the old hosts, and the last host of a group cannot
// be removed.
func (p *relocationPlanner) addVotersToInventory() {
	for _, h := range p.Targets {
		if !procedure.InInventory(p.v, h) && !slices.Contains(p.Joining, h) {
			p.addStage("add to the inventory", h, addToInventory(h))
		}
	}
}

func (p *relocationPlanner) cleanUpFormerHosts() {
	for _, h := range p.withOldData { // the host gets a new member, with new data
		p.addStage("stop etcd and set its data aside", h, step.ClearHost(p.v, h, p.stamp)...)
	}
	for _, h := range p.leftovers {
		if step.HasLeftovers(p.v, h) {
			p.setDataAside(h)
		}
		p.removeEntry(h)
	}
}

func (p *relocationPlanner) removeUnwantedLearners() {
	for _, h := range p.unwantedLearners {
		m, _ := p.v.At(h)
		plan.Warn(&p.pl, p.v,
			advice.NoteOn(h, "the learner on %s is removed because its host is not one of the given hosts", h))
		p.addStage("remove the learner", h, removeLearner(p.v, m))
		if _, observed := p.v.Host(h); observed || m.Started() { // otherwise nothing was written there
			p.retireHost(h)
		}
	}
}

func (p *relocationPlanner) installEtcd() {
	var steps []plan.Step
	for _, h := range p.Joining {
		p.addStage(procedure.VacateTitle, h, procedure.VacateHost(p.v, h)...)
		steps = append(steps, step.InstallEtcd(p.v, h)...)
	}
	p.addStage("install etcd", "", step.InParallel(steps)...)
}

// removeDeadVoter removes a voter that does not answer, or whose data is corrupt.
func (p *relocationPlanner) removeDeadVoter(h string) {
	m, _ := p.v.At(h)
	var needs []plan.Safeguard
	if !p.v.Alive(m) {
		needs = []plan.Safeguard{p.stillDead(m.ID), unreachableForPeers(h)}
	} else if len(p.obsoleteAlarms) == 0 { // under an alarm no client is served anyway
		p.updateEndpoints("remove from the endpoint lists", h, plan.EndpointChange{Without: p.removedFirst()})
	}
	steps := procedure.ReplaceStepSafeguards(removeVoter(p.v, m, p.Targets, needs...),
		noAlarmExcept(p.obsoleteAlarms),
		guard.EveryVoterAnswers(p.dead...),
		// Allow a learner on a target host: it cannot be promoted until this member is removed.
		guard.NothingPending(slices.Concat(p.Joining, []string{h})...),
	)
	p.addStage("remove the member", h, p.withSnapshot(guard.MemberGone(m.ID), steps...)...)
	p.disarmAlarmsOf(m.ID) // right after the removal: a CORRUPT alarm blocks all writes
	p.retireHost(h)
}

// refuseUnlistableClients refuses at once for an old member on an unreachable host, because its clients
// could not be listed later either.
func (p *relocationPlanner) refuseUnlistableClients() {
	if !p.checksClients() {
		return
	}
	for _, h := range p.Leaving {
		if hv, observed := p.v.Host(h); observed && !hv.Reachable() {
			m, _ := p.v.At(h)
			s := p.noClientLeftBehind(m, h)
			s.WaitsUpTo = plan.Brief
			p.pl.Needs = append(p.pl.Needs, s)
		}
	}
}

func (p *relocationPlanner) addMembers(b batch) {
	for _, h := range b.Joining {
		p.addStage("add as learner", h, p.withSnapshot(guard.IsVoter(h), addLearner(h))...)
		p.addStage("add to the inventory", h, addToInventory(h))
		p.addStage("start the new member", h, p.startNewMember(h)...)
		p.addStage("promote to voter", h, promoteWhenInSync(p.v, h)...)
		plan.Warn(&p.pl, p.v, step.UncreatedFileWarnings(p.v, h)...)
		plan.Warn(&p.pl, p.v, step.PendingSettingWarnings(p.v, h)...)
	}
}

// startNewMember is startLearner for a host that may still have an old member when the plan is made. The
// new member gets the inventory's directories, which need not be those of the old one.
func (p *relocationPlanner) startNewMember(h string) (steps []plan.Step) {
	if !slices.Contains(p.withOldData, h) {
		return startLearner(p.v, h)
	}
	vacated := view.WithInstallations(p.v, member.Vacate)
	for _, dir := range view.DataDirs(vacated.Spec(h)) {
		if !slices.Contains(view.DataDirs(p.v.Spec(h)), dir) {
			steps = append(steps, step.MakeDir(h, step.DataDirectory(p.v, h, dir)))
		}
	}
	steps = append(steps, startLearner(p.v, h)...)
	if p.v.Spec(h).WALDir == "" {
		steps = append(steps, procedure.LinkWALOfRunningMember(vacated, h)...)
	}
	return steps
}

func (p *relocationPlanner) switchEndpoints(b batch) {
	p.added = append(p.added, b.Joining...)
	p.removed = append(p.removed, b.Leaving...)
	p.updateEndpoints("switch the endpoint lists", "", plan.EndpointChange{
		Without:   slices.Clone(p.removed),
		With:      slices.Clone(p.added),
		Departing: b.Leaving,
	})
}

// handOver moves the leadership and Patroni away from the members that a batch removes.
func (p *relocationPlanner) handOver(b batch) {
	last := p.removedLast()
	reloadsPatroni := p.mustReloadPatroni(b)
	leader, hasLeader := p.v.Leader()
	from := p.v.HostOf(leader)
	leaderIsAffected := slices.Contains(b.Leaving, from) || (reloadsPatroni && from == last)
	if hasLeader && leaderIsAffected {
		needs := guard.MembershipSafeguards("", procedure.HasTransferee(from, p.Targets...))
		transfer := procedure.TransferLeadership(from, p.Targets, procedure.LeaderIsOn(p.Targets...), needs...)
		p.addStage("transfer the leadership", "", transfer)
	}
	if reloadsPatroni {
		reload := step.ForcePatroniDiscovery(p.v, last, p.Leaving)
		p.addStage("make Patroni reload the member list", last, reload...)
		p.reloadedPatroni = true
	}
}

// mustReloadPatroni reports whether Patroni may know only the old members. It must then reload the member
// list while two of them are still running. If the host of the last one is unreachable, the run waits for
// Patroni's periodic reload instead.
func (p *relocationPlanner) mustReloadPatroni(b batch) bool {
	last := p.removedLast()
	twoOldMembersRun := len(b.Leaving) > 0 && b.Leaving[0] != last
	if p.reloadedPatroni || !twoOldMembersRun || !p.v.HostOrZero(last).Reachable() {
		return false
	}
	return len(step.PatroniHosts(p.v)) > 0 && p.patroniMayKnowNoTarget()
}

// patroniMayKnowNoTarget reports whether the target hosts have voters by now, and Patroni may know none
// of them.
func (p *relocationPlanner) patroniMayKnowNoTarget() bool {
	hasVoters := len(p.added) > 0
	for _, h := range p.Targets {
		m, listed := p.v.At(h)
		if !listed || m.Learner {
			continue
		}
		hasVoters = true
		if !step.AddedRecently(p.v, h) {
			return false
		}
	}
	return hasVoters
}

func (p *relocationPlanner) removeMembers(b batch) {
	for _, h := range b.Leaving {
		m, _ := p.v.At(h)
		steps := removeVoter(p.v, m, p.Targets, p.keepsTolerance(m.ID))
		if p.checksClients() {
			for i := range steps {
				steps[i] = step.WithSafeguards(steps[i], p.noClientLeftBehind(m, h))
			}
		}
		p.addStage("remove the member", h, p.withSnapshot(guard.MemberGone(m.ID), steps...)...)
		p.retireHost(h)
	}
}

// finishInterruptedRun adds what an interrupted run may have left undone.
func (p *relocationPlanner) finishInterruptedRun() {
	if len(p.Joining) == 0 && len(p.Leaving) == 0 {
		p.updateEndpoints("update the endpoint lists", "", plan.EndpointChange{Without: p.removedFirst()})
	}
	for _, h := range p.Targets {
		if !slices.Contains(p.Joining, h) && p.v.Reaches(h) {
			p.addStage("finish", h, append(removeJoinDropIn(p.v, h), addToInventory(h))...)
		}
	}
}

// withSnapshot puts a snapshot before the steps of a membership change, if it is the first of the plan.
func (p *relocationPlanner) withSnapshot(changed plan.Condition, steps ...plan.Step) []plan.Step {
	if p.hasSnapshot {
		return steps
	}
	p.hasSnapshot = true
	return append([]plan.Step{step.SnapshotBefore(changed, p.v, p.dead...)}, steps...)
}

func (p *relocationPlanner) updateEndpoints(title, subject string, change plan.EndpointChange) {
	update := step.UpdateEndpoints(p.v, change)
	p.pl.Needs = append(p.pl.Needs, update.Needs...)
	plan.Warn(&p.pl, p.v, update.Warnings()...)
	p.addStage(title, subject, update.Steps()...)
}

// retireHost cleans up after the removal of the member on a host.
func (p *relocationPlanner) retireHost(h string) {
	if p.v.Reaches(h) {
		p.setDataAside(h)
	} else {
		warnOfUnreachableHost(&p.pl, p.v, h)
	}
	p.removeEntry(h)
}

func (p *relocationPlanner) removeEntry(h string) {
	if procedure.InInventory(p.v, h) && !slices.Contains(p.keptEntries, h) {
		p.addStage("remove from the inventory", h, removeFromInventory(h))
	}
}

func (p *relocationPlanner) setDataAside(h string) {
	plan.Warn(&p.pl, p.v, step.KeptCredentials(p.v, h)...)
	p.addStage("stop etcd and set its data aside", h, step.RetireHost(p.v, h, p.stamp)...)
}
