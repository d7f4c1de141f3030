package observe

import (
	"context"
	"iter"
	"path"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// readLiveScopes adds the keys of every Patroni scope. It searches the whole
// key space, which also finds the scopes whose hosts are not known. A poll reuses the prefixes of that search.
func (s *Observer) readLiveScopes(ctx context.Context, v *view.View, scope view.Scope, last view.View) {
	if !v.Linear {
		return
	}
	if s.focus != nil {
		*v = s.withLiveScopes(ctx, *v, s.focus.Prefixes)
		return
	}
	known, wasRead := last.LiveScopes()
	var prefixes []string
	for _, k := range known {
		prefixes = append(prefixes, k.Prefix)
	}
	if !wasRead || scope.AllHosts {
		var err error
		if prefixes, err = s.findScopePrefixes(ctx, *v); err != nil {
			return
		}
	}
	*v = AddLiveScopes(ctx, s, *v, prefixes)
}

// findScopePrefixes returns the prefixes that have Patroni's key "initialize".
func (s *Observer) findScopePrefixes(ctx context.Context, v view.View) (prefixes []string, err error) {
	voter, err := s.VoterFor(ctx, v, 0)
	if err != nil {
		return nil, err
	}
	for kv, err := range s.keyNames(ctx, voter) {
		if err != nil {
			return nil, err
		}
		if prefix, name := path.Split(string(kv.Key)); name == "initialize" {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes, nil
}

// keyNames yields the keys that begin with a slash, as all of Patroni's do, without their values.
func (s *Observer) keyNames(ctx context.Context, member Etcd, options ...clientv3.OpOption) iter.Seq2[*mvccpb.KeyValue, error] {
	const keysPerPage = 10_000
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd("/"))
	options = append(options, end, clientv3.WithKeysOnly(), clientv3.WithLimit(keysPerPage))
	return func(yield func(*mvccpb.KeyValue, error) bool) {
		for from := "/"; ; {
			page, err := wait.WithTimeout(ctx, s.Deadlines[plan.Calling], func(ctx context.Context) (*clientv3.GetResponse, error) {
				return member.KV().Get(ctx, from, options...)
			})
			if err != nil {
				yield(nil, err)
				return
			}
			for _, kv := range page.Kvs {
				if !yield(kv, nil) {
					return
				}
				from = string(kv.Key) + "\x00"
			}
			if !page.More {
				return
			}
		}
	}
}

// AddLiveScopes returns v with the keys below some prefixes, and below those of the instances on its hosts. If
// any cannot be read, it adds none.
func AddLiveScopes(ctx context.Context, s *Observer, v view.View, prefixes []string) view.View {
	prefixes = append(prefixes, instancePrefixes(v)...)
	return s.withLiveScopes(ctx, v, slices.Compact(slices.Sorted(slices.Values(prefixes))))
}

func (s *Observer) withLiveScopes(ctx context.Context, v view.View, prefixes []string) view.View {
	voter, err := s.VoterFor(ctx, v, 0)
	if err != nil {
		return v
	}
	scopes, err := s.readKeysOfScopes(ctx, voter, prefixes)
	if err != nil {
		return v
	}
	return view.WithLiveScopes(v, scopes)
}

func (s *Observer) readKeysOfScopes(ctx context.Context, voter Etcd, prefixes []string) ([]view.ScopeKeys, error) {
	return readEach(ctx, s.Deadlines[plan.Calling], prefixes, func(ctx context.Context, prefix string) (view.ScopeKeys, error) {
		return readScopeKeys(ctx, voter, prefix)
	})
}

func instancePrefixes(v view.View) (prefixes []string) {
	for _, h := range v.Hosts {
		prefixes = append(prefixes, prefixesOn(h)...)
	}
	return prefixes
}

func prefixesOn(h view.HostView) (prefixes []string) {
	for _, i := range h.PatroniInstances() {
		if i.Prefix != "" {
			prefixes = append(prefixes, i.Prefix)
		}
	}
	return prefixes
}
