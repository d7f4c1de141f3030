package membership

import (
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RemoveMember removes the member on a host from the cluster. It also rolls back an
// interrupted AddMember.
//
// It first updates the endpoint lists, so that no client is left with the endpoint. It
// then transfers the leadership if necessary and removes the member. Only when the others
// have committed the removal does it stop etcd and set the data aside. An unreachable host
// is skipped with a warning.
//
// A member that was added for the host with a wrong scheme or port, and has never started,
// counts as the host's. To remove a member by ID or name, use Removal.
//
// A member whose hash differs from the majority's is removed like a member that is down,
// and its CORRUPT alarm is disarmed; see ReplaceMember. etcd serves no clients under that
// alarm, so the endpoint lists are updated afterwards.
//
// On a host that a restore has given up, it stops the old cluster's member and sets its data aside.
type RemoveMember struct {
	Host string // inventory name of the host whose member is removed
	// Stamp is the timestamp in the names of data that is set aside:
	// time.Format("20060102T150405Z").
	Stamp string

	keepHost bool // leave etcd and its data on the host as they are
}

// String implements Procedure.
func (p RemoveMember) String() string { return journal.RemoveMemberTitle(p.Host) }

// Traits implements plan.HasTraits.
func (p RemoveMember) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Subjects:      []string{p.Host},
		Precheck:      p.precheck,
		RemovesHost:   true,
		ChangesVoters: func(v view.View) bool { return procedure.InEndpointLists(v.At(p.Host)) },
	}
}

// Asks implements ScopeWidener: the plan depends on the members' hashes.
func (p RemoveMember) Asks(s *view.Scope) {
	s.Hash = s.Hash || s.AllHosts
	s.ToolsOnSubjectsOnly = true
}

// precheck refuses an unknown host, unless it was removed from
// this admin host, which makes this a rerun.
func (p RemoveMember) precheck(v view.View) error {
	h := p.Host
	if _, isOld := view.OldMemberOn(v, h); isOld {
		return nil
	}
	if err := refuseAmbiguousHost(v, h); err != nil {
		return err
	}
	_, listed := MemberToRemove(v, h)
	isKnown := listed || procedure.InInventory(v, h) || procedure.HadMember(v, h)
	if isKnown || !v.Exists() || view.CheckHostName(h) != nil {
		return nil
	}
	return procedure.RefuseUnknownHost(h, advice.Say("give a host, a member ID or a member name; ").Join(procedure.ListMembersHint()))
}

// Plan implements Procedure.
func (p RemoveMember) Plan(v view.View) (plan.Plan, error) {
	h := p.Host
	if err := view.CheckHostSpelling(v, h); err != nil {
		return plan.Plan{}, procedure.RefuseInvalidHost(h, err)
	}
	if hasMemberOfOldCluster(v, h) {
		return removeOldMember{host: h, stamp: p.Stamp}.Plan(v)
	}
	if !v.Exists() {
		takeDown := advice.Say("; to take the whole cluster down: %s", advice.Run(advice.TargetDestroyCluster))
		hint := advice.FirstOf(procedure.RestartHint(v), procedure.StatusHint().Join(takeDown))
		return plan.Plan{}, guard.RefuseNoCluster(v, hint)
	}
	r := NewHostRemoval(v, h)
	pl := plan.Plan{
		Needs:    r.safeguards(v),
		Subjects: []string{h},
		Leaving:  []string{h},
		GiveUp:   r.RollbackCommand(v),
	}
	plan.Warn(&pl, v, r.warnings(v)...)
	if !v.HostOrZero(h).Reachable() {
		warnOfUnreachableHost(&pl, v, h)
	}
	if len(r.alarms) == 0 {
		r.updateEndpoints(&pl, v)
		r.removeMember(&pl, v)
	} else { // etcd serves no clients until the alarms are disarmed
		r.removeMember(&pl, v)
		r.disarmAlarms(&pl, v)
		r.updateEndpoints(&pl, v)
		pl.Needs = withoutPostgresLeader(pl.Needs)
	}
	p.retireHost(&pl, v, r)
	if procedure.InInventory(v, h) {
		procedure.AddStages(&pl, procedure.Stage("remove from the inventory", removeFromInventory(h)))
	}
	return step.UnlessDone(pl, v), nil
}

// A hostRemoval is what a View shows of the member that RemoveMember is about.
type hostRemoval struct {
	host   string
	member view.Member  // zero unless listed
	listed bool         // the member is still in the member list
	alarms []view.Alarm // disarmed after the removal
}

// NewHostRemoval finds out what the removal of a host's member has to do.
func NewHostRemoval(v view.View, h string) hostRemoval {
	m, listed := MemberToRemove(v, h)
	r := hostRemoval{host: h, member: m, listed: listed}
	if !m.Learner { // a learner can be removed under any alarm
		r.alarms = obsoleteAlarms(v, h)
	}
	return r
}

func (r hostRemoval) updateEndpoints(pl *plan.Plan, v view.View) {
	endpoints := step.UpdateEndpoints(v, plan.EndpointChange{Without: []string{r.host}})
	isPending := func(s plan.Step) bool { return s.Until(v) != nil }
	if r.listed || slices.ContainsFunc(endpoints.Steps(), isPending) {
		procedure.AddEndpointStage(pl, v, "remove from the endpoint lists", endpoints)
	}
}

