package task

import (
	"math"
	"math/big"

	"choir.example/model"
)

// Squared errors are summed in fixed point. That is too coarse for errors below a hundredth of the
// label's standard deviation, so each example also adds the remainder that the conversion
// truncates.
//
// Older nodes contribute to the same sums, so no entry can be added for the remainders. They are
// stored in the entry sumIntervals instead, which otherwise counts prediction intervals. To
// distinguish the two uses, remainderMark is added to each remainder. A sum of remainders then
// exceeds the number of examples, which a count of intervals never does.
const (
	remainderBits = 25 // extra bits of precision beyond squareGrid
	remainderMark = 2
)

// addSquare adds an example's squared error.
func addSquare(sums []int64, square float64) {
	fine := int64(math.RoundToEven(square * (squareGrid << remainderBits)))
	sums[sumSquares] += fine >> remainderBits
	sums[sumIntervals] += fine&(1<<remainderBits-1) + remainderMark
}

func hasRemainders(e *model.Evaluation) bool {
	return len(e.Sums) == numberSums && e.Sums[sumIntervals] > e.Examples
}

// remainders returns the sum of the remainders.
func remainders(e *model.Evaluation) int64 {
	if !hasRemainders(e) {
		return 0
	}
	return max(e.Sums[sumIntervals]-remainderMark*e.Examples, 0)
}

// numIntervals returns the number of examples that have a prediction interval.
func numIntervals(e *model.Evaluation) int64 {
	switch {
	case len(e.Sums) != numberSums:
		return 0
	case !hasRemainders(e):
		return e.Sums[sumIntervals]
	case e.Sums[sumCovered] > 0 || e.Sums[sumWidths] > 0:
		return e.Examples
	}
	return 0
}

// meanSquaredError returns the mean squared error, in the square of the evaluation's power-of-two
// unit.
func meanSquaredError(e *model.Evaluation) float64 {
	mean := meanOf(e, sumSquares)
	if rest := remainders(e); rest > 0 {
		mean += float64(rest) / (1 << remainderBits) / float64(e.Examples)
	}
	return mean / squareGrid
}

// exactSquares returns the sum of the squared errors at the finer precision of the remainders.
func exactSquares(e *model.Evaluation) *big.Int {
	sum := big.NewInt(e.Sums[sumSquares])
	return sum.Add(sum.Lsh(sum, remainderBits), big.NewInt(remainders(e)))
}

// Coarsen rounds the remainders into the sum of squared errors, for coordinators that use a
// protocol version below 4.
func (regressionTask) Coarsen(e *model.Evaluation) {
	if !hasRemainders(e) {
		return
	}
	rest, count := remainders(e), numIntervals(e)
	e.Sums[sumSquares] += (rest + 1<<(remainderBits-1)) >> remainderBits
	e.Sums[sumIntervals] = count
}
