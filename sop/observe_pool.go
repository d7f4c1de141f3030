package sop

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
)

// hostsAtOnce bounds how many hosts are observed or changed in parallel, and so
// how many SSH connections are in use.
const hostsAtOnce = 64

// eachHost calls look for the numbers below n in order, hostsAtOnce at a time, and
// reports progress. After ctx has ended it calls skip instead.
func (s *Site) eachHost(ctx context.Context, n int, look, skip func(i int)) {
	var next atomic.Int64
	var mu sync.Mutex
	done := 0
	var wg sync.WaitGroup
	for range min(n, hostsAtOnce) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if ctx.Err() != nil {
					skip(i)
					continue
				}
				look(i)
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

// inParallel calls do for all elements at once, and returns the error of the first that has one.
func inParallel[T any](all []T, do func(T) error) error {
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, one := range all {
		wg.Go(func() { errs[i] = do(one) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}
