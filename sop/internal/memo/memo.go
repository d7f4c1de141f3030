// Package memo keeps the results of pure functions.
//
// Each observation reads the same files again, and each condition parses them again. With the
// content as the key, a result cannot be out of date, and all Sites of a process can share it.
package memo

import "sync"

// capacity limits the results that are kept for one function. It covers two files on each of a thousand
// hosts, before and after an edit.
const capacity = 4096

// Of returns a function that calls compute only for a key whose result it does not have.
// compute must depend on nothing but its key. Callers share a result, and must not change it.
func Of[K comparable, V any](compute func(K) (V, error)) func(K) (V, error) {
	return ByKey(func(key K) K { return key }, compute)
}

// ByKey is Of for an argument that is not comparable. Arguments with the same key must be equal.
func ByKey[A any, K comparable, V any](keyOf func(A) K, compute func(A) (V, error)) func(A) (V, error) {
	type result struct {
		value V
		err   error
	}
	var mu sync.Mutex
	results := map[K]result{}
	return func(argument A) (V, error) {
		key := keyOf(argument)
		mu.Lock()
		r, isKnown := results[key]
		mu.Unlock()
		if isKnown {
			return r.value, r.err
		}
		r.value, r.err = compute(argument)
		mu.Lock()
		defer mu.Unlock()
		if len(results) >= capacity {
			clear(results)
		}
		results[key] = r
		return r.value, r.err
	}
}
