package sop

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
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

func (p ReplaceMember) traits() procedureTraits {
	return procedureTraits{changesVoters: inEveryView, newMembers: func(View) []string { return []string{p.New} }}
}

// Subjects implements MultiHost.
func (p ReplaceMember) Subjects() []string {
	if p.invalid() != nil {
		return nil
	}
	return []string{p.New, p.Old}
}

// Asks implements ScopeWidener: the plan depends on the members' hashes.
func (p ReplaceMember) Asks(s *Scope) { s.Hash = s.Hash || s.AllHosts }

func (p ReplaceMember) invalid() error {
	for _, h := range []string{p.Old, p.New} {
		if err := validHost(h); err != nil {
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
func (p ReplaceMember) Refuses(v View) error {
	if p.invalid() != nil || !v.Exists() || slices.Contains(v.Admin.Begun, p.String()) {
		return nil
	}
	m, voter := v.At(p.New)
	voter = voter && !m.Learner
	_, listed := v.At(p.Old)
	_, inFile := v.Wanted.Host(p.Old)
	_, known := v.Wanted.Host(p.New)
	switch {
	case voter && listed && known:
		return refuse("no-member-yet", p.New, "to remove the old member: removeMember "+p.Old, "the host is already a voter, member %s", ID(m.ID))
	case !listed && !inFile && !v.wasOurs(p.Old):
		return refuse("known-host", p.Old, "to list the members: status; to add a host: addMember "+p.New, "%s is not in the inventory and is not a member", p.Old)
	}
	return nil
}

// Plan implements Procedure.
func (p ReplaceMember) Plan(v View) (Plan, error) {
	if p.Old == p.New && validHost(p.Old) == nil {
		return Plan{}, refuse("valid-host", p.Old, fmt.Sprintf("to rebuild the member on the same host: removeMember %s, then addMember %s", p.Old, p.Old), "%s cannot replace itself", p.Old)
	}
	if err := cmp.Or(p.invalid(), v.named(p.Old), v.named(p.New)); err != nil {
		return Plan{}, refuse("valid-host", "", "write the hosts exactly as in the inventory", "%v", err)
	}
	if !v.Exists() {
		return Plan{}, v.nobody("to diagnose the cluster: status")
	}
	to := []string{p.New}
	for _, m := range v.Voters() {
		if h := v.HostOf(m); h != p.Old && h != p.New {
			to = append(to, h)
		}
	}
	wrong, common := v.provedWrong(p.Old), clusterNeeds(p.Old, p.New)
	_, listed := v.At(p.Old)
	var r relocation
	if wrong != nil {
		r = v.relocate(to, p.Stamp, p.Old)
	} else {
		r = v.relocate(to, p.Stamp)
	}
	if wrong != nil || !listed { // a removed member responds for another second, with its wrong hash
		common = instead(common, sameHashBut(p.Old))
	}
	if !listed {
		common = append(common, noMember(p.Old))
	}
	r.outlived = v.outlived(p.Old)
	common = v.underAlarm(p.Old, r.outlived, common)
	r.rest = slices.DeleteFunc(r.rest, func(h string) bool { return h != p.Old })
	r.drop = slices.DeleteFunc(r.drop, func(h string) bool { return h != p.Old }) // a learner on another host stays pending, which refuses the run
	if len(to) == 1 {
		r.clients = Looking
	}
	plan := r.plan(v)
	plan.Subjects = p.Subjects()
	plan.Needs = append(r.needs(v, common), plan.Needs...)
	if len(r.outlived) > 0 {
		plan.Needs = beforeServing(plan.Needs)
	}
	if wrong != nil {
		plan.Warnings = append(plan.Warnings, wrong.Error()+". It is removed first, and none of its data is copied")
	} else if slices.Contains(r.lost, p.Old) {
		plan.Warnings = append(plan.Warnings, "the member on "+p.Old+" does not answer: it is removed first, "+
			"and failure tolerance is reduced until the new member is promoted")
	} else if why := v.compared(v.Voters()); why != nil && len(r.come) > 0 && len(r.leave) > 0 && !v.large() { // with a large database, the run is refused instead
		plan.Warnings = append(plan.Warnings, found(why)+"; to compare the data first: compact -keep=N")
	}
	if _, listed := v.At(p.New); listed && len(r.leave) > 0 {
		plan.GiveUp = "removeMember " + p.New
	}
	return plan.ifOpen(v), nil
}

// sameHashBut is like sameHash, but ignores the member on one host, whose data is proven to be
// corrupt.
func sameHashBut(name string) Safeguard {
	s := sameHash()
	same := s.Holds
	s.Holds = func(v View) error {
		v.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l Look) bool { return l.Host == name })
		return same(v)
	}
	return s
}

// noAlarmBut is like noAlarm, but ignores the alarms in known, which are about members that
// are being removed or have been removed.
func noAlarmBut(known []Alarm) Safeguard {
	s := noAlarm()
	quiet := s.Holds
	s.Holds = func(v View) error {
		v.Looks = slices.Clone(v.Looks)
		for i, l := range v.Looks {
			v.Looks[i].Alarms = slices.DeleteFunc(slices.Clone(l.Alarms), func(a string) bool { return slices.Contains(known, parseAlarm(a)) })
		}
		return quiet(v)
	}
	return s
}

// outlived returns the CORRUPT alarms of former members, and of the voter on a host if it is
// dead. If it is proven to be corrupt it returns all, because a corrupt leader blames the others.
// They are disarmed once that voter is removed.
func (v View) outlived(name string) []Alarm {
	m, listed := v.At(name)
	lost := listed && !m.Learner && (!v.Alive(m) || v.provedWrong(name) != nil)
	return slices.DeleteFunc(v.raised(), func(a Alarm) bool {
		_, member := v.ByID(a.Member)
		return a.Kind != "CORRUPT" || v.provedWrong(name) == nil && (a.Member == 0 || member && !(lost && a.Member == m.ID))
	})
}

// underAlarm adjusts needs so that the member on a host can be removed under the alarms in
// outlived, provided that they can be disarmed afterwards. Under any other alarm, the refusal
// explains why the member is not removed.
func (v View) underAlarm(name string, outlived []Alarm, needs []Safeguard) []Safeguard {
	needs = instead(needs, noAlarmUnlessProved(name, outlived))
	if len(outlived) == 0 {
		return needs
	}
	m, _ := v.At(name)
	return append(needs, agreeWithout(m.ID, outlived))
}

// beforeServing drops the safeguard that cannot hold under a CORRUPT alarm, when etcd serves
// no clients and PostgreSQL has no leader. That safeguard is checked again before Patroni is
// reloaded.
func beforeServing(needs []Safeguard) []Safeguard {
	return slices.DeleteFunc(needs, func(s Safeguard) bool { return s.Name == "postgres-sound" })
}

// noAlarmUnlessProved is like noAlarmBut. If the member responds, its refusal also explains
// what is missing to prove that the member's data is corrupt.
func noAlarmUnlessProved(name string, known []Alarm) Safeguard {
	s := noAlarmBut(known)
	quiet := s.Holds
	s.Holds = func(v View) error {
		err := quiet(v)
		var r *Refusal
		m, listed := v.At(name)
		if !errors.As(err, &r) || !listed || !v.Alive(m) || !slices.ContainsFunc(v.Looks, Look.corrupt) {
			return err
		}
		found, hint := v.suspicion(name)
		return &Refusal{Host: name, Found: strings.TrimSpace(r.Found) + "; " + found, Needed: "proof that this is the corrupt member: " +
			"a majority of voters with the same hash, and this member with a different one", Hint: hint,
			Show: "etcdctl endpoint hashkv --cluster --rev=COMPACTED"}
	}
	return s
}

// suspicion describes the voters' hashes when they do not prove that the member on a host is
// the corrupt one. The hint says how to get the proof.
func (v View) suspicion(name string) (found, hint string) {
	const compacted = "etcd cannot compact while this alarm is active: run etcdctl alarm disarm, immediately run compact -keep=N, " +
		"then run the same command again"
	own := v.LookAt(name)
	var told []string
	hashes, alike := map[uint32]bool{}, true
	for _, m := range v.byHost() {
		h, l := v.HostOf(m), v.LookOf(m.ID)
		wrong := v.provedWrong(h)
		switch {
		case m.Learner:
		case wrong != nil && h == name:
			return wrong.Error(), "another alarm is raised too: alarm:list"
		case wrong != nil:
			return wrong.Error(), "remove that member instead: removeMember " + h
		case !l.Hashed:
			told, alike = append(told, h+" has no hash"), false
		default:
			told = append(told, fmt.Sprintf("%s has %d for revisions %d to %d", h, l.Hash, max(l.HashSince, 0), l.HashTo))
			hashes[l.Hash], alike = true, alike && l.HashSince == own.HashSince && l.HashTo == own.HashTo
		}
	}
	found = "hashes at the last compacted revision: " + strings.Join(told, ", ")
	switch {
	case len(hashes) == 0:
		return "no voter reports a hash at a compacted revision, probably because nothing has been compacted yet", compacted
	case !alike:
		return found, restartForHash
	case len(hashes) == 1:
		return found + "; the difference is in data that was written after that revision", compacted
	}
	return found + "; no majority of voters has the same hash", "restore a snapshot from before the corruption: restore FILE"
}

// agreeWithout checks that the alarms about a member can be disarmed once it is removed.
// Otherwise the removal would leave a cluster that accepts no writes.
func agreeWithout(id uint64, alarms []Alarm) Safeguard {
	return Safeguard{Name: "alarm-cause", Show: "alarm:list",
		Holds: func(v View) error {
			v.Members = slices.DeleteFunc(slices.Clone(v.Members), func(m Member) bool { return m.ID == id })
			v.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l Look) bool { return l.MemberID == id })
			for _, a := range alarms {
				if err := v.cause(a); err != nil {
					return err
				}
			}
			return nil
		}}
}

// insteadIn applies instead to the safeguards of each step.
func insteadIn(steps []Step, others ...Safeguard) []Step {
	for i := range steps {
		steps[i].Needs = instead(steps[i].Needs, others...)
	}
	return steps
}

// instead returns a copy of needs in which each safeguard in others replaces those with the
// same name.
func instead(needs []Safeguard, others ...Safeguard) []Safeguard {
	needs = slices.Clone(needs)
	for i, s := range needs {
		for _, o := range others {
			if s.Name == o.Name {
				needs[i] = o
			}
		}
	}
	return needs
}
