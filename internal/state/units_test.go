package state

import (
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model/task"
)

// New statistics change the label's unit from 16 to 1, so the better model has larger error sums.
func TestErrorsInAnotherUnitAreNoFall(t *testing.T) {
	const examples, grid, noExponent = 100, 1 << 14, 1 << 10
	of := func(squares, exponent int64) Evaluation {
		return Evaluation{Examples: examples,
			Sums: []int64{0, examples * squares, 0, 0, examples * (noExponent + exponent), 0, 0, 0}}
	}
	labelTask, served, own := task.ByKind(schemas.Numeric), of(grid/16, 4), of(grid, 0)
	if served.primaryMetric(labelTask) != 4e6 || own.primaryMetric(labelTask) != 1e6 {
		t.Fatalf("RMSEs of %d and %d millionths", served.primaryMetric(labelTask),
			own.primaryMetric(labelTask))
	}
	if isSignificantlyWorse(labelTask, served, own) {
		t.Error("an RMSE of 1 counts as clearly worse than one of 4")
	}
}
