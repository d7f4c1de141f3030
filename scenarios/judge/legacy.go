package judge

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/moment"
)

// A Watch described an invariant in earlier releases. No function takes or returns one.
type Watch struct {
	Name   string
	At     moment.At
	Always bool
	Look   func(ctx context.Context, h *handle, m moment.Moment, subject string) error

	_ struct{} // as in the releases, a literal needs field names
}
