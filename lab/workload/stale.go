package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/internal/wait"
)

// stalePause is the pause between two calls of a stale client, which only has to stay
// connected.
const stalePause = 50 * time.Millisecond

// newStale returns a client that is fixed to the current endpoints.
func newStale(l *Load, id int) *client {
	c := newClient(l, id)
	c.settle()
	return c
}

// settle fixes the connection to the current endpoints until the stale clients are restarted.
func (c *connection) settle() {
	c.to, c.fixed = c.load.spec.DialStale, slices.Clone(c.load.list())
}

// runStale is the main loop of a stale client. It makes one call at a time.
func (c *client) runStale(ctx context.Context, call func(ctx context.Context) error) {
	defer c.close()
	for !c.load.over(ctx) {
		c.renew()
		err := call(ctx)
		c.load.standing(c, err == nil)
		if !wait.SleepUnless(ctx, c.load.stopping, stalePause) {
			return
		}
	}
}

// work makes one call on a key of the load.
func (c *client) work(ctx context.Context) error {
	o := c.next()
	err := c.do(ctx, &o)
	if err == nil {
		c.learn(&o)
	}
	return err
}

// hold returns a call that keeps one lease with an attached key alive. If the lease is lost,
// the next call grants a new one.
func (c *client) hold() func(ctx context.Context) error {
	var lease int64
	return func(ctx context.Context) error {
		if lease != 0 {
			alive := Op{Client: c.id, Kind: KeepAlive, Lease: lease}
			err := c.do(ctx, &alive)
			if errors.Is(err, rpctypes.ErrLeaseNotFound) {
				lease = 0
			}
			return err
		}
		grant := Op{Client: c.id, Kind: Grant, TTL: int64(c.load.spec.LeaseTTL / time.Second)}
		if err := c.do(ctx, &grant); err != nil {
			return err
		}
		put := Op{Client: c.id, Kind: Put, Key: fmt.Sprintf("%slease%d/held", c.load.spec.Prefix, c.id), Value: c.value(), Lease: grant.Lease}
		err := c.do(ctx, &put)
		if err == nil {
			lease = grant.Lease // otherwise the lease expires
		}
		return err
	}
}

// renew restarts a stale connection with the current endpoints if RestartStale was called
// since the connection last started.
func (c *connection) renew() {
	lives := c.load.lives()
	if c.fixed == nil || lives == c.life {
		return
	}
	c.life = lives
	c.close()
	clear(c.open)
	c.fixed = slices.Clone(c.load.list())
	c.endpoint = c.fixed[c.id%len(c.fixed)]
}

// RestartStale restarts the stale clients with the current endpoints, each after its call
// in flight.
func (l *Load) RestartStale() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reborn++
}

func (l *Load) lives() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reborn
}

// A Standing is the state of a stale client.
type Standing struct {
	Knows    []string // the client's endpoint list
	Endpoint string   // endpoint of the last call
	Served   bool     // whether the last call succeeded
}

// standing records the result of a stale client's last call.
func (l *Load) standing(c *client, served bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.last = Standing{Knows: c.fixed, Endpoint: c.endpoint, Served: served}
}

// Stale returns the states of the stale clients.
func (l *Load) Stale() []Standing {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []Standing
	for _, c := range l.stale {
		all = append(all, c.last)
	}
	return all
}
