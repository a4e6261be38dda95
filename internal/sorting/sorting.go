// Package sorting sorts as package slices does, with less machine code.
//
// The compiler copies the whole algorithm of slices.SortFunc for each type of element, which adds
// about 12 kB to the binary. These functions share the one copy in package sort. They give the same
// order, ties included, and are somewhat slower. Use package slices for pointers, strings and ints,
// whose copies exist anyway, and where the time of a sort matters.
package sorting

import (
	"iter"
	"slices"
	"sort"
)

// Sort is like slices.SortFunc.
func Sort[E any](s []E, compare func(a, b E) int) {
	sort.Slice(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}

// SortStable is like slices.SortStableFunc.
func SortStable[E any](s []E, compare func(a, b E) int) {
	sort.SliceStable(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}

// Sorted is like slices.SortedFunc.
func Sorted[E any](seq iter.Seq[E], compare func(a, b E) int) []E {
	s := slices.Collect(seq)
	Sort(s, compare)
	return s
}

// SortedStable is like slices.SortedStableFunc.
func SortedStable[E any](seq iter.Seq[E], compare func(a, b E) int) []E {
	s := slices.Collect(seq)
	SortStable(s, compare)
	return s
}
