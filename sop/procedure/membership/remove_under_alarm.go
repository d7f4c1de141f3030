package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// isCorrupt reports whether the data of the member on a host is proven to be corrupt.
func isCorrupt(v view.View, h string) bool { return view.DivergenceEvidence(v, h) != nil }

// obsoleteAlarms returns the CORRUPT alarms of former members, and of the voter on a host if it is
// dead. If it is proven to be corrupt it returns all, because a corrupt leader blames the others.
// They are disarmed once that voter is removed.
func obsoleteAlarms(v view.View, name string) []view.Alarm {
	alarms := procedure.AlarmsOfKind(v, "CORRUPT")
	if isCorrupt(v, name) {
		return alarms
	}
	m, listed := v.At(name)
	isDeadVoter := listed && !m.Learner && !v.Alive(m)
	return slices.DeleteFunc(alarms, func(a view.Alarm) bool {
		_, isOfMember := v.ByID(a.Member)
		isOfDeadVoter := isDeadVoter && a.Member == m.ID
		return a.Member == 0 || (isOfMember && !isOfDeadVoter)
	})
}

// safeguardsUnderAlarm adjusts needs so that the member on a host can be removed under the obsolete
// alarms, provided that they can be disarmed afterwards. Under any other alarm, the refusal
// explains why the member is not removed.
func safeguardsUnderAlarm(v view.View, h string, obsolete []view.Alarm, needs []plan.Safeguard) []plan.Safeguard {
	needs = procedure.ReplaceSafeguards(needs, noAlarmUnlessProved(h, obsolete))
	if len(obsolete) == 0 {
		return needs
	}
	m, _ := v.At(h)
	return append(needs, othersAgreeOnHash(m.ID, obsolete))
}

// withoutPostgresLeader drops the safeguard that cannot hold under a CORRUPT alarm, when etcd serves
// no clients and PostgreSQL has no leader. That safeguard is checked again before Patroni is
// reloaded.
func withoutPostgresLeader(needs []plan.Safeguard) []plan.Safeguard {
	return procedure.WithoutSafeguard(needs, "postgres-sound")
}

// sameHashExcept is like guard.SameHash, but ignores the member on one host, whose data is proven to be
// corrupt.
func sameHashExcept(name string) plan.Safeguard {
	return guard.IgnoringReports(guard.SameHash(), func(_ view.View, l view.Look) bool { return l.Host == name })
}

// noAlarmExcept is like guard.NoAlarm, but ignores the alarms in known, which are about members that
// are being removed or have been removed.
func noAlarmExcept(known []view.Alarm) plan.Safeguard {
	isKnown := func(alarm string) bool { return slices.Contains(known, view.ParseAlarm(alarm)) }
	s := guard.NoAlarm()
	noAlarm := s.Holds
	s.Holds = func(v view.View) error {
		v.Looks = slices.Clone(v.Looks)
		for i, l := range v.Looks {
			v.Looks[i].Alarms = slices.DeleteFunc(slices.Clone(l.Alarms), isKnown)
		}
		return noAlarm(v)
	}
	return s
}

// noAlarmUnlessProved is like noAlarmExcept. If the member responds, its refusal also explains
// what is missing to prove that the member's data is corrupt.
func noAlarmUnlessProved(name string, known []view.Alarm) plan.Safeguard {
	s := noAlarmExcept(known)
	noAlarm := s.Holds
	s.Holds = func(v view.View) error {
		err := noAlarm(v)
		r, refused := errors.AsType[*plan.Refusal](err)
		m, listed := v.At(name)
		answers := listed && v.Alive(m)
		if !refused || !answers || !slices.ContainsFunc(v.Looks, view.Look.HasCorruptAlarm) {
			return err
		}
		found, hint := DescribeHashes(v, name)
		return &plan.Refusal{
			Host:  name,
			Found: strings.TrimSpace(r.Found) + "; " + found,
			Needed: "proof that this is the corrupt member: " +
				"a majority of voters with the same hash, and this member with a different one",
			Hint: hint,
			Show: show.Shell("etcdctl endpoint hashkv --cluster --rev=%s", show.Compacted()).On(v, name),
		}
	}
	return s
}

// DescribeHashes describes the voters' hashes when they do not prove that the member on a host is
// the corrupt one. The hint says how to get the proof.
func DescribeHashes(v view.View, name string) (found string, hint advice.Text) {
	compactHint := advice.Say("etcd cannot compact while this alarm is active: run %s, "+
		"immediately run %s, then run the same command again", advice.Etcdctl("alarm", "disarm"), advice.Compact())
	own := v.LookAt(name)
	var reports []string
	hashes := map[uint32]bool{}
	sameRange := true
	for _, m := range v.MembersByHost() {
		h, l := v.HostOf(m), v.LookOf(m.ID)
		evidence := view.DivergenceEvidence(v, h)
		switch {
		case m.Learner:
		case evidence != nil && h == name:
			return evidence.Error(), advice.Say("another alarm is raised too: %s", advice.Run(advice.TargetAlarmList))
		case evidence != nil:
			return evidence.Error(), advice.Say("remove that member instead: %s", advice.RemoveMember(h))
		case !l.Hashed:
			reports = append(reports, h+" has no hash")
			sameRange = false
		default:
			reports = append(reports,
				fmt.Sprintf("%s has %d for revisions %d to %d", h, l.Hash, max(l.HashSince, 0), l.HashTo))
			hashes[l.Hash] = true
			sameRange = sameRange && procedure.SameHashRange(l, own)
		}
	}
	found = "hashes at the last compacted revision: " + strings.Join(reports, ", ")
	switch {
	case len(hashes) == 0:
		return "no voter reports a hash at a compacted revision, " +
			"probably because nothing has been compacted yet", compactHint
	case !sameRange:
		return found, procedure.RestartForHashHint(v)
	case len(hashes) == 1:
		return found + "; the difference is in data that was written after that revision", compactHint
	}
	return found + "; no majority of voters has the same hash",
		advice.Say("restore a snapshot from before the corruption: %s", advice.Restore())
}

// othersAgreeOnHash checks that the alarms about a member can be disarmed once it is removed.
// Otherwise the removal would leave a cluster that accepts no writes.
func othersAgreeOnHash(id uint64, alarms []view.Alarm) plan.Safeguard {
	return plan.Check(safeguard.AlarmCause, func(v view.View) error {
		v.Members = slices.DeleteFunc(slices.Clone(v.Members), func(m view.Member) bool { return m.ID == id })
		v.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l view.Look) bool { return l.MemberID == id })
		return procedure.FirstAlarmCause(v, alarms)
	})
}
