package dp

import (
	"math"
	"slices"
	"testing"
)

func TestSourcesDiffer(t *testing.T) {
	if a, b := Secret(), Secret(); a.word() == b.word() || Seeded(1).word() == Seeded(2).word() {
		t.Error("two sources start with the same word")
	}
}

func TestPoisson(t *testing.T) {
	const n = 100_000
	for rate, want := range map[float64]float64{-1: 0, math.NaN(): 0, .05: .05, 1: 1, 2: 1} {
		sample := Seeded(1).Poisson(n, rate, []int32{7})
		reach := 4 * math.Sqrt(n*want*(1-want))
		between(t, rate, float64(len(sample)), n*want-reach, n*want+reach)
		if more := Seeded(1).Poisson(n+1, rate, nil); !slices.Equal(more[:len(sample)], sample) {
			t.Errorf("rate %v: one more unit changes the coins of the others", rate)
		}
	}
}
