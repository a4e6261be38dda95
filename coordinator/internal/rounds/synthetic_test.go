package rounds

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestSyntheticLabelsFollowTheAnswers(t *testing.T) {
	rng, counts := rand.New(rand.NewPCG(1, 2)), [3]float64{}
	for range 7000 {
		counts[int(drawClass([]float32{0, math.Ln2, 2 * math.Ln2}, rng))]++
	}
	for class, want := range []float64{1000, 2000, 4000} {
		if math.Abs(counts[class]-want) > 160 { // four standard deviations
			t.Errorf("class %d: %v of 7000, want %v", class, counts[class], want)
		}
	}
	if got := residualDeviation([]float32{.6, 9, -.6, 9}, 2); math.Abs(got-.8) > 1e-6 {
		t.Errorf("answers of deviation .6 leave %v, want .8", got)
	}
}
