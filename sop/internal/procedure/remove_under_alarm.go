package procedure

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// sameHashExcept is like guard.SameHash, but ignores the member on one host, whose data is proven to be
// corrupt.
func sameHashExcept(name string) plan.Safeguard {
	s := guard.SameHash()
	same := s.Holds
	s.Holds = func(v view.View) error {
		v.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l view.Look) bool { return l.Host == name })
		return same(v)
	}
	return s
}

// noAlarmExcept is like guard.NoAlarm, but ignores the alarms in known, which are about members that
// are being removed or have been removed.
func noAlarmExcept(known []view.Alarm) plan.Safeguard {
	s := guard.NoAlarm()
	quiet := s.Holds
	s.Holds = func(v view.View) error {
		v.Looks = slices.Clone(v.Looks)
		for i, l := range v.Looks {
			v.Looks[i].Alarms = slices.DeleteFunc(slices.Clone(l.Alarms), func(a string) bool { return slices.Contains(known, view.ParseAlarm(a)) })
		}
		return quiet(v)
	}
	return s
}

// obsoleteAlarms returns the CORRUPT alarms of former members, and of the voter on a host if it is
// dead. If it is proven to be corrupt it returns all, because a corrupt leader blames the others.
// They are disarmed once that voter is removed.
func obsoleteAlarms(v view.View, name string) []view.Alarm {
	m, listed := v.At(name)
	lost := listed && !m.Learner && (!v.Alive(m) || view.DivergenceEvidence(v, name) != nil)
	return slices.DeleteFunc(view.ActiveAlarms(v), func(a view.Alarm) bool {
		_, member := v.ByID(a.Member)
		return a.Kind != "CORRUPT" || view.DivergenceEvidence(v, name) == nil && (a.Member == 0 || member && !(lost && a.Member == m.ID))
	})
}

// safeguardsUnderAlarm adjusts needs so that the member on a host can be removed under the alarms in
// outlived, provided that they can be disarmed afterwards. Under any other alarm, the refusal
// explains why the member is not removed.
func safeguardsUnderAlarm(v view.View, name string, outlived []view.Alarm, needs []plan.Safeguard) []plan.Safeguard {
	needs = replaceSafeguards(needs, noAlarmUnlessProved(name, outlived))
	if len(outlived) == 0 {
		return needs
	}
	m, _ := v.At(name)
	return append(needs, othersAgreeOnHash(m.ID, outlived))
}

// withoutPostgresLeader drops the safeguard that cannot hold under a CORRUPT alarm, when etcd serves
// no clients and PostgreSQL has no leader. That safeguard is checked again before Patroni is
// reloaded.
func withoutPostgresLeader(needs []plan.Safeguard) []plan.Safeguard {
	return slices.DeleteFunc(needs, func(s plan.Safeguard) bool { return s.Name == "postgres-sound" })
}

// noAlarmUnlessProved is like noAlarmExcept. If the member responds, its refusal also explains
// what is missing to prove that the member's data is corrupt.
func noAlarmUnlessProved(name string, known []view.Alarm) plan.Safeguard {
	s := noAlarmExcept(known)
	quiet := s.Holds
	s.Holds = func(v view.View) error {
		err := quiet(v)
		var r *plan.Refusal
		m, listed := v.At(name)
		if !errors.As(err, &r) || !listed || !v.Alive(m) || !slices.ContainsFunc(v.Looks, view.HasCorruptAlarm) {
			return err
		}
		found, hint := DescribeHashes(v, name)
		return &plan.Refusal{Host: name, Found: strings.TrimSpace(r.Found) + "; " + found, Needed: "proof that this is the corrupt member: " +
			"a majority of voters with the same hash, and this member with a different one", Hint: hint,
			Show: "etcdctl endpoint hashkv --cluster --rev=COMPACTED"}
	}
	return s
}

// DescribeHashes describes the voters' hashes when they do not prove that the member on a host is
// the corrupt one. The hint says how to get the proof.
func DescribeHashes(v view.View, name string) (found, hint string) {
	const compacted = "etcd cannot compact while this alarm is active: run etcdctl alarm disarm, immediately run compact -keep=N, " +
		"then run the same command again"
	own := v.LookAt(name)
	var told []string
	hashes, alike := map[uint32]bool{}, true
	for _, m := range view.MembersByHost(v) {
		h, l := v.HostOf(m), v.LookOf(m.ID)
		wrong := view.DivergenceEvidence(v, h)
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
		return found, restartForHashHint
	case len(hashes) == 1:
		return found + "; the difference is in data that was written after that revision", compacted
	}
	return found + "; no majority of voters has the same hash", "restore a snapshot from before the corruption: restore FILE"
}

// othersAgreeOnHash checks that the alarms about a member can be disarmed once it is removed.
// Otherwise the removal would leave a cluster that accepts no writes.
func othersAgreeOnHash(id uint64, alarms []view.Alarm) plan.Safeguard {
	return plan.Safeguard{Name: "alarm-cause", Show: "alarm:list",
		Holds: func(v view.View) error {
			v.Members = slices.DeleteFunc(slices.Clone(v.Members), func(m view.Member) bool { return m.ID == id })
			v.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l view.Look) bool { return l.MemberID == id })
			for _, a := range alarms {
				if err := AlarmCause(v, a); err != nil {
					return err
				}
			}
			return nil
		}}
}

// replaceStepSafeguards applies instead to the safeguards of each step.
func replaceStepSafeguards(steps []plan.Step, others ...plan.Safeguard) []plan.Step {
	for i := range steps {
		steps[i].Needs = replaceSafeguards(steps[i].Needs, others...)
	}
	return steps
}

// replaceSafeguards returns a copy of needs in which each safeguard in others replaces those with the
// same name.
func replaceSafeguards(needs []plan.Safeguard, others ...plan.Safeguard) []plan.Safeguard {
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
