package procedure

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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

func (p ReplaceMember) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{ChangesVoters: inEveryView, NewMembers: func(view.View) []string { return []string{p.New} }}
}

// Subjects implements MultiHost.
func (p ReplaceMember) Subjects() []string {
	if p.validate() != nil {
		return nil
	}
	return []string{p.New, p.Old}
}

// Asks implements ScopeWidener: the plan depends on the members' hashes.
func (p ReplaceMember) Asks(s *view.Scope) { s.Hash = s.Hash || s.AllHosts }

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

// Refuses implements Prechecker. It refuses an unknown old host, and a new host that is
// already a voter, unless this is a rerun, for example because the new host is missing
// from the inventory.
func (p ReplaceMember) Refuses(v view.View) error {
	if p.validate() != nil || !v.Exists() || slices.Contains(v.Admin.Begun, p.String()) {
		return nil
	}
	m, voter := v.At(p.New)
	voter = voter && !m.Learner
	_, listed := v.At(p.Old)
	_, inFile := v.Wanted.Host(p.Old)
	_, known := v.Wanted.Host(p.New)
	switch {
	case voter && listed && known:
		return plan.Refuse("no-member-yet", p.New, "to remove the old member: removeMember "+p.Old, "the host is already a voter, member %s", view.ID(m.ID))
	case !listed && !inFile && !hadMember(v, p.Old):
		return plan.Refuse("known-host", p.Old, "to list the members: status; to add a host: addMember "+p.New, "%s is not in the inventory and is not a member", p.Old)
	}
	return nil
}

// Plan implements Procedure.
func (p ReplaceMember) Plan(v view.View) (plan.Plan, error) {
	if p.Old == p.New && view.CheckHostName(p.Old) == nil {
		return plan.Plan{}, plan.Refuse("valid-host", p.Old, fmt.Sprintf("to rebuild the member on the same host: removeMember %s, then addMember %s", p.Old, p.Old), "%s cannot replace itself", p.Old)
	}
	if err := cmp.Or(p.validate(), view.CheckHostSpelling(v, p.Old), view.CheckHostSpelling(v, p.New)); err != nil {
		return plan.Plan{}, plan.Refuse("valid-host", "", "write the hosts exactly as in the inventory", "%v", err)
	}
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, "to diagnose the cluster: status")
	}
	to := []string{p.New}
	for _, m := range v.Voters() {
		if h := v.HostOf(m); h != p.Old && h != p.New {
			to = append(to, h)
		}
	}
	wrong, common := view.DivergenceEvidence(v, p.Old), guard.ClusterSafeguards(p.Old, p.New)
	_, listed := v.At(p.Old)
	var r Relocation
	if wrong != nil {
		r = newRelocation(v, to, p.Stamp, p.Old)
	} else {
		r = newRelocation(v, to, p.Stamp)
	}
	if wrong != nil || !listed { // a removed member responds for another second, with its wrong hash
		common = replaceSafeguards(common, sameHashExcept(p.Old))
	}
	if !listed {
		common = append(common, guard.NoMemberOnHost(p.Old))
	}
	r.obsoleteAlarms = obsoleteAlarms(v, p.Old)
	common = safeguardsUnderAlarm(v, p.Old, r.obsoleteAlarms, common)
	r.leftovers = slices.DeleteFunc(r.leftovers, func(h string) bool { return h != p.Old })
	r.unwantedLearners = slices.DeleteFunc(r.unwantedLearners, func(h string) bool { return h != p.Old }) // a learner on another host stays pending, which refuses the run
	if len(to) == 1 {
		r.clientTimeout = plan.Looking
	}
	pl := r.plan(v)
	pl.Subjects = p.Subjects()
	pl.Needs = append(r.safeguards(v, common), pl.Needs...)
	if len(r.obsoleteAlarms) > 0 {
		pl.Needs = withoutPostgresLeader(pl.Needs)
	}
	if wrong != nil {
		pl.Warnings = append(pl.Warnings, wrong.Error()+". It is removed first, and none of its data is copied")
	} else if slices.Contains(r.dead, p.Old) {
		pl.Warnings = append(pl.Warnings, "the member on "+p.Old+" does not answer: it is removed first, "+
			"and failure tolerance is reduced until the new member is promoted")
	} else if why := guard.CheckHashesComparable(v, v.Voters()); why != nil && len(r.Joining) > 0 && len(r.Leaving) > 0 && !guard.TooLargeToHash(v) { // with a large database, the run is refused instead
		pl.Warnings = append(pl.Warnings, plan.DescribeFound(why)+"; to compare the data first: compact -keep=N")
	}
	if _, listed := v.At(p.New); listed && len(r.Leaving) > 0 {
		pl.GiveUp = "removeMember " + p.New
	}
	return step.UnlessDone(pl, v), nil
}
