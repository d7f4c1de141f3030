package view

import (
	"reflect"
	"sync"
	"unsafe"
)

// Derivations are the results of Derive for one observation. The copies of a View share them.
type Derivations struct {
	results sync.Map // *derived by derivation
}

// A derivation is the type of a result, and the bytes of the View that it is computed from. Plans assume
// things by changing a field of a copy. With the bytes, no such field can be forgotten here.
type derivation struct {
	result reflect.Type
	from   [unsafe.Sizeof(View{})]byte
}

type derived[T any] struct {
	from   View // keeps the addresses in those bytes from being used again
	once   sync.Once
	result *T
}

// Derive calls compute once for a View and its unchanged copies. compute gets the View without Patroni's keys
// and the waivers. Nothing may change the result, or the elements of a slice or a map of the View afterwards.
func Derive[T any](v View, compute func(View) *T) *T {
	v.recovery = recoveryState{}
	v.WaivedSafeguards = nil
	if v.Derived == nil {
		return compute(v)
	}
	key := derivation{reflect.TypeFor[T](), *(*[unsafe.Sizeof(View{})]byte)(unsafe.Pointer(&v))}
	entry, isKnown := v.Derived.results.Load(key)
	if !isKnown {
		entry, _ = v.Derived.results.LoadOrStore(key, &derived[T]{from: v})
	}
	d := entry.(*derived[T])
	d.once.Do(func() { d.result = compute(d.from) })
	return d.result
}
