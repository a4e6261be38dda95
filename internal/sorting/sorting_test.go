package sorting

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Agreed state and seeded results depend on the order of ties.
func TestOrderIsThatOfSlices(t *testing.T) {
	type item struct{ key, place int }
	byKey := func(a, b item) int { return a.key - b.key }
	random := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, 2, 12, 13, 21, 50, 51, 1000} {
		for name, key := range map[string]func(i int) int{
			"random":     func(int) int { return random.IntN(n/4 + 2) },
			"descending": func(i int) int { return -i / 3 },
			"sawtooth":   func(i int) int { return i % 7 },
		} {
			items := make([]item, n)
			for i := range items {
				items[i] = item{key(i), i}
			}
			all := slices.Values(items)
			if !slices.Equal(Sorted(all, byKey), slices.SortedFunc(all, byKey)) {
				t.Errorf("%d %s items: Sorted differs", n, name)
			}
			if !slices.Equal(SortedStable(all, byKey), slices.SortedStableFunc(all, byKey)) {
				t.Errorf("%d %s items: SortedStable differs", n, name)
			}
		}
	}
}
