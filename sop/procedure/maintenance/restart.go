package maintenance

import (
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Restart is a rolling restart: one member at a time, followers first, and the leader
// last, after a leadership transfer.
//
// Its goal is that every process started after Since. That time is kept in the journal, so
// that an interrupted run resumes instead of starting over.
type Restart struct {
	Since time.Time     // processes that started before this are restarted
	Soak  time.Duration // how long each must run before the next is restarted
}

// String implements Procedure.
func (p Restart) String() string { return "restart" }

// Traits implements plan.HasTraits.
func (p Restart) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Awaits:         step.RunningMembersAnswer,
		IgnoresClients: true,
	}
}

// Asks implements ScopeWidener.
func (p Restart) Asks(s *view.Scope) { s.ToolsOnSubjectsOnly = true }

// Plan implements Procedure.
func (p Restart) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	return step.UnlessDone(plan.Plan{
		Needs:  append(guard.RollingSafeguards(guard.SpareHosts(v)...), procedure.AllMembersReachable()...),
		Stages: procedure.RestartStages(v, p.Since, p.Soak),
	}, v), nil
}
