package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ErrNoNewConnections means that a member serves only the connections that it already has.
var ErrNoNewConnections = errors.New("its member accepts no new connection")

// checkNewConnections runs after a user's command, before the next host gets it. etcd reads its key at each
// handshake, so a command can lock out every client that connects later, while the run's own connection works.
func (r *run) checkNewConnections(ctx context.Context, a plan.Act) error {
	command, _ := plan.EffectOf[plan.Opaque](a, r.view)
	if command.Host == "" || !view.ReportOn(r.view, command.Host).Answers() {
		return nil
	}
	return r.retry(ctx, func() (final bool, err error) {
		v, err := r.observer.Observe(ctx, view.Scope{ServedCerts: true})
		if err != nil {
			return true, err
		}
		if problem := view.ReportOn(v, command.Host).HandshakeProblem; problem != "" {
			return false, fmt.Errorf("after the command on %s, %w: %s", command.Host, ErrNoNewConnections, problem)
		}
		return true, nil
	}, r.reportRetry)
}
