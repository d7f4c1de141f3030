package engine

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

func writeLeaderKeys(ctx context.Context, s *observe.Site, a plan.WriteLeaderKeys, v view.View) error {
	c, err := s.VoterFor(ctx, v, 0)
	if err != nil {
		return err
	}
	lease, err := c.Lease().Grant(ctx, int64(plan.LeaderKeyTTL/time.Second))
	if err != nil {
		return err
	}
	for _, state := range a.States {
		if state.Leader == "" {
			_, err = c.KV().Delete(ctx, state.LeaderKey())
		} else {
			_, err = c.KV().Put(ctx, state.LeaderKey(), state.Leader, clientv3.WithLease(lease.ID))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", state.LeaderKey(), err)
		}
	}
	return nil
}

// replanPatroniKeys plans again if a plan writes Patroni's keys, because its safeguards may have
// waited for the end of a demotion since it was made. It returns ErrPlanChanged if the keys are
// then not those of the plan that the user has seen.
func (r *Runner) replanPatroniKeys(p plan.Procedure, pl, seen plan.Plan, v view.View) (plan.Plan, error) {
	if len(plan.PatroniStates(pl)) == 0 {
		return pl, nil
	}
	now, err := r.initialPlan(p, v)
	if err != nil {
		return pl, err
	}
	if s, found := plan.UnannouncedState(now, seen); found {
		return now, fmt.Errorf("%w during the wait for confirmation or for the lock: Patroni's keys in %s would get other values, "+
			"with the leader %s; check the new plan, and run the same command again", ErrPlanChanged, s.Prefix, plan.OrNone(s.Leader))
	}
	return now, nil
}
