package engine

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// tryBindsBefore has etcd bind its addresses on every host that is yet to join, before a learner is added.
// It cannot come earlier, because the run may have installed that etcd.
func (r *run) tryBindsBefore(ctx context.Context, a plan.Act) error {
	if _, adds := a.(plan.AddLearner); !adds {
		return nil
	}
	for _, s := range r.plan.Steps() {
		add, adds := s.Act.(plan.AddLearner)
		if !adds || !isReadyToJoin(r.view, add.Host) {
			continue
		}
		if err := r.tryBind(ctx, add.Host); err != nil {
			return err
		}
	}
	return nil
}

func isReadyToJoin(v view.View, name string) bool {
	_, listed := v.At(name)
	return !listed && v.HostOrZero(name).Facts.Etcd.Version != ""
}

func (r *run) tryBind(ctx context.Context, name string) error {
	tried, err := r.observer.RunTrial(ctx, r.view, name, guard.BindTrial(r.view, name))
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil { // the steps on that host report it
		tried = host.Tried{Status: host.TrialImpossible, Said: err.Error()}
	}
	result := guard.BindResult(tried)
	if result.Unchecked != "" {
		detail := "it is not known whether etcd can bind its addresses on " + name + ": " + result.Unchecked
		return r.record(journal.Record{State: journal.Warned, Host: name, Detail: detail})
	}
	if result.Found == "" {
		return nil
	}
	_, err = r.withPlan(plan.Plan{}).checkSafeguards(ctx, []plan.Safeguard{guard.FailedBind(name, result)}, r.view, name)
	return err
}
