package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"github.com/etcdrill/etcdrill/internal/wait"
)

// A client makes one call at a time, to one endpoint at a time. Only its own goroutine
// accesses it.
type client struct {
	load    *Load
	id      int
	random  *rand.Rand
	written int              // number of values generated so far
	known   map[string]int64 // last seen mod revision by key, for txns

	connection
	failures int // consecutive quick failures

	last    Standing // for a stale client; guarded by the load's mutex
	wrote   bool
	started chan struct{} // closed by the first acknowledged write
	lastErr error         // error of the last failed call
}

func newClient(l *Load, id int) *client {
	return &client{load: l, id: id, random: l.random(id), known: map[string]int64{}, connection: connect(l, id), started: make(chan struct{})}
}

// run is the main loop of a client that works on keys.
func (c *client) run(ctx context.Context) {
	defer c.close()
	for c.load.turn(ctx) {
		o := c.next()
		if c.do(ctx, &o) == nil {
			c.learn(&o)
		}
	}
}

// do makes a call and records it. After a failure it switches to the next endpoint.
func (c *client) do(ctx context.Context, o *Op) error {
	c.follow()
	v, err := c.call(ctx, o)
	if err == nil {
		c.failures = 0
		if o.Acked() {
			c.load.acknowledge(o.Revision)
			if !c.wrote {
				c.wrote = true
				close(c.started)
			}
		}
		return nil
	}
	c.lastErr = err
	c.failOver(v.answered && !IsLoginRejected(err))
	// After one quick failure, retry at once. After several in a row, back off to reduce the
	// load on the cluster and on this machine.
	if o.Return-o.Call >= connectBackoffMax {
		c.failures = 0
		return err
	}
	if c.failures++; c.failures > 1 {
		spread := time.Duration(c.random.Int64N(int64(connectBackoffMax - connectBackoff)))
		wait.SleepUnless(ctx, c.load.stopping, connectBackoff+spread)
	}
	return err
}

// next generates the next operation. The first is always a put, because Start waits for it.
func (c *client) next() Op {
	p := &c.load.spec.Profile
	kind := Put
	if c.written > 0 {
		kind = p.Mix.pick(c.random.Float64())
	}
	// Clients write their own keys and read those of all clients. Keys that all clients write
	// are used only if the profile sets SharedKeys.
	whose := c.id
	if kind == Get || kind == SerializableGet {
		whose = c.random.IntN(p.Clients)
	}
	o := Op{Client: c.id, Kind: kind, Key: fmt.Sprintf("%sc%d/k%d", c.load.spec.Prefix, whose, c.random.IntN(p.KeysPerClient))}
	if p.SharedKeys > 0 && c.random.IntN(2) == 0 {
		o.Key = fmt.Sprintf("%sshared/k%d", c.load.spec.Prefix, c.random.IntN(p.SharedKeys))
	}
	if kind == Txn {
		o.Expect = c.known[o.Key]
	}
	if kind == Put || kind == Txn {
		o.Value = c.value()
	}
	return o
}

// value returns a value that is unique among all writes.
func (c *client) value() string {
	c.written++
	return fmt.Sprintf("%d-%d-%d", c.id, c.written, c.load.spec.Seed)
}

// learn records the mod revision that the next txn on the key will expect.
func (c *client) learn(o *Op) {
	switch {
	case c.load.spec.Mix.Txn == 0 || o.Kind == SerializableGet:
	case o.Kind == Delete:
		c.known[o.Key] = 0
	case o.Acked():
		c.known[o.Key] = o.Revision
	default:
		c.known[o.Key] = o.ModRevision
	}
}

// call executes an operation and fills in its result. The call is logged before it is sent.
func (c *client) call(ctx context.Context, o *Op) (verdict, error) {
	ctx, cancel := context.WithTimeout(ctx, c.load.timeout())
	defer cancel()
	o.Endpoint = c.endpoint
	o.Call = c.load.Now()
	id := c.load.log.call(o)
	v := verdict{Fail, false} // nothing is sent without a connection
	etcd, err := c.dial(ctx)
	switch {
	case err == nil && ctx.Err() != nil: // authentication used up the call's timeout
		err, v.answered = fmt.Errorf("dial %s: %w", c.endpoint, ctx.Err()), true
	case err == nil:
		err = send(ctx, etcd, o)
		v = judge(err)
	}
	o.Return = c.load.Now()
	o.Outcome = v.outcome
	if err != nil {
		o.Error = err.Error()
	}
	c.load.log.reply(id, o)
	return v, err
}

