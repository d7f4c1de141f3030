package observe

import (
	"context"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// TryReads returns v with the result of a linearizable read at each voter that has a leader. A member
// reports its status even if it applies nothing.
func (s *Observer) TryReads(ctx context.Context, v view.View) view.View {
	if !v.Linear || len(v.Alarms()) > 0 {
		return v
	}
	v.Looks = slices.Clone(v.Looks)
	var reads sync.WaitGroup
	for i := range v.Looks {
		l := &v.Looks[i]
		if !l.Answers() || l.Learner || l.Leader == 0 || l.Denied != "" {
			continue
		}
		reads.Go(func() {
			err := s.readKey(ctx, l.Endpoint)
			if err != nil { // an election fails the reads that are in progress
				err = s.readKey(ctx, l.Endpoint)
			}
			if isAuthError(err) {
				l.Denied = Explain(err)
			} else if err != nil {
				l.ReadProblem = Explain(err)
			}
		})
	}
	reads.Wait()
	return v
}

func (s *Observer) readKey(ctx context.Context, endpoint string) error {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	c, err := s.MemberConn(ctx, endpoint)
	if err != nil {
		return err
	}
	_, err = c.KV().Get(ctx, view.LockKey, clientv3.WithCountOnly())
	return err
}
