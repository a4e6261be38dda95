package eval

import (
	"slices"
	"testing"
)

func TestScores(t *testing.T) {
	out := []float32{1, 3, 2, -1}
	for classes, want := range map[int][]float32{1: out, 2: {2, -3}, 4: nil} {
		if got := Scores(out, classes); !slices.Equal(got, want) {
			t.Errorf("%d classes: %v, want %v", classes, got, want)
		}
	}
}
