package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// probeWrite writes a temporary key through every live voter that is not on a host in except.
// Unlike a status request, a write needs a quorum. The key ends with the lock's lease, if there is one.
func probeWrite(ctx context.Context, s *observe.Observer, v view.View, except []string) error {
	key := view.LockKey + ".probe." + s.Self.Run
	voters := slices.DeleteFunc(v.LivingVoters(), func(m view.Member) bool { return slices.Contains(except, v.HostOf(m)) })
	leased := leaseOptions(s)
	return parallel.FirstError(voters, func(m view.Member) error {
		endpoint := v.LookOf(m.ID).Endpoint
		c, err := s.MemberConn(ctx, endpoint)
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Calling])
		defer stop()
		if err == nil {
			_, err = c.KV().Put(ctx, key, "probe", leased...)
		}
		if err == nil && leased == nil {
			_, err = c.KV().Delete(ctx, key)
		}
		if err != nil {
			return fmt.Errorf("write through %s: %w", endpoint, ExplainedError{err})
		}
		return nil
	})
}

// isTransient reports whether the error of a write may be transient: the request timed out, or the
// server was unavailable.
func isTransient(err error) bool {
	code := status.Code(err)
	if own := (rpctypes.EtcdError{}); errors.As(err, &own) {
		code = own.Code()
	}
	return code == codes.Unavailable || code == codes.DeadlineExceeded || errors.Is(err, context.DeadlineExceeded)
}

// advanceRaftLog appends an entry to the raft log, and leaves no key behind.
func advanceRaftLog(ctx context.Context, s *observe.Observer) error {
	c, err := s.AnyVoter(ctx)
	if err != nil {
		return fmt.Errorf("write to the cluster: %w", err)
	}
	_, err = wait.WithTimeout(ctx, s.Deadlines[plan.Calling], func(ctx context.Context) (*clientv3.DeleteResponse, error) {
		return c.KV().Delete(ctx, view.LockKey+".probe."+s.Self.Run)
	})
	if err != nil {
		return fmt.Errorf("write to the cluster: %w", err)
	}
	return nil
}

// probeVoters writes through every voter that will remain. A write that a voter forwards to a leader
// that has just gone fails only when the voter's own timeout expires. So transient errors are
// retried until the Electing timeout.
func (w waiter) probeVoters(ctx context.Context, v view.View, parting []string, waiting func(why string)) error {
	err := w.retry(ctx, func() (final bool, err error) {
		err = probeWrite(ctx, w.observer, v, parting)
		return err != nil && !isTransient(err), err
	}, func(why error) error {
		waiting(fmt.Sprintf("%v: retrying the write", why))
		return nil
	})
	if err == nil || ctx.Err() != nil {
		return err
	}
	return &plan.Refusal{
		Safeguard: safeguard.ProbeWrite,
		Found:     err.Error(),
		Needed:    "a successful write through every remaining voter",
		Show:      advice.Shell("etcdctl put " + view.LockKey + ".probe x"),
		Hint:      advice.Say("find out why this voter cannot write: %s", advice.Status()),
	}
}

// removesVoter reports whether an action removes a voter that counts toward the quorum, and
// returns its host. It reports false during an alarm, when a probe write would prove nothing;
// no other removal happens during an alarm.
func removesVoter(v view.View, a plan.Act) (name string, costs bool) {
	m, removes := rules.VoterRemovedBy(v, a)
	return plan.HostOfAct(a), removes && v.CountsForQuorum(m) && len(v.Alarms()) == 0
}
