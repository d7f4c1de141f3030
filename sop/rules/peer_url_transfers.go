package rules

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withTransfersBeforePeerURLs moves the leadership away from a member before its peer URL changes. The
// followers send the renewals of leases to that URL of the leader, and Patroni's leader key has a lease.
func withTransfersBeforePeerURLs(pl plan.Plan, v view.View) plan.Plan {
	if len(v.Voters()) < 2 {
		return pl
	}
	pl.Stages = slices.Clone(pl.Stages)
	for i, stage := range pl.Stages {
		var steps []plan.Step
		for _, s := range stage.Steps {
			if update, _ := plan.EffectOf[plan.ChangesMember](s.Act, v); update.Change == plan.GetsPeerURL {
				m, _ := v.ByID(update.ID)
				listedAt := v.HostOf(m)
				transfer := procedure.TransferIfLeader(listedAt, s.Until, guard.QuorumHolds(), procedure.HasTransferee(listedAt))
				transfer.Until = plan.AnyOf(s.Until, procedure.OthersAgreeOnLeader(update.ID, update.Host))
				transfer.Host = update.Host
				steps = append(steps, transfer)
				s = step.WithSafeguards(s, guard.NotLeader(update.ID))
			}
			steps = append(steps, s)
		}
		pl.Stages[i].Steps = steps
	}
	return pl
}
