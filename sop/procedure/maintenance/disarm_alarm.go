package maintenance

import (
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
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
		return plan.Plan{}, guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	var steps []plan.Step
	for _, a := range view.ActiveAlarms(v) {
		steps = append(steps, procedure.DisarmStep(v, a))
	}
	return step.UnlessDone(plan.Plan{
		Needs: guard.ClusterServes(guard.EveryVoterAnswers(), procedure.AlarmCausesGone()),
		// A member that does not answer may have an alarm that no other member reports.
		Reached: []plan.Safeguard{guard.CredentialsValid(), guard.QuorumHolds()},
		Stages:  procedure.StageIfAny("disarm", steps...),
	}, v), nil
}
