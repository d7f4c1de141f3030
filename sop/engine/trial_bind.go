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
func (ts trialStarter) tryBindsBefore(ctx context.Context, v view.View, a plan.Act) error {
	if e, _ := plan.EffectOf[plan.ChangesMember](a, v); e.Change != plan.JoinsAsLearner {
		return nil
	}
	for _, e := range plan.MembersThat(plan.JoinsAsLearner, ts.plan.Steps(), v) {
		if !isReadyToJoin(v, e.Host) {
			continue
		}
		if err := ts.tryBind(ctx, v, e.Host); err != nil {
			return err
		}
	}
	return nil
}

func isReadyToJoin(v view.View, name string) bool {
	_, listed := v.At(name)
	return !listed && v.HostOrZero(name).Facts.Etcd.Version != ""
}

func (ts trialStarter) tryBind(ctx context.Context, v view.View, name string) error {
	tried, err := ts.observer.RunTrial(ctx, v, name, guard.BindTrial(v, name))
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil { // the steps on that host report it
		tried = host.Tried{Status: host.TrialImpossible, Said: err.Error()}
	}
	result := guard.BindResult(tried)
	if result.Unchecked != "" {
		detail := "it is not known whether etcd can bind its addresses on " + name + ": " + result.Unchecked
		return ts.record(journal.Record{State: journal.Warned, Host: name, Detail: detail})
	}
	if result.Found == "" {
		return nil
	}
	_, err = ts.checkerFor(plan.Plan{}).check(ctx, []plan.Safeguard{guard.FailedBind(name, result)}, v, name)
	return err
}
