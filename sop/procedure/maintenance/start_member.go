package maintenance

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// StartMember starts members that are stopped, with the data that they have. It needs no
// quorum, so it also brings a whole cluster back. It refuses a member whose data is lost:
// one that returns without its log can make the cluster lose acknowledged writes.
type StartMember struct {
	Hosts []string // inventory names
}

// String implements Procedure.
func (p StartMember) String() string { return "startMember " + strings.Join(p.Hosts, ",") }

// Traits implements plan.HasTraits.
func (p StartMember) Traits() plan.ProcedureTraits { return plan.ProcedureTraits{IgnoresClients: true} }

// Plan implements Procedure.
func (p StartMember) Plan(v view.View) (plan.Plan, error) {
	pl, err := procedure.BeginRecoveryPlan(v, p.Hosts)
	if err != nil {
		return plan.Plan{}, err
	}
	procedure.AddStages(&pl, procedure.StartMembers(v, p.Hosts), procedure.AwaitMembers(v, p.Hosts))
	return step.UnlessDone(pl, v), nil
}

// StartMemberStep returns the step of a user's procedure that starts a member and waits until it serves.
func StartMemberStep(v view.View, h string) plan.Step {
	return plan.Step{
		ID:           plan.StepStart,
		Title:        "start etcd",
		Host:         h,
		Act:          step.StartUnit(v, h).Act,
		Until:        plan.All(guard.MemberComesUp(h), procedure.FollowsLeader(h), guard.CaughtUp(h)),
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}
}
