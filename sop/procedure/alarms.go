package procedure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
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
	return &plan.Refusal{
		Found:  fmt.Sprintf("alarm %q is unknown to etcdrill", a.Kind),
		Needed: "a NOSPACE or CORRUPT alarm",
		Hint: advice.Say("look the alarm up in etcd's release notes, remove its cause, then run: %s",
			advice.Etcdctl("alarm", "disarm")),
	}
}

// FirstAlarmCause returns the cause of the first alarm that still has one.
func FirstAlarmCause(v view.View, alarms []view.Alarm) error {
	for _, a := range alarms {
		if err := AlarmCause(v, a); err != nil {
			return err
		}
	}
	return nil
}

// MaxQuotaShare is the largest fraction of its quota that a database may take when NOSPACE is
// disarmed. etcd counts the total size, not the size in use.
const MaxQuotaShare = 0.9

// CheckQuotaRoom returns an error for the first database that is too close to its quota. Any such
// database would raise the alarm again.
func CheckQuotaRoom(v view.View) error {
	for _, m := range v.MembersByHost() {
		l := v.LookOf(m.ID)
		if !l.Answers() {
			continue // another safeguard reports this
		}
		if err := checkQuotaRoomOn(v, v.HostOf(m), l, QuotaOfMember(v, l)); err != nil {
			return err
		}
	}
	return nil
}

func checkQuotaRoomOn(v view.View, h string, l view.Look, quota int64) error {
	used := view.SizeInUse(v, l)
	limit := MaxQuotaShare * float64(quota)
	needed := fmt.Sprintf("at most %.0f %% of the quota", 100*MaxQuotaShare)
	switch {
	case quota == 0:
		return &plan.Refusal{
			Host:   h,
			Found:  "the quota is unknown, and the database size is " + textfmt.Bytes(l.DBSize),
			Needed: "a quota that can be read",
			Hint: advice.Say("make "+h+" reachable over SSH; or, ").
				Add("if its database is well below its quota: %s", advice.Etcdctl("alarm", "disarm")),
		}
	case float64(l.DBSize) <= limit:
		return nil
	case float64(SizeAfterDefrag(v, l)) <= limit:
		return &plan.Refusal{
			Host: h,
			Found: fmt.Sprintf("the database takes %s of the quota of %s, and %s of it is in use",
				textfmt.Bytes(l.DBSize), textfmt.Bytes(quota), textfmt.Bytes(used)),
			Needed: needed,
			Hint: advice.Say("release the unused space: %s; to free more, first run %s",
				defragEverything(), advice.Compact()),
		}
	}
	return &plan.Refusal{
		Host:   h,
		Found:  fmt.Sprintf("%s of the quota of %s is in use", textfmt.Bytes(used), textfmt.Bytes(quota)),
		Needed: needed,
		Hint: advice.Say("run %s, then %s. If that is not enough, delete keys, "+
			"or raise etcd_quota_backend_bytes in the inventory and run %s",
			advice.Compact(), defragEverything(), step.RollOutSettings(v)),
	}
}

// defragRemainder is the unused space that a defragmentation may leave: etcd's next commits free a few pages again.
const defragRemainder = 16 << 10

// SizeAfterDefrag returns the size to which a defragmentation is sure to shrink a member's database.
func SizeAfterDefrag(v view.View, l view.Look) int64 {
	return min(l.DBSize, view.SizeInUse(v, l)+defragRemainder)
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
	hint := advice.Say("remove the corrupt member first. It is the one whose hash at the last compacted revision "+
		"differs from the others': %s", show.Hashes().On(v, view.AnyHost))
	m, listed := v.ByID(a.Member)
	switch {
	case guard.HashesEqual(v) && (!listed || len(v.Voters()) > 1):
		return nil
	case a.Member == 0:
		return &plan.Refusal{
			Found:  "the members have different data, and no majority has the same hash",
			Needed: "proof of which member is corrupt",
			Hint:   hint,
		}
	case listed:
		h := v.HostOf(m)
		return &plan.Refusal{
			Host:   h,
			Found:  "member " + view.ID(a.Member) + " has different data than the others and is still a member",
			Needed: "a new member in its place, with a copy of the other members' data",
			Hint: hint.Add(". If it is this member: %s; without a spare host: %s, then %s",
				advice.Run(advice.TargetReplaceMember, h, "NEW"), advice.RemoveMember(h), advice.AddMember(h)),
		}
	}
	return checkRemainingHashes(v)
}

