package observe

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// MaxParallelHosts bounds how many hosts are observed or changed in parallel, and so
// how many SSH connections are in use.
const MaxParallelHosts = 64

// forEachHost calls look for the numbers below n in order, MaxParallelHosts at a time, and
// reports progress. After ctx has ended it calls skip instead.
func (s *Site) forEachHost(ctx context.Context, n int, look, skip func(i int)) {
	var next atomic.Int64
	var mu sync.Mutex
	done := 0
	var wg sync.WaitGroup
	for range min(n, MaxParallelHosts) {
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

// InParallel calls do for all elements at once, and returns the error of the first that has one.
func InParallel[T any](all []T, do func(T) error) error {
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, one := range all {
		wg.Go(func() { errs[i] = do(one) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// WithTimeout runs call with a context that is canceled after d.
func WithTimeout[T any](ctx context.Context, d time.Duration, call func(context.Context) (T, error)) (T, error) {
	ctx, stop := context.WithTimeout(ctx, d)
	defer stop()
	return call(ctx)
}

// Sleep waits for d, or until ctx is done.
func Sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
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

// A Semaphore is a lock that one lane holds at a time. It is not a mutex, because its holder may
// block for a long time.
type Semaphore chan struct{}

// Acquire blocks until the semaphore is free, and takes it.
func (b Semaphore) Acquire() { b <- struct{}{} }

// Release frees the semaphore. Only its holder may call it.
func (b Semaphore) Release() { <-b }
