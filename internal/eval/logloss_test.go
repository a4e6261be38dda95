package eval

import (
	"math"
	"slices"
	"testing"
)

func TestLossCaps(t *testing.T) {
	checkClose(t, "above the floor", ClippedLogLoss(.25, 1e-6), math.Log(4), 1e-15)
	checkClose(t, "below the floor", ClippedLogLoss(0, 1e-6), 6*math.Ln10, 1e-15)
	for _, c := range [][2]float64{{3, 3}, {65, 64}, {math.Inf(1), 64}, {math.NaN(), 64}} {
		checkClose(t, "capped loss", CapLoss(c[0], 64), c[1], 0)
	}
}

func TestToProbabilities(t *testing.T) {
	for _, c := range [][2][]float64{
		{{0}, {.5}},
		{{1000, 1000, -1000}, {.5, .5, 0}}, // would overflow without the shift
	} {
		ToProbabilities(c[0])
		if !slices.Equal(c[0], c[1]) {
			t.Errorf("%v, want %v", c[0], c[1])
		}
	}
}
