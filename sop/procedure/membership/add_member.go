package membership

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// AddMember adds a host to the cluster as a voter, or several hosts, one at a time.
//
// The new member joins as a learner, which has no vote and so cannot cost the cluster its
// quorum. It is promoted once it answers and is in sync with the leader. After an
// interruption, a rerun resumes from the cluster's current state.
type AddMember struct {
	Host string // inventory name of the host to add, or several names, separated by commas
}

// String implements Procedure.
func (p AddMember) String() string { return "addMember " + p.Host }

// Traits implements plan.HasTraits.
func (p AddMember) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Subjects:      p.subjects(),
		Precheck:      p.precheck,
		ChangesVoters: procedure.InEveryView,
		NewMembers:    func(view.View) []string { return p.hosts() },
	}
}

func (p AddMember) subjects() []string {
	if validateTargets(p.hosts()) != nil {
		return []string{p.Host}
	}
	return p.hosts()
}

func (p AddMember) hosts() []string { return strings.Split(p.Host, ",") }

// Asks implements ScopeWidener.
func (p AddMember) Asks(s *view.Scope) { s.ToolsOnSubjectsOnly = true }

// precheck refuses a host that is already a voter, unless the
// member has never started, was added from this admin host or within a day, or is missing
// from the inventory. In those cases this is a rerun, perhaps from another admin host, and
// endpoint lists may still need an update.
func (p AddMember) precheck(v view.View) error {
	for _, h := range p.hosts() {
		if HasRunningVoter(v, h) && procedure.InInventory(v, h) && !step.IsNewMember(v, h) {
			m, _ := v.At(h)
			return procedure.RefuseExistingVoter(h, m, advice.Say(
				"to replace the member, remove it first: %s; to update the endpoint lists: %s",
				advice.RemoveMember(h), advice.ReloadConfig()))
		}
	}
	return nil
}

// Plan implements Procedure.
func (p AddMember) Plan(v view.View) (plan.Plan, error) {
	if len(p.hosts()) > 1 {
		return p.planSeveral(v)
	}
	h := p.Host
	if err := view.CheckHostSpelling(v, h); err != nil {
		return plan.Plan{}, procedure.RefuseInvalidHost(h, err)
	}
	if !v.Exists() {
		return plan.Plan{}, procedure.RefuseNoClusterToJoin(v)
	}
	endpoints := step.UpdateEndpoints(v, plan.EndpointChange{With: []string{h}})
	pl := plan.Plan{
		Needs:    p.safeguards(v, endpoints),
		Subjects: []string{h},
		GiveUp:   giveUpCommand(p, v, p.hosts(), nil),
		Stages: []plan.Stage{
			procedure.Stage("add as learner", installAndAddLearner(v, h)...),
			procedure.Stage("add to the inventory", addToInventory(h)),
			procedure.Stage("start the new member", startLearner(v, h)...),
			procedure.Stage("promote to voter", promoteWhenInSync(v, h)...),
			procedure.Stage("update the endpoint lists", endpoints.Steps()...),
		},
	}
	pl.Stages = append(procedure.StageIfAny(procedure.VacateTitle, procedure.VacateHost(v, h)...), pl.Stages...)
	plan.Warn(&pl, v, p.warnings(v, endpoints)...)
	p.warnOfEvenSize(&pl, v)
	for _, name := range hostsToSkip(v) {
		skipped := advice.NoteOn(name, "the endpoint lists on %s are not updated, because that host does not answer", name)
		plan.WarnOfFollowUp(&pl, v, skipped.Advise("; when it is back, run %s", advice.ReloadConfig()))
	}
	if HasRunningVoter(v, h) { // it may have joined from another admin host
		pl.Stages = []plan.Stage{
			procedure.Stage("promote to voter", removeJoinDropIn(v, h)...),
			procedure.Stage("add to the inventory", addToInventory(h)),
			procedure.Stage("update the endpoint lists", endpoints.Steps()...),
		}
	}
	return step.UnlessDone(pl, v), nil
}

// HasRunningVoter reports whether the member on a host has finished joining.
func HasRunningVoter(v view.View, h string) bool {
	m, listed := v.At(h)
	return listed && !m.IsJoining()
}

// safeguards returns the safeguards that must hold before the first change.
func (p AddMember) safeguards(v view.View, endpoints step.EndpointUpdate) []plan.Safeguard {
	h := p.Host
	needs := append(guard.ClusterSafeguards(h), guard.InventoryWritable())
	if !HasRunningVoter(v, h) {
		needs = append(needs, newMemberSafeguards(v, h)...)
		needs = append(needs, guard.CanPromote(h))
	}
	needs = slices.Concat(needs, step.EndpointHostsReachable(v, append(hostsToSkip(v), h)...), endpoints.Needs)
	if !plan.IsMemberHost(v, h) { // refuse before etcd is installed if the member cannot be added
		needs = append(needs, guard.EveryVoterAnswers())
	}
	return needs
}

// hostsToSkip returns the silent hosts of one among many PostgreSQL clusters. Such a site usually has one, and
// a list that lacks only the new member goes on working. Silent hosts in several clusters may have a common cause.
func hostsToSkip(v view.View) (names []string) {
	clusters := map[string]bool{}
	for _, pg := range v.Wanted.Postgres {
		h := v.HostOrZero(pg.Host)
		if !h.Reachable() && !h.RefusesAccess() && v.Wanted.IsClient(pg.Host) && !plan.IsMemberHost(v, pg.Host) {
			names = append(names, pg.Host)
			clusters[pg.Cluster] = true
		}
	}
	if len(clusters) > 1 || !view.HasManyClusters(v) {
		return nil
	}
	return names
}

// newMemberSafeguards returns the safeguards for the host of a new member.
func newMemberSafeguards(v view.View, h string) []plan.Safeguard {
	needs := []plan.Safeguard{
		guard.HostsReachable(h),
		step.EtcdInstallable(h),
		step.PlannedVersionMatches(h),
		procedure.BlankOrVacated(v, h),
		guard.QuotaFits(h),
		guard.CertificatesProvided(h),
		guard.CertNamesFree(h),
		guard.DiskHasSpace(h),
		guard.PeersReachable(h),
		guard.NoProxy(h),
		step.SettingsTransferable(h),
		step.InventoryFitsNewMember(h),
	}
	conf := plan.Install{Host: h, State: config.StateExisting}
	return slices.Concat(needs, step.UnitHasOwnIdentity(v, conf), guard.CanListen(v, conf))
}

func (p AddMember) warnings(v view.View, endpoints step.EndpointUpdate) []advice.Note {
	return slices.Concat(
		endpoints.Warnings(),
		step.NewMemberLoginWarnings(v),
		view.LayoutWarnings(v),
		step.UncreatedFileWarnings(v, p.Host),
		step.PendingSettingWarnings(v, p.Host),
	)
}

// warnOfEvenSize asks for another member if the new one makes the number of voters even.
func (p AddMember) warnOfEvenSize(pl *plan.Plan, v view.View) {
	isCounted := plan.IsMemberHost(v, p.Host) && len(v.Learners()) == 0
	switch voters := len(v.Voters()); {
	case isCounted:
	case voters == 1:
		plan.Warn(pl, v, advice.NewNote("a cluster of two voters tolerates no failure: add a third member right away"))
	case voters%2 == 1:
		even := evenVotersWarning(voters + 1)
		even.Voters = voters + 1
		plan.WarnOfFollowUp(pl, v, even.Advise(": add another member"))
	}
}
