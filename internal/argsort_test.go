package internal_test

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/argsort"
)

func TestSortMatchesAComparisonSort(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	hard := []float64{0, math.Copysign(0, -1), 1, math.Nextafter(1, 2), -1, math.Nextafter(-1, 0),
		math.NaN(), math.Inf(1), math.Inf(-1)}
	var keys []uint64
	for trial := range 2000 {
		values := make([]float64, trial%40)
		for i := range values {
			values[i] = rng.NormFloat64()
			if rng.IntN(4) == 0 {
				values[i] = hard[rng.IntN(len(hard))]
			}
		}
		got := rng.Perm(len(values))
		want := slices.SortedFunc(slices.Values(got),
			func(a, b int) int { return cmp.Or(cmp.Compare(values[a], values[b]), a-b) })
		keys = argsort.Sort(got, values, keys)
		if !slices.Equal(got, want) {
			t.Fatalf("%v: got %v, want %v", values, got, want)
		}
	}
}
