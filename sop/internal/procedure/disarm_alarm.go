package procedure

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// DisarmAlarm disarms only the alarms whose cause is gone. Any other alarm would be raised
// again by the next write, or disarming it would hide a corrupt member.
type DisarmAlarm struct{}

// String implements Procedure.
func (p DisarmAlarm) String() string { return "alarm:disarm" }

func (p DisarmAlarm) traits() plan.ProcedureTraits { return plan.ProcedureTraits{IgnoresClients: true} }

// Asks implements ScopeWidener: it needs the members' hashes to judge a CORRUPT alarm.
func (p DisarmAlarm) Asks(s *view.Scope) { s.Hash = true }

// Plan implements Procedure.
func (p DisarmAlarm) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, "to diagnose the cluster: status")
	}
	pl := plan.Plan{
		Needs: []plan.Safeguard{guard.InventoryValid(), guard.NotManagedByKubeadm(), guard.CredentialsValid(), guard.QuorumHolds(), guard.OneCluster(), guard.ClusterIDAsRecorded(), guard.SameMemberList(), guard.EveryVoterAnswers(), alarmCausesGone()},
		// A member that does not answer may have an alarm that no other member reports.
		Reached: []plan.Safeguard{guard.CredentialsValid(), guard.QuorumHolds()},
	}
	var steps []plan.Step
	for _, a := range view.ActiveAlarms(v) {
		steps = append(steps, disarmStep(v, a))
	}
	if len(steps) > 0 {
		pl.Stages = []plan.Stage{{Title: "disarm", Steps: steps}}
	}
	return step.UnlessDone(pl, v), nil
}

// disarmStep returns the step that disarms one alarm.
func disarmStep(v view.View, a view.Alarm) plan.Step {
	return plan.Step{ID: plan.StepDisarmAlarm, Title: "disarm " + a.Kind, Host: HostOfID(v, a.Member), Act: plan.ClearAlarm{Alarm: a}, Until: isDisarmed(a), Patience: plan.Electing, Etcd: true, Hash: true,
		Needs: []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster(), guard.EveryVoterAnswers(), alarmCausesGone()}}
}

// HostOfID returns the host of the member with an ID, or "" if there is no such member.
func HostOfID(v view.View, id uint64) string {
	m, _ := v.ByID(id)
	return v.HostOf(m)
}

func isDisarmed(a view.Alarm) plan.Condition {
	return func(v view.View) error {
		if slices.Contains(view.ActiveAlarms(v), a) {
			return fmt.Errorf("alarm %s of member %s is raised", a.Kind, view.ID(a.Member))
		}
		return nil
	}
}

// alarmCausesGone requires that the causes of all alarms are gone.
func alarmCausesGone() plan.Safeguard {
	return plan.Safeguard{Name: "alarm-cause", Show: "alarm:list",
		Holds: func(v view.View) error {
			for _, a := range view.ActiveAlarms(v) {
				if err := AlarmCause(v, a); err != nil {
					return err
				}
			}
			return nil
		}}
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

// restartForHashHint is the hint for members that hashed different ranges of revisions.
const restartForHashHint = "etcd cannot compact while this alarm is active. After a restart, members hash the same range of revisions: " +
	"restart those that have not been restarted, one at a time (systemctl restart etcd), then compare again: etcdctl endpoint hashkv --cluster"

// AlarmsOfKind returns the raised alarms of one kind.
func AlarmsOfKind(v view.View, kind string) []view.Alarm {
	return slices.DeleteFunc(view.ActiveAlarms(v), func(a view.Alarm) bool { return a.Kind != kind })
}
