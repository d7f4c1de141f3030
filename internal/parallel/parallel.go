// Package parallel calls a function for all elements of a slice at the same time.
//
// Every call is made and waited for, even if another has failed, because a change on a host must
// not be abandoned halfway. The errors are in the order of the elements, whichever came first.
package parallel

import (
	"cmp"
	"errors"

	"golang.org/x/sync/errgroup"
)

// NoLimit lets all calls run at once.
const NoLimit = -1

// Each calls do for all elements at once, and joins the errors.
func Each[T any](all []T, do func(T) error) error { return errors.Join(Errors(NoLimit, all, do)...) }

// FirstError is like Each, but returns only the error of the first element that has one.
func FirstError[T any](all []T, do func(T) error) error { return cmp.Or(Errors(NoLimit, all, do)...) }

// Errors calls do for all elements, at most limit at a time, and returns the result of each call.
func Errors[T any](limit int, all []T, do func(T) error) []error {
	errs := make([]error, len(all))
	var calls errgroup.Group
	calls.SetLimit(limit)
	for i, one := range all {
		calls.Go(func() error {
			errs[i] = do(one)
			return nil
		})
	}
	_ = calls.Wait() // the errors are in errs
	return errs
}

// A Semaphore is a lock that as many goroutines hold at a time as its capacity allows. Unlike with a
// mutex, a holder may block for a long time.
type Semaphore chan struct{}

// Acquire blocks until the semaphore is free, and takes it.
func (b Semaphore) Acquire() { b <- struct{}{} }

// Release frees the semaphore. Only its holder may call it.
func (b Semaphore) Release() { <-b }
