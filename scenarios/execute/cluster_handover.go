package execute

import (
	"context"
)

// HandOverCluster calls run in the background, which must run one scenario with the spec that it gets.
// It returns the scenario's cluster after the set-up. The context limits only that.
func HandOverCluster(ctx context.Context, spec PlaySpec, run func(context.Context, PlaySpec) error) (*Cluster, error) {
	ready, closed, ended := make(chan *Cluster, 1), make(chan struct{}), make(chan error, 1)
	spec.handOver = &handOver{ready, closed}
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer cancel()
		ended <- run(life, spec)
	}()
	select {
	case c := <-ready:
		c.down = func(context.Context) error {
			c.abandon()
			close(closed)
			return <-ended
		}
		return c, nil
	case err := <-ended:
		return nil, err
	case <-ctx.Done():
		cancel()
		close(closed)
		<-ended
		if len(ready) > 0 {
			_ = (<-ready).disconnect() // the interruption is the error
		}
		return nil, ctx.Err()
	}
}

// A handOver gives the cluster of a scenario to the caller of StartCluster. The scenario runs
// in the background, and waits after its set-up until the cluster is closed.
type handOver struct {
	ready  chan<- *Cluster
	closed <-chan struct{}
}

func (h *handOver) action(disks bool) Action {
	return Action{Name: "in use by the caller", Do: func(_ context.Context, ex *Executor) error {
		c, err := ex.cluster()
		if err != nil {
			return err
		}
		c.disks = disks
		h.ready <- c
		<-h.closed
		return nil
	}}
}
