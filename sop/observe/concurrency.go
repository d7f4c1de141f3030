package observe

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdrill/etcdrill/sop/internal/system/platform"
)

// MaxParallelHosts is the most hosts that are observed or changed in parallel.
const MaxParallelHosts = 64

// ParallelHosts is MaxParallelHosts, or less under a low limit of open files. The probes of one host take
// about two dozen files, and half of the limit is for idle connections.
func ParallelHosts() int { return min(MaxParallelHosts, max(1, platform.OpenFileLimit()/48)) }

// MaxParallelRequests bounds the requests for the keys of many scopes.
const MaxParallelRequests = 64

// readEach makes a request for each of some prefixes, each with a timeout of its own. It gives up at the
// first failure.
func readEach[T any](ctx context.Context, timeout time.Duration, prefixes []string,
	read func(ctx context.Context, prefix string) (T, error),
) ([]T, error) {
	results := make([]T, len(prefixes))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(MaxParallelRequests)
	for i, prefix := range prefixes {
		reads.Go(func() (err error) {
			if err := ctx.Err(); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			results[i], err = read(ctx, prefix)
			return err
		})
	}
	return results, reads.Wait()
}

// ForEachHost calls look for the numbers below n in order, and reports progress. After ctx has ended it
// calls skip instead. All calls of a site share ParallelHosts places, so look must not call ForEachHost.
// The wait for a place counts against no timeout.
func (s *Observer) ForEachHost(ctx context.Context, n int, look, skip func(i int)) {
	var next atomic.Int64
	var mu sync.Mutex
	done := 0
	var wg sync.WaitGroup
	for range min(n, cap(s.hostPlaces)) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if ctx.Err() != nil {
					skip(i)
					continue
				}
				s.hostPlaces.Acquire()
				look(i)
				s.hostPlaces.Release()
				mu.Lock()
				if done++; s.Progress != nil {
					s.Progress(done, n)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
}

// inBackground starts a call, and returns a function that waits for its result.
func inBackground[T any](wg *sync.WaitGroup, call func() T) func() T {
	var result T
	done := make(chan struct{})
	wg.Go(func() {
		defer close(done)
		result = call()
	})
	return func() T {
		<-done
		return result
	}
}