// checkRemainingHashes checks that the members that remain after a removal have the same hash at the
// same compacted revision.
func checkRemainingHashes(v view.View) error {
	members := v // a removed member still answers for about a second
	members.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l view.Look) bool {
		_, listed := v.ByID(l.MemberID)
		return !listed
	})
	if err := guard.SameHash().Holds(members); err != nil {
		return err
	}
	voters := v.Voters()
	for _, m := range voters {
		if l := v.LookOf(m.ID); !l.Hashed || !SameHashRange(l, v.LookOf(voters[0].ID)) {
			return &plan.Refusal{
				Host:   v.HostOf(m),
				Found:  "it is unknown whether this member has the same data as the others",
				Needed: "the same hash on all voters, at the same compacted revision",
				Hint:   RestartForHashHint(v),
			}
		}
	}
	return nil
}

// SameHashRange reports whether two members have hashed the same range of revisions.
func SameHashRange(a, b view.Look) bool { return a.HashSince == b.HashSince && a.HashTo == b.HashTo }

// RestartForHashHint is the hint for members that hashed different ranges of revisions.
func RestartForHashHint(v view.View) advice.Text {
	return advice.Say("etcd cannot compact while this alarm is active. "+
		"After a restart, members hash the same range of revisions: "+
		"restart those that have not been restarted, one at a time, with %s, then compare again: %s",
		show.Systemctl(v, view.AnyHost, "restart"), advice.Etcdctl("endpoint", "hashkv", "--cluster"))
}

// defragEverything advises to defragment every member, however little it would gain.
func defragEverything() advice.Command {
	return advice.Run(advice.TargetDefrag).WithValue(advice.FlagLeast, "0")
}

// NoAlarmButNoSpace allows no alarm other than NOSPACE, which compaction and defragmentation remedy.
func NoAlarmButNoSpace() plan.Safeguard {
	s := guard.NoAlarm()
	s.Holds = func(v view.View) error {
		for _, a := range v.Alarms() {
			if !strings.Contains(a, "NOSPACE") {
				return &plan.Refusal{
					Found:  "alarm raised: " + a,
					Needed: "no alarm other than NOSPACE",
					Hint:   advice.Say("find the corrupt member first: %s", advice.Run(advice.TargetAlarmList)),
				}
			}
		}
		return nil
	}
	return s
}

// DisarmStep returns the step that disarms one alarm.
func DisarmStep(v view.View, a view.Alarm) plan.Step {
	return plan.Step{
		ID:    plan.StepDisarmAlarm,
		Title: "disarm " + a.Kind,
		Host:  HostOfID(v, a.Member),
		Needs: []plan.Safeguard{
			guard.QuorumHolds(),
			guard.OneCluster(),
			guard.EveryVoterAnswers(),
			AlarmCausesGone(),
		},
		Act:          plan.ClearAlarm{Alarm: a},
		Until:        isDisarmed(a),
		Patience:     plan.Electing,
		WaitsForEtcd: true,
	}.Reading(fact.Hashes)
}

func isDisarmed(a view.Alarm) plan.Condition {
	return func(v view.View) error {
		if slices.Contains(view.ActiveAlarms(v), a) {
			return fmt.Errorf("alarm %s of member %s is raised", a.Kind, view.ID(a.Member))
		}
		return nil
	}
}

// AlarmCausesGone requires that the causes of all alarms are gone.
func AlarmCausesGone() plan.Safeguard {
	return plan.Check(safeguard.AlarmCause, func(v view.View) error { return FirstAlarmCause(v, view.ActiveAlarms(v)) })
}
