package task

import (
	"math"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

func TestTextLossIsWeightedByCounts(t *testing.T) {
	text := ByKind(schemas.Text)
	// Two nodes have one row each: (1.5 + 30.75) / (1 + 9) = 3.225, but the rows' means are 1.5 and 3.417.
	sum := text.Measure([]float32{1.5, 1}, []float32{0})
	sum.Add(text.Measure([]float32{30.75, 9}, []float32{0}))
	if got := Values(text, &sum); got[0] != 3_225_000 || text.Check(&sum, 2) != nil ||
		math.Abs(sum.MeanLoss()-2.458) > .001 {
		t.Errorf("loss %v, mean over rows %v, %v", got, sum.MeanLoss(), text.Check(&sum, 2))
	}
}

// Whatever a trainer returns, a row stays within the bounds that masks need.
func TestTextScoresAreBounded(t *testing.T) {
	text, nan := textTask{}, float32(math.NaN())
	_, spans := text.Bounds(2, 1)
	for _, row := range [][]float32{{1e30, 4096}, {nan, nan}, {-1, 1}, {0, 0}, {0, 5000}, {0, 1.5}} {
		e := text.Measure(row, []float32{0})
		if Values(text, &e)[0] != 64_000_000 || text.Check(&e, 1) != nil ||
			max(e.Sums[0], e.Sums[1], e.Sums[2]) > spans[0].Max {
			t.Errorf("%v gives %+v, %v", row, e, text.Check(&e, 1))
		}
	}
	for _, sums := range [][]int64{{0, 0, 0}, {0, 0, 4097}, {65, 0, 1}, {-1, 0, 1}, {0, 1 << 21, 1}, {1}} {
		if text.Check(&model.Evaluation{Examples: 1, Sums: sums}, 1) == nil {
			t.Errorf("the sums %v pass for one row", sums)
		}
	}
}
