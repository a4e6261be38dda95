package task

import (
	"math"
	"math/big"

	"choir.example/model"
)

// The grid of squared errors is too coarse for errors below a hundredth of the label's deviation.
// So each example also adds what the grid has cut off. Older nodes take part in the same sums, so
// there is no further place for these remainders: they lie in sumIntervals. Each is raised by
// remainderMark, so that their sum exceeds the number of examples, which no count of windows does.
const (
	remainderBits = 25 // by which a remainder's grid is finer than squareGrid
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

// numIntervals returns the number of examples whose answer has a window.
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

// meanSquaredError returns the mean squared error, in the squared unit.
func meanSquaredError(e *model.Evaluation) float64 {
	mean := meanOf(e, sumSquares)
	if rest := remainders(e); rest > 0 {
		mean += float64(rest) / (1 << remainderBits) / float64(e.Examples)
	}
	return mean / squareGrid
}

// exactSquares returns the sum of the squared errors on the remainders' grid.
func exactSquares(e *model.Evaluation) *big.Int {
	sum := big.NewInt(e.Sums[sumSquares])
	return sum.Add(sum.Lsh(sum, remainderBits), big.NewInt(remainders(e)))
}

// Coarsen rounds the remainders into the squared errors, for coordinators before protocol 4.
func (regressionTask) Coarsen(e *model.Evaluation) {
	if !hasRemainders(e) {
		return
	}
	rest, count := remainders(e), numIntervals(e)
	e.Sums[sumSquares] += (rest + 1<<(remainderBits-1)) >> remainderBits
	e.Sums[sumIntervals] = count
}
