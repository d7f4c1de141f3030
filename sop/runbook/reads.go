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
	keysRead    map[keyQuery]func() ([]*mvccpb.KeyValue, error)
	authRead    func() (*view.AuthState, error)
}

type keyQuery struct {
	key                  string
	isPrefix, withValues bool
}

// below asks for the names of the keys that begin with a prefix.
func below(prefix string) keyQuery { return keyQuery{key: prefix, isPrefix: true} }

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
	r.keysRead = map[keyQuery]func() ([]*mvccpb.KeyValue, error){}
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
	r.mu.Lock()
	defer r.mu.Unlock()
	r.follow(v)
	if r.keysRead[q] == nil {
		r.keysRead[q] = sync.OnceValues(func() ([]*mvccpb.KeyValue, error) { return r.readKeys(v, q) })
	}
	return r.keysRead[q]()
}

func (r *reader) readKeys(v view.View, q keyQuery) ([]*mvccpb.KeyValue, error) {
	if !v.Linear {
		return nil, fmt.Errorf("%s cannot be read, because the cluster has no quorum", q.key)
	}
	var options []clientv3.OpOption
	if q.isPrefix {
		options = append(options, clientv3.WithPrefix())
	}
	if !q.withValues {
		options = append(options, clientv3.WithKeysOnly())
	}
	ctx, stop := context.WithTimeout(r.ctx, r.site.Deadlines[plan.Acting])
	defer stop()
	voter, err := r.site.VoterFor(ctx, v, 0)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w", q.key, err)
	}
	reply, err := voter.KV().Get(ctx, q.key, options...)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w", q.key, engine.ExplainedError{Err: err})
	}
	return reply.Kvs, nil
}
