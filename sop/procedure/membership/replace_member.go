package membership

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ReplaceMember replaces a member with one on a new host.
//
// An available member is removed after the new one is promoted. A member that is down is
// removed first, because no learner could be promoted before that. So is a corrupt member,
// whose hash at the compacted revision differs from the majority's, so that none of its
// data is copied. etcd keeps a CORRUPT alarm even after its member is removed, and accepts
// no writes until it is disarmed, so the alarm is disarmed right after the removal.
type ReplaceMember struct {
	Old, New string // inventory names
	// Stamp is the timestamp in the names of data that is set aside:
	// time.Format("20060102T150405Z").
	Stamp string
}

// String implements Procedure.
func (p ReplaceMember) String() string { return "replaceMember " + p.Old + " " + p.New }

// Traits implements plan.HasTraits.
func (p ReplaceMember) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Subjects:      p.subjects(),
		Precheck:      p.precheck,
		ChangesVoters: procedure.InEveryView,
		NewMembers:    func(view.View) []string { return []string{p.New} },
	}
}

func (p ReplaceMember) subjects() []string {
	if p.validate() != nil {
		return nil
	}
	return []string{p.New, p.Old}
}

// Asks implements ScopeWidener: the plan depends on the members' hashes.
func (p ReplaceMember) Asks(s *view.Scope) { s.Hash = s.Hash || s.AllHosts }

// precheck refuses an unknown old host, and a new host that is
// already a voter, unless this is a rerun, for example because the new host is missing
// from the inventory.
func (p ReplaceMember) precheck(v view.View) error {
	if p.validate() != nil || !v.Exists() || slices.Contains(v.Admin.Begun, p.String()) {
		return nil
	}
	m, listed := v.At(p.New)
	newIsKnownVoter := listed && !m.Learner && procedure.InInventory(v, p.New)
	switch oldIsMember := plan.IsMemberHost(v, p.Old); {
	case oldIsMember && newIsKnownVoter:
		return procedure.RefuseExistingVoter(p.New, m, advice.Say("to remove the old member: %s", advice.RemoveMember(p.Old)))
	case !oldIsMember && !procedure.InInventory(v, p.Old) && !procedure.HadMember(v, p.Old):
		return procedure.RefuseUnknownHost(p.Old, procedure.ListMembersHint().Add("; to add a host: %s", advice.AddMember(p.New)))
	}
	return nil
}

// Plan implements Procedure. Its stages are those of a Relocation.
func (p ReplaceMember) Plan(v view.View) (plan.Plan, error) {
	if err := p.checkHosts(v); err != nil {
		return plan.Plan{}, err
	}
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	r := p.relocation(v)
	pl := r.plan(v)
	pl.Subjects = p.subjects()
	pl.Needs = append(r.safeguards(v, p.clusterSafeguards(v, r)), pl.Needs...)
	if len(r.obsoleteAlarms) > 0 {
		pl.Needs = withoutPostgresLeader(pl.Needs)
	}
	plan.Warn(&pl, v, p.warnings(v, r)...)
	pl.GiveUp = giveUpCommand(p, v, []string{p.New}, r.dead)
	return step.UnlessDone(pl, v), nil
}

func (p ReplaceMember) validate() error {
	for _, h := range []string{p.Old, p.New} {
		if err := view.CheckHostName(h); err != nil {
			return err
		}
	}
	if p.Old == p.New {
		return fmt.Errorf("%s cannot replace itself", p.Old)
	}
	return nil
}

// checkHosts refuses hosts that are invalid, misspelled or the same.
func (p ReplaceMember) checkHosts(v view.View) error {
	if h := p.Old; h == p.New && view.CheckHostName(h) == nil {
		hint := advice.Say("to rebuild the member on the same host: %s, then %s",
			advice.RemoveMember(h), advice.AddMember(h))
		return &plan.Refusal{
			Safeguard: safeguard.ValidHost, Host: h,
			Found: fmt.Sprintf("%s cannot replace itself", h),
			Hint:  hint,
		}
	}
	err := cmp.Or(p.validate(), view.CheckHostSpelling(v, p.Old), view.CheckHostSpelling(v, p.New))
	if err != nil {
		return &plan.Refusal{
			Safeguard: safeguard.ValidHost,
			Found:     err.Error(),
			Hint:      advice.Say("write the hosts exactly as in the inventory"),
		}
	}
	return nil
}

// relocation returns the move to the present voters' hosts, with the new host in place of the old one.
func (p ReplaceMember) relocation(v view.View) Relocation {
	targets := []string{p.New}
	for _, m := range v.Voters() {
		if h := v.HostOf(m); h != p.Old && h != p.New {
			targets = append(targets, h)
		}
	}
	var corrupt []string
	if isCorrupt(v, p.Old) {
		corrupt = []string{p.Old}
	}
	r := newRelocation(v, targets, p.Stamp, corrupt...)
	r.obsoleteAlarms = obsoleteAlarms(v, p.Old)
	isOtherHost := func(h string) bool { return h != p.Old }
	r.leftovers = slices.DeleteFunc(r.leftovers, isOtherHost)
	// A learner on another host stays pending, which refuses the run.
	r.unwantedLearners = slices.DeleteFunc(r.unwantedLearners, isOtherHost)
	if len(targets) == 1 {
		r.clientTimeout = plan.Looking
	}
	return r
}

// clusterSafeguards returns guard.ClusterSafeguards, adjusted for an old member that is corrupt or gone.
func (p ReplaceMember) clusterSafeguards(v view.View, r Relocation) []plan.Safeguard {
	needs := guard.ClusterSafeguards(p.Old, p.New)
	isRemoved := !plan.IsMemberHost(v, p.Old)
	if isCorrupt(v, p.Old) || isRemoved { // a removed member responds for another second, with its wrong hash
		needs = procedure.ReplaceSafeguards(needs, sameHashExcept(p.Old))
	}
	if isRemoved {
		needs = append(needs, guard.NoMemberOnHost(p.Old))
	}
	return safeguardsUnderAlarm(v, p.Old, r.obsoleteAlarms, needs)
}

func (p ReplaceMember) warnings(v view.View, r Relocation) []advice.Note {
	if evidence := view.DivergenceEvidence(v, p.Old); evidence != nil {
		return []advice.Note{advice.NoteOn(p.Old, "%v. It is removed first, and none of its data is copied", evidence)}
	}
	if slices.Contains(r.dead, p.Old) {
		return []advice.Note{advice.NoteOn(p.Old, "the member on %s does not answer: it is removed first, "+
			"and failure tolerance is reduced until the new member is promoted", p.Old)}
	}
	why := guard.CheckHashesComparable(v, v.Voters())
	if why != nil && r.replacesLiveVoter() && !guard.TooLargeToHash(v) { // a large database is refused instead
		uncompared := advice.NewNote(plan.DescribeFound(why))
		return []advice.Note{uncompared.Advise("; to compare the data first: %s", advice.Compact())}
	}
	return nil
}
