package ssh

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/host"
)

// The exit statuses of claim and require_token in act.sh.
const (
	statusClaimed   = 75
	statusUnclaimed = 76
)

// withTokenCheck returns a script that ends before its change unless the host's lock has the required token.
func (m *Machine) withTokenCheck(ctx context.Context, script string) string {
	token := host.RequiredToken(ctx, m.Name())
	if token == "" {
		return script
	}
	return quoteAll("require_token", host.LockPath, token) + "\n" + script
}

// lockError returns the error for a script that the host's lock has ended, and nil for any other.
func lockError(r reply) error {
	switch r.status {
	case statusClaimed:
		return fmt.Errorf("%w: %s", host.ErrClaimed, r.said)
	case statusUnclaimed:
		return host.ErrUnclaimed
	}
	return nil
}
