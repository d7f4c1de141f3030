package procedure

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// DisarmAlarm disarms only the alarms whose cause is gone. Any other alarm would be raised
// again by the next write, or disarming it would hide a corrupt member.
type DisarmAlarm struct{}

// String implements Procedure.
func (p DisarmAlarm) String() string { return "alarm:disarm" }

// Traits implements plan.HasTraits.
func (p DisarmAlarm) Traits() plan.ProcedureTraits { return plan.ProcedureTraits{IgnoresClients: true} }

// Asks implements ScopeWidener: it needs the members' hashes to judge a CORRUPT alarm.
func (p DisarmAlarm) Asks(s *view.Scope) { s.Hash = true }

// Plan implements Procedure.
func (p DisarmAlarm) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, statusHint())
	}
	var steps []plan.Step
	for _, a := range view.ActiveAlarms(v) {
		steps = append(steps, disarmStep(v, a))
	}
	return step.UnlessDone(plan.Plan{
		Needs: guard.ClusterServes(guard.EveryVoterAnswers(), alarmCausesGone()),
		// A member that does not answer may have an alarm that no other member reports.
		Reached: []plan.Safeguard{guard.CredentialsValid(), guard.QuorumHolds()},
		Stages:  stageIfAny("disarm", steps...),
	}, v), nil
}

// disarmStep returns the step that disarms one alarm.
func disarmStep(v view.View, a view.Alarm) plan.Step {
	return plan.Step{
		ID:    plan.StepDisarmAlarm,
		Title: "disarm " + a.Kind,
		Host:  HostOfID(v, a.Member),
		Needs: []plan.Safeguard{
			guard.QuorumHolds(),
			guard.OneCluster(),
			guard.EveryVoterAnswers(),
			alarmCausesGone(),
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

// alarmCausesGone requires that the causes of all alarms are gone.
func alarmCausesGone() plan.Safeguard {
	return plan.Check(safeguard.AlarmCause, func(v view.View) error { return firstAlarmCause(v, view.ActiveAlarms(v)) })
}
