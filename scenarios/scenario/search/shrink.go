package search

import "slices"

// Shrink replaces x by one of its smaller variants for as long as one of them still fails.
func Shrink[T any](x T, smaller func(T) []T, fails func(T) bool) T {
	for {
		variants := smaller(x)
		i := slices.IndexFunc(variants, fails)
		if i < 0 {
			return x
		}
		x = variants[i]
	}
}

// WithoutOne returns each list that lacks one of the items.
func WithoutOne[S ~[]E, E any](items S) (lists []S) {
	for i := range items {
		lists = append(lists, slices.Delete(slices.Clone(items), i, i+1))
	}
	return lists
}
