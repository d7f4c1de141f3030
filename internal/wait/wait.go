// Package wait pauses and polls, for as long as a context allows.
//
// Code that waits for a condition calls Poll, or Sleep in a loop of its own if it must also stop
// on an error. Nothing here reads the clock, so both work under testing/synctest.
package wait

import (
	"context"
	"time"
)

// Sleep waits for d. If ctx is done first, it returns the context's error.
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

// Poll calls check immediately, and then after each pause, until it returns nil. If ctx is done
// first, Poll returns the last error from check.
func Poll(ctx context.Context, pause time.Duration, check func() error) error {
	for {
		err := check()
		if err == nil || Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// WithTimeout runs call with a context that is canceled after d.
func WithTimeout[T any](ctx context.Context, d time.Duration, call func(context.Context) (T, error)) (T, error) {
	ctx, stop := context.WithTimeout(ctx, d)
	defer stop()
	return call(ctx)
}

// SleepUnless waits for d. It returns false if ctx is done or stop is closed first.
func SleepUnless(ctx context.Context, stop <-chan struct{}, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
	case <-stop:
	}
	return false
}