// send sends the request for an operation and fills in the reply.
func send(ctx context.Context, etcd Etcd, o *Op) error {
	switch o.Kind {
	case Put:
		options := []clientv3.OpOption{clientv3.WithPrevKV()}
		if o.Lease != 0 {
			options = append(options, clientv3.WithLease(clientv3.LeaseID(o.Lease)))
		}
		r, err := etcd.Put(ctx, o.Key, o.Value, options...)
		if err != nil {
			return err
		}
		o.Revision = r.Header.Revision
		if r.PrevKv != nil {
			o.Prev, o.ModRevision = string(r.PrevKv.Value), r.PrevKv.ModRevision
		}
	case Get, SerializableGet:
		var options []clientv3.OpOption
		if o.Kind == SerializableGet {
			options = append(options, clientv3.WithSerializable())
		}
		r, err := etcd.Get(ctx, o.Key, options...)
		if err != nil {
			return err
		}
		o.Revision = r.Header.Revision
		if len(r.Kvs) > 0 {
			o.Value, o.ModRevision = string(r.Kvs[0].Value), r.Kvs[0].ModRevision
		}
	case Delete:
		r, err := etcd.Delete(ctx, o.Key, clientv3.WithPrevKV())
		if err != nil {
			return err
		}
		o.Revision = r.Header.Revision
		if len(r.PrevKvs) > 0 {
			o.Prev, o.ModRevision = string(r.PrevKvs[0].Value), r.PrevKvs[0].ModRevision
		}
	case Txn:
		return sendTxn(ctx, etcd, o)
	case Grant:
		r, err := etcd.Grant(once(ctx), o.TTL)
		o.TTL = 0 // the requested TTL is in the profile
		if err != nil {
			return err
		}
		o.Revision, o.Lease, o.TTL = r.Revision, int64(r.ID), r.TTL
	case KeepAlive:
		r, err := etcd.KeepAliveOnce(ctx, clientv3.LeaseID(o.Lease))
		if err != nil {
			return err
		}
		o.Revision, o.TTL = r.Revision, r.TTL
	case Revoke:
		r, err := etcd.Revoke(once(ctx), clientv3.LeaseID(o.Lease))
		if err != nil {
			return err
		}
		o.Revision = r.Header.Revision
	}
	return nil
}

func sendTxn(ctx context.Context, etcd Etcd, o *Op) error {
	r, err := etcd.Txn(ctx).
		If(clientv3.Compare(clientv3.ModRevision(o.Key), "=", o.Expect)).
		Then(clientv3.OpPut(o.Key, o.Value, clientv3.WithPrevKV())).
		Else(clientv3.OpGet(o.Key)).
		Commit()
	if err != nil {
		return err
	}
	if len(r.Responses) != 1 {
		return fmt.Errorf("txn has %d responses", len(r.Responses))
	}
	o.Revision, o.Done = r.Header.Revision, r.Succeeded
	if put := r.Responses[0].GetResponsePut(); put != nil && put.PrevKv != nil {
		o.Prev, o.ModRevision = string(put.PrevKv.Value), put.PrevKv.ModRevision
	}
	if get := r.Responses[0].GetResponseRange(); get != nil && len(get.Kvs) > 0 {
		o.Prev, o.ModRevision = string(get.Kvs[0].Value), get.Kvs[0].ModRevision
	}
	return nil
}

// A connection uses one endpoint at a time, and keeps its clients for earlier endpoints open.
type connection struct {
	load       *Load
	id         int // spreads connections over endpoints
	endpoint   string
	generation int // generation of the load's list when endpoint was chosen
	open       map[string]Etcd
	to         Dial
	fixed      []string // the only endpoints that a stale client knows; nil for other clients
	life       int      // how often a stale client was restarted
}

func connect(l *Load, id int) connection {
	list := l.list()
	return connection{load: l, id: id, endpoint: list[id%len(list)], open: map[string]Etcd{}, to: l.spec.Dial}
}

// list returns the current endpoints. The result is never empty.
func (c *connection) list() []string {
	if c.fixed != nil {
		return c.fixed
	}
	return c.load.list()
}

func (c *connection) dial(ctx context.Context) (Etcd, error) {
	c.closeBroken()
	if etcd, ok := c.open[c.endpoint]; ok {
		return etcd, nil
	}
	etcd, err := c.to(ctx, c.endpoint)
	if err != nil {
		return nil, err
	}
	c.open[c.endpoint] = etcd
	return etcd, nil
}

// closeBroken closes the clients for earlier endpoints that have lost their connection. gRPC would
// try to reconnect each of them fifty times a second.
func (c *connection) closeBroken() {
	for endpoint, etcd := range c.open {
		client, ok := etcd.(*clientv3.Client)
		if ok && endpoint != c.endpoint && client.ActiveConnection().GetState() == connectivity.TransientFailure {
			c.hangUp(endpoint)
		}
	}
}

// follow switches the endpoint after UseEndpoints was called, or when a periodic refresh has
// removed the current endpoint from the load's list.
func (c *connection) follow() {
	if c.fixed != nil {
		return
	}
	g, evenly := c.load.generation()
	if g == c.generation {
		return
	}
	c.generation = g
	list := c.load.list()
	if evenly || !slices.Contains(list, c.endpoint) {
		c.endpoint = list[c.id%len(list)]
	}
	c.forget(list)
}

// failOver switches to the next endpoint in the current list. It closes the connection if the
// call got no response, because after a partition TCP would keep the connection stalled for
// seconds after the host is back.
func (c *connection) failOver(answered bool) {
	if !answered {
		c.hangUp(c.endpoint)
	}
	list := c.list()
	if i := slices.Index(list, c.endpoint); i >= 0 {
		c.endpoint = list[(i+1)%len(list)]
	} else {
		c.endpoint = list[c.id%len(list)]
	}
	c.forget(list)
}

// forget closes the connections to endpoints that are not in list.
func (c *connection) forget(list []string) {
	for endpoint := range c.open {
		if !slices.Contains(list, endpoint) {
			c.hangUp(endpoint)
		}
	}
}

func (c *connection) hangUp(endpoint string) {
	if etcd, ok := c.open[endpoint]; ok {
		// An error from Close does not matter.
		etcd.Close()
		delete(c.open, endpoint)
	}
}

func (c *connection) close() {
	for _, etcd := range c.open {
		etcd.Close()
	}
}
