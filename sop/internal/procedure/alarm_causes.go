package procedure

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// AlarmsOfKind returns the raised alarms of one kind.
func AlarmsOfKind(v view.View, kind string) []view.Alarm {
	return slices.DeleteFunc(view.ActiveAlarms(v), func(a view.Alarm) bool { return a.Kind != kind })
}

// AlarmCause returns the cause of an alarm, or nil if the cause is gone.
func AlarmCause(v view.View, a view.Alarm) error {
	switch a.Kind {
	case "NOSPACE":
		return CheckQuotaRoom(v)
	case "CORRUPT":
		return corruptAlarmCause(v, a)
	}
	return &plan.Refusal{Found: fmt.Sprintf("alarm %q is unknown to etcdrill", a.Kind), Needed: "a NOSPACE or CORRUPT alarm", Hint: "look the alarm up in etcd's release notes, " +
		"remove its cause, then run: etcdctl alarm disarm"}
}

// MaxQuotaShare is the largest fraction of its quota that a database may take when NOSPACE is
// disarmed. etcd counts the total size, not the size in use.
const MaxQuotaShare = 0.9

// CheckQuotaRoom returns an error for the first database that is too close to its quota. Any such
// database would raise the alarm again.
func CheckQuotaRoom(v view.View) error {
	for _, m := range view.MembersByHost(v) {
		l, h := v.LookOf(m.ID), v.HostOf(m)
		if !l.Answers() {
			continue // another safeguard reports this
		}
		quota := QuotaOfMember(v, l)
		switch {
		case quota == 0:
			return &plan.Refusal{Host: h, Found: fmt.Sprintf("the quota is unknown, and the database size is %s", view.Bytes(l.DBSize)), Needed: "a quota that can be read", Hint: "make " + h + " reachable over SSH; or, " +
				"if its database is well below its quota: etcdctl alarm disarm"}
		case float64(l.DBSize) <= MaxQuotaShare*float64(quota):
			continue
		case float64(l.DBUsed) <= MaxQuotaShare*float64(quota):
			return &plan.Refusal{Host: h, Found: fmt.Sprintf("the database takes %s of the quota of %s, and %s of it is in use", view.Bytes(l.DBSize), view.Bytes(quota), view.Bytes(l.DBUsed)),
				Needed: fmt.Sprintf("at most %.0f %% of the quota", 100*MaxQuotaShare), Hint: "release the unused space: defrag -least=0; to free more, first run compact -keep=N"}
		}
		return &plan.Refusal{Host: h, Found: fmt.Sprintf("%s of the quota of %s is in use", view.Bytes(l.DBUsed), view.Bytes(quota)),
			Needed: fmt.Sprintf("at most %.0f %% of the quota", 100*MaxQuotaShare), Hint: "run compact -keep=N, then defrag -least=0. If that is not enough, " +
				"delete keys, or raise etcd_quota_backend_bytes in the inventory and run reloadConfig -settings -restart"}
	}
	return nil
}

// QuotaOfMember returns the quota that a member reports, or else the one in its configuration
// file. It returns zero if neither is known.
func QuotaOfMember(v view.View, l view.Look) int64 {
	if l.Quota > 0 {
		return l.Quota
	}
	return guard.QuotaOf(v, l.Host)
}

// corruptAlarmCause returns the reason why a CORRUPT alarm must stay raised. The alarm is disarmed
// if all voters have the same hash at their newest revision, or if its member has been removed
// and the others have the same hash at the last compacted revision.
func corruptAlarmCause(v view.View, a view.Alarm) error {
	const which = "remove the corrupt member first. It is the one whose hash at the last compacted revision differs from the others': " +
		"etcdctl endpoint hashkv --cluster --rev=COMPACTED"
	if _, listed := v.ByID(a.Member); guard.HashesEqual(v) && (!listed || len(v.Voters()) > 1) {
		return nil
	}
	if a.Member == 0 {
		return &plan.Refusal{Found: "the members have different data, and no majority has the same hash", Needed: "proof of which member is corrupt", Hint: which}
	}
	if m, ok := v.ByID(a.Member); ok {
		h := v.HostOf(m)
		return &plan.Refusal{Host: h, Found: fmt.Sprintf("member %s has different data than the others and is still a member", view.ID(a.Member)), Needed: "a new member in its place, with a copy of the other members' data",
			Hint: fmt.Sprintf("%s. If it is this member: replaceMember %s NEW; without a spare host: removeMember %s, then addMember %s", which, h, h, h)}
	}
	members := v // a removed member still answers for about a second
	members.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l view.Look) bool {
		_, member := v.ByID(l.MemberID)
		return !member
	})
	if err := guard.SameHash().Holds(members); err != nil {
		return err
	}
	var first *view.Look
	for _, m := range v.Voters() {
		l := v.LookOf(m.ID)
		if !l.Hashed || first != nil && (l.HashTo != first.HashTo || l.HashSince != first.HashSince) {
			return &plan.Refusal{Host: v.HostOf(m), Found: "it is unknown whether this member has the same data as the others", Needed: "the same hash on all voters, at the same compacted revision",
				Hint: restartForHashHint}
		}
		first = &l
	}
	return nil
}

// HostOfID returns the host of the member with an ID, or "" if there is no such member.
func HostOfID(v view.View, id uint64) string {
	m, _ := v.ByID(id)
	return v.HostOf(m)
}
