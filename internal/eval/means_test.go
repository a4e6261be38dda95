package eval

import (
	"math"
	"testing"
)

func TestCompareMeansAgreesWithRows(t *testing.T) {
	// The losses rise by 1, 2, 3 and 6: a mean of 3, with a variance of 14/3.
	rows := Compare([]float32{5, 5, 5, 5}, []float32{6, 7, 8, 11})
	means := CompareMeans(5, 8, math.Sqrt(14./3/4), 4)
	for z, want := range map[float64]bool{1.7: true, 1.9: false} {
		if rows.Worse(z, MinEffect{}) != want || means.Worse(z, MinEffect{}) != want {
			t.Errorf("at %v standard errors, want %v", z, want)
		}
	}
	if means.Worse(1, MinEffect{Relative: .7}) {
		t.Error("a rise of 60 % reaches a minimum effect of 70 %")
	}
}
