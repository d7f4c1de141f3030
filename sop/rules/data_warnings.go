package rules

import (
	"cmp"
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withDataWarnings adds the risks to the data that refuse nothing.
func (e PlanEffects) withDataWarnings(p plan.Plan, v view.View, open []plan.Step) plan.Plan {
	for _, s := range open {
		t := plan.TraitsOfAction(s.Act)
		if plan.StopsOrRestartsEtcd(v, s.Act) && e.IsMeantToReturn(t.Host) {
			plan.Warn(&p, v, facts.RestartWarnings(v, t.Host)...)
		}
		if loss := unconfirmedLossBy(v, t); loss != "" {
			plan.Warn(&p, v, advice.NoteOn(t.Host, "this loses %s", loss).As(advice.Loss))
		}
	}
	if !e.confirmed {
		for _, r := range view.RivalCopies(v) {
			plan.Warn(&p, v, advice.NewNote("the hosts do not have the same data: "+r.Evidence).
				Advise("; to compare the copies: %s", advice.StatusAsRoot()))
		}
	}
	for _, name := range EmptiedBy(v, open) {
		plan.Warn(&p, v, advice.Note{Host: name, Details: v.WritesCheckOf(name).Unchecked})
	}
	return p
}

// IsMeantToReturn reports whether a member that the plan stops has to start again one day.
func (e PlanEffects) IsMeantToReturn(name string) bool {
	return !e.confirmed && !slices.Contains(e.Removed, name)
}

// unconfirmedLossBy is UnconfirmedLoss for an action that discards the data of a removed member. A member that
// an unfinished migration has removed was in the quorum until then.
func unconfirmedLossBy(v view.View, t plan.ActionTraits) string {
	isDeparting := v.Admin.DepartingHosts[t.Host] != ""
	if !discardsData(v, t) || isDeparting {
		return ""
	}
	if view.MemberStateOn(v, t.Host).Data != view.DataRemoved {
		return ""
	}
	return UnconfirmedLoss(v)
}

// UnconfirmedLoss says what is lost with the data of removed members, if only one voter is left, as
// after force-new-cluster, or was left by a removal. Later voters have only copied its data.
func UnconfirmedLoss(v view.View) string {
	removed := v.MemberStatesWhere(func(s view.MemberState) bool { return hasRemovedMembersData(v, s) })
	if !slices.ContainsFunc(removed, func(s view.MemberState) bool { return leftOneVoter(v, s.Host) }) {
		return ""
	}
	return "any writes that the only remaining voter had lost, since no other voter confirmed its data; " +
		"the data on " + view.JoinHosts(removed) + " is set aside"
}

// hasRemovedMembersData reports whether a host without a member has this cluster's data. Without a quorum, an
// unlisted member is not known to be removed, but may be.
func hasRemovedMembersData(v view.View, s view.MemberState) bool {
	mayBeRemoved := v.Exists() && s.Owner.Cluster == v.ClusterID()
	return !s.Listed && (s.Data == view.DataRemoved || mayBeRemoved)
}

// leftOneVoter reports whether the removal of a host's member has left a single voter.
func leftOneVoter(v view.View, name string) bool {
	conf, _ := view.InstallationOn(v, name).Configured() // its database is too costly to read for this
	wasOneOfTwo := len(conf.Initial) == 2
	startedVoters := view.MembersWhere(v, func(m view.Member) bool { return !m.IsJoining() })
	return len(startedVoters) == 1 || wasOneOfTwo
}

// UnusedWALDir returns a directory that has a running member's WAL, and that its next start would
// not use.
func UnusedWALDir(v view.View, s view.MemberState) string {
	in, dirs := view.InstallationOn(v, s.Host), v.HostOrZero(s.Host).Facts.Dirs
	next := cmp.Or(in.NextWALDir, in.NextDataDir)
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		if who, err := view.Identify(dirs[dir].WALHead); err != nil || who != s.Owner {
			continue
		}
		target := cmp.Or(dirs[dir].WALLink, v.RealPath(s.Host, dir))
		isUsedByName := dir == next || config.LogIn(dir) == next
		isUsedByLink := target == next || target == config.LogIn(next)
		if !isUsedByName && !isUsedByLink {
			return dir
		}
	}
	return ""
}
