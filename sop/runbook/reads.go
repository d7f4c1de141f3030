package runbook

import (
	"context"
	"fmt"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A reader adds keys, users and roles to a view, which has none. It reads them when a condition first asks,
// and keeps the answer until there is another observation or a change.
type reader struct {
	ctx  context.Context // conditions get none
	site *observe.Observer

	mu          sync.Mutex
	observation *view.Derivations // identifies the one that the answers belong to
	keysRead    map[keyQuery]func() (keyAnswer, error)
	authRead    func() (*view.AuthState, error)
}

// A keyQuery asks for keys. The answer has their leases only with withValues or onlyLeased.
type keyQuery struct {
	key                  string
	isPrefix, withValues bool
	onlyLeased           bool // for a prefix
	most                 int  // how many keys the answer may hold; 0 for all
}

type keyAnswer struct {
	first []*mvccpb.KeyValue
	count int // of all keys that match
}

// keysNamed is how many keys a message names.
const keysNamed = 8

// below asks for the names of the keys that begin with a prefix.
func below(prefix string) keyQuery { return keyQuery{key: prefix, isPrefix: true} }

// countBelow asks for the number of those keys, and for the first few names.
func countBelow(prefix string) keyQuery {
	return keyQuery{key: prefix, isPrefix: true, most: keysNamed}
}

// leasedBelow is countBelow for the keys that have a lease.
func leasedBelow(prefix string) keyQuery {
	return keyQuery{key: prefix, isPrefix: true, onlyLeased: true, most: keysNamed}
}

// oneKey asks for a key, with its value and its lease.
func oneKey(key string) keyQuery { return keyQuery{key: key, withValues: true} }

func newReader(ctx context.Context, site *observe.Observer) *reader {
	return &reader{ctx: etcdclient.ForbidChanges(ctx), site: site}
}

// forget is called at each change.
func (r *reader) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keysRead = nil
}

// follow forgets the answers that belong to another observation than v. The caller holds mu.
func (r *reader) follow(v view.View) {
	observation := v.Derived
	if r.keysRead != nil && r.observation == observation {
		return
	}
	r.observation = observation
	r.keysRead = map[keyQuery]func() (keyAnswer, error){}
	r.authRead = sync.OnceValues(func() (*view.AuthState, error) {
		ctx, stop := context.WithTimeout(r.ctx, r.site.Deadlines[plan.Acting])
		defer stop()
		return r.site.ReadAuth(ctx, v)
	})
}

func (r *reader) auth(v view.View) (*view.AuthState, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.follow(v)
	return r.authRead()
}

func (r *reader) keys(v view.View, q keyQuery) ([]*mvccpb.KeyValue, error) {
	found, err := r.answer(v, q)
	return found.first, err
}

func (r *reader) answer(v view.View, q keyQuery) (keyAnswer, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.follow(v)
	if r.keysRead[q] == nil {
		r.keysRead[q] = sync.OnceValues(func() (keyAnswer, error) { return r.readKeys(v, q) })
	}
	return r.keysRead[q]()
}

// valuesRead returns the single keys that have been read since the last change, with their values.
func (r *reader) valuesRead() (all []*mvccpb.KeyValue) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for q, read := range r.keysRead {
		if found, err := read(); err == nil && q == oneKey(q.key) {
			all = append(all, found.first...)
		}
	}
	return all
}

func (r *reader) readKeys(v view.View, q keyQuery) (found keyAnswer, _ error) {
	if !v.Linear {
		return found, fmt.Errorf("%s cannot be read, because the cluster has no quorum", q.key)
	}
	ctx, stop := context.WithTimeout(r.ctx, r.site.Deadlines[plan.Acting])
	defer stop()
	voter, err := r.site.VoterFor(ctx, v, 0)
	if err != nil {
		return found, fmt.Errorf("%s cannot be read: %w", q.key, err)
	}
	if q.onlyLeased {
		found, err = r.readLeased(voter.KV(), q)
	} else {
		found, err = readRange(ctx, voter.KV(), q)
	}
	if err != nil {
		return keyAnswer{}, fmt.Errorf("%s cannot be read: %w", q.key, engine.ExplainedError{Err: err})
	}
	return found, nil
}

func readRange(ctx context.Context, kv clientv3.KV, q keyQuery) (keyAnswer, error) {
	options := []clientv3.OpOption{clientv3.WithLimit(int64(q.most))}
	if q.isPrefix {
		options = append(options, clientv3.WithPrefix())
	}
	if !q.withValues {
		options = append(options, clientv3.WithKeysOnly())
	}
	reply, err := kv.Get(ctx, q.key, options...)
	if err != nil {
		return keyAnswer{}, err
	}
	return keyAnswer{first: reply.Kvs, count: int(reply.Count)}, nil
}

func (r *reader) readLeased(kv clientv3.KV, q keyQuery) (found keyAnswer, _ error) {
	for key, err := range observe.KeysWithLeases(r.ctx, kv, r.site.Deadlines[plan.Acting], q.key) {
		if err != nil {
			return found, err
		}
		if key.Lease == 0 {
			continue
		}
		found.count++
		if len(found.first) < q.most {
			found.first = append(found.first, &mvccpb.KeyValue{Key: key.Key, Lease: key.Lease})
		}
	}
	return found, nil
}
