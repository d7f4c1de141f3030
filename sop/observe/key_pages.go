package observe

import (
	"context"
	"iter"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
)

// KeysWithLeases yields the keys that begin with a prefix, in order, and holds only one page of them at a time. It
// reads their values too, because etcd 3.7 leaves the lease out of a keys-only read. The timeout is for each page.
func KeysWithLeases(
	ctx context.Context, kv clientv3.KV, timeout time.Duration, prefix string, options ...clientv3.OpOption,
) iter.Seq2[*mvccpb.KeyValue, error] {
	return func(yield func(*mvccpb.KeyValue, error) bool) {
		from := max(prefix, "\x00") // etcd rejects an empty key
		end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
		for limit := firstPageKeys; ; {
			page, err := wait.WithTimeout(ctx, timeout, func(ctx context.Context) (*clientv3.GetResponse, error) {
				return kv.Get(ctx, from, append([]clientv3.OpOption{end, clientv3.WithLimit(int64(limit))}, options...)...)
			})
			if err != nil {
				yield(nil, err)
				return
			}
			for _, found := range page.Kvs {
				if !yield(found, nil) {
					return
				}
				from = string(found.Key) + "\x00"
			}
			if !page.More {
				return
			}
			limit = nextPageKeys(page.Kvs)
		}
	}
}

const (
	firstPageKeys = 100
	mostPageKeys  = 10_000
	pageBytes     = 8 << 20
)

// nextPageKeys returns how many keys fit into a page, if they are like those of the last one.
func nextPageKeys(last []*mvccpb.KeyValue) int {
	size := 1
	for _, kv := range last {
		size += len(kv.Key) + len(kv.Value)
	}
	fitting := pageBytes * len(last) / size
	return max(1, min(fitting, 4*len(last), mostPageKeys))
}
