package workload

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
)

// leaseKeys is how many keys a lease client attaches to each of its leases.
const leaseKeys = 3

// runLeases is the main loop of a lease client. It grants one lease after another, keeps each
// alive for a while, and then revokes it or lets it expire. It always uses the same keys, so
// they move from one lease to the next, sometimes before the old lease has expired.
func (c *client) runLeases(ctx context.Context) {
	defer c.close()
	for !c.load.over(ctx) {
		c.lease(ctx)
	}
}

func (c *client) lease(ctx context.Context) {
	ttl := c.load.spec.LeaseTTL
	grant := Op{Client: c.id, Kind: Grant, TTL: int64(ttl / time.Second)}
	if c.do(ctx, &grant) != nil {
		return
	}
	key := func(i int) string { return fmt.Sprintf("%slease%d/k%d", c.load.spec.Prefix, c.id, i) }
	for i := range leaseKeys {
		put := Op{Client: c.id, Kind: Put, Key: key(i), Value: c.value(), Lease: grant.Lease}
		if c.do(ctx, &put) != nil && c.load.over(ctx) {
			return
		}
	}
	// Use the granted TTL, which may be longer than the requested one.
	third := time.Duration(grant.TTL) * time.Second / 3
	for range 1 + c.random.IntN(3) {
		if !wait.SleepUnless(ctx, c.load.stopping, third) {
			return
		}
		alive := Op{Client: c.id, Kind: KeepAlive, Lease: grant.Lease}
		lost := c.do(ctx, &alive) != nil
		get := Op{Client: c.id, Kind: Get, Key: key(c.random.IntN(leaseKeys))}
		_ = c.do(ctx, &get) // the result is recorded in the history
		if lost {
			return
		}
	}
	if c.random.IntN(2) == 0 {
		return // the lease expires, or the next one takes over its keys
	}
	revoke := Op{Client: c.id, Kind: Revoke, Lease: grant.Lease}
	_ = c.do(ctx, &revoke)
	get := Op{Client: c.id, Kind: Get, Key: key(c.random.IntN(leaseKeys))}
	_ = c.do(ctx, &get)
}
