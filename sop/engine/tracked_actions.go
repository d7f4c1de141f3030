package engine

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// executeTracked executes the action of a step between the calls of its Tracker. finish is for after the next
// kill point, and returns the error of the action or of its record.
func (r *run) executeTracked(ctx context.Context, s plan.Step, v view.View) (answer string, finish func() error) {
	tracker := s.Tracker()
	if tracker.Begin != nil {
		if err := tracker.Begin(ctx, v); err != nil {
			return "", func() error { return err }
		}
	}
	err := r.sendWithToken(ctx, s.Act, func(ctx context.Context) (err error) {
		answer, err = perform.Execute(ctx, r.observer, r.certRule(), s.Act, v)
		return err
	})
	if err == nil && tracker.Succeed != nil {
		if !tracker.IsUrgent {
			return answer, tracker.Succeed
		}
		err = tracker.Succeed()
	}
	return answer, func() error { return err }
}

// WithClient calls a function with a client of one voter, which is logged in as the run is.
func WithClient(ctx context.Context, s *observe.Observer, v view.View, f func(context.Context, *clientv3.Client) error) error {
	conn, err := s.VoterFor(ctx, v, 0)
	if err != nil {
		return err
	}
	return perform.CallFunction(ctx, conn, plan.CallEtcd{Func: f})
}
