package judge

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
)

// WaitForRecovery waits until every intended member responds, all agree on a leader, and each can
// reach a quorum.
func (ev *Evidence) WaitForRecovery(ctx context.Context) error {
	const within = 60 * time.Second
	ctx, stop := context.WithTimeout(ctx, within)
	defer stop()
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	last := errors.New("no member was queried")
	for {
		err := ev.checkHealth(ctx, dial)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil { // otherwise err only names the request that the deadline cut short
			last = err
		}
		if rig.Pause(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("the cluster did not recover within %v after the last fault was removed: %w", within, last)
		}
	}
}

// checkHealth returns an error if a member does not respond or cannot reach a quorum, or if the
// members disagree on the leader.
func (ev *Evidence) checkHealth(ctx context.Context, dial workload.Dial) error {
	var ill []string
	leaders := map[uint64]bool{}
	for _, h := range ev.Members {
		leader, err := ev.Rig.LeaderOf(ctx, dial, h)
		if err == nil {
			leaders[leader] = true
			err = ev.Rig.CheckQuorum(ctx, dial, h)
		}
		if err != nil {
			ill = append(ill, fmt.Sprintf("the member on %s: %v", h, err))
		}
	}
	switch {
	case len(ill) > 0:
		return errors.New(strings.Join(ill, "; "))
	case len(leaders) != 1 || leaders[0]:
		return errors.New("the members do not agree on a leader")
	}
	return nil
}
