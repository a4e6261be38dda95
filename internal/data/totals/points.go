package totals

import (
	"cmp"
	"slices"
	"sort"
)

// point is a value at a step.
type point[V any] struct {
	step  int32
	value V
}

// points is a sparse series. After settle, its steps are distinct and ascending.
type points[V any] []point[V]

func sum(a, b float32) float32   { return a + b }
func first(a, _ float64) float64 { return a }

// add appends a value or merges it into the last one, and returns the number of new points.
func (p *points[V]) add(step int, value V, merge func(V, V) V) int {
	all, n := *p, len(*p)
	if n > 0 && int(all[n-1].step) == step {
		all[n-1].value = merge(all[n-1].value, value)
		return 0
	}
	if n == cap(all) { // append would double the capacity
		all = append(make(points[V], 0, n+n/4+2), all...)
	}
	*p = append(all, point[V]{int32(step), value})
	return 1
}

// settle sorts and merges the points, drops those before a step, and returns how many remain.
func (p *points[V]) settle(from int, merge func(V, V) V) int {
	slices.SortStableFunc(*p, func(a, b point[V]) int { return cmp.Compare(a.step, b.step) })
	merged := (*p)[:0]
	for _, one := range (*p)[p.until(from-1):] {
		merged.add(int(one.step), one.value, merge)
	}
	*p = slices.Clone(merged)
	return len(merged)
}

// until returns the number of points up to and including a step.
func (p points[V]) until(step int) int {
	return sort.Search(len(p), func(i int) bool { return int(p[i].step) > step })
}