func (r hostRemoval) removeMember(pl *plan.Plan, v view.View) {
	if r.listed {
		procedure.AddStages(pl, removalStage(v, r.member, r.steps(v)...))
	}
}

// steps returns the steps that remove the member.
func (r hostRemoval) steps(v view.View) []plan.Step {
	m := r.member
	if m.Learner {
		steps := []plan.Step{removeLearner(v, m)}
		return procedure.ReplaceStepSafeguards(steps, guard.NothingElsePending(m), guard.OneClusterIgnoring(r.host))
	}
	noAlarm := noAlarmExcept(r.alarms)
	if blocksDefragment(v, m, r.alarms) {
		noAlarm = procedure.NoAlarmButNoSpace()
	}
	steps := removeVoter(v, m, nil, spareVoteSafeguards(v, m)...)
	steps = procedure.ReplaceStepSafeguards(steps, noAlarm, guard.NothingElsePending(m))
	if m.IsJoining() {
		steps = procedure.ReplaceStepSafeguards(steps, guard.OneClusterIgnoring(r.host))
	}
	return steps
}

func (r hostRemoval) disarmAlarms(pl *plan.Plan, v view.View) {
	for _, a := range r.alarms {
		procedure.AddStages(pl, procedure.Stage("disarm the alarm", procedure.DisarmStep(v, a)))
	}
}

// retireHost adds the stage that stops etcd and sets its data aside, unless that data is not the member's.
func (p RemoveMember) retireHost(pl *plan.Plan, v view.View, r hostRemoval) {
	h := p.Host
	if !v.HostOrZero(h).Reachable() {
		return
	}
	if why := r.checkOwnData(v); errors.Is(why, plan.ErrRefused) {
		p.keepHost = true
		pl.Finishes = p
		remove := advice.RemoveMember(h).WithWaivers("TEXT", safeguard.OwnData)
		plan.WarnOfFollowUp(pl, v, advice.NoteOn(h, "%s is left unchanged: %s", h, plan.RefusalReason(why)).
			Advise("; to stop etcd there and set that data aside afterwards: %s", remove))
	}
	livesOnHost := r.listed && guard.HasStandardPeerURL(v, r.member)
	if !p.keepHost && (livesOnHost || step.HasLeftovers(v, h)) {
		plan.Warn(pl, v, guard.DataDirWarnings(v, h)...)
		plan.Warn(pl, v, step.KeptCredentials(v, h)...)
		if !r.listed { // clearing the host is all that is left, so a refusal comes before any change
			pl.Needs = append(pl.Needs, guard.DataBelongsToCluster(h))
		}
		steps := slices.Insert(step.RetireHost(v, h, p.Stamp), 1, step.ForwardClients(v, h)...) // once etcd is stopped
		procedure.AddStages(pl, procedure.Stage("stop etcd and set its data aside", steps...))
	}
}

// checkOwnData checks the data on the host of a pending member, which may never have started there,
// or may have created another cluster.
func (r hostRemoval) checkOwnData(v view.View) error {
	if !r.listed || !r.member.IsJoining() {
		return nil
	}
	own := guard.DataBelongsToCluster(r.host)
	return plan.UnwaivedError(own, own.Holds(v), v.WaivedSafeguards)
}

func (r hostRemoval) warnings(v view.View) (all []advice.Note) {
	isVoter := r.listed && !r.member.Learner
	if n := len(v.Voters()); isVoter && n > 1 && n%2 == 1 {
		all = append(all, evenVotersWarning(n-1))
	}
	if evidence := view.DivergenceEvidence(v, r.host); evidence != nil {
		corrupt := advice.NoteOn(r.host, "%v. It is treated as a failed member, and none of its data is copied", evidence)
		all = append(all, corrupt.Advise("; to add it again afterwards: %s", advice.AddMember(r.host)))
	}
	return all
}

func evenVotersWarning(voters int) advice.Note {
	return advice.Notef("%d voters tolerate no more failures than %d", voters, voters-1)
}

func warnOfUnreachableHost(pl *plan.Plan, v view.View, h string) {
	left := advice.NoteOn(h, "%s cannot be reached, so its etcd is not stopped, and its data and credentials are left in place", h)
	plan.WarnOfFollowUp(pl, v, left.Advise("; when the host is back, run %s", advice.Run(advice.TargetPurgeHost, h)))
}

// RollbackCommand returns the command that rolls back an interrupted removal. Until the member is
// removed, only the endpoint lists have changed. After that, the host has to join again; migrate
// sets its old data aside first. For a pending member, the command finishes adding it.
func (r hostRemoval) RollbackCommand(v view.View) advice.Command {
	switch {
	case len(r.alarms) > 0:
		return advice.Command{}
	case r.listed && !r.member.IsJoining():
		return advice.ReloadConfig()
	case r.listed && !guard.HasStandardPeerURL(v, r.member):
		return advice.Command{}
	case !r.listed && step.HasLeftovers(v, r.host):
		return procedure.MigrateTo(append(voterHosts(v), r.host))
	}
	return advice.AddMember(r.host)
}
