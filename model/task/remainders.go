package task

import (
	"math"
	"math/big"

	"choir.example/model"
)

// Squared errors are summed as fixed-point numbers. These are too coarse for errors below 1% of the
// label's standard deviation. The truncated low bits of each squared error (its remainder) are
// therefore summed separately.
//
// Evaluation.Sums must keep its length because logs store evaluations. The remainders
// therefore reuse the element at sumIntervals, which otherwise counts prediction intervals. To tell
// the two uses apart, remainderMark is added to each remainder. A sum of remainders is then greater
// than the number of examples, and a count of intervals never is.
const (
	remainderBits = 25 // number of low bits of a squared error that are summed separately
	remainderMark = 2
)

// addSquare adds one example's squared error to sums. The high bits go to sums[sumSquares], and the
// low bits (the remainder) go to sums[sumIntervals].
func addSquare(sums []int64, square float64) {
	fine := int64(math.RoundToEven(square * (squareGrid << remainderBits)))
	sums[sumSquares] += fine >> remainderBits
	sums[sumIntervals] += fine&(1<<remainderBits-1) + remainderMark
}

func hasRemainders(e *model.Evaluation) bool {
	return len(e.Sums) == numberSums && e.Sums[sumIntervals] > e.Examples
}

// remainders returns the sum of the low bits that were truncated from the squared errors. It
// returns 0 if the evaluation does not record them.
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

// meanSquaredError returns the mean squared error. Errors are measured in the evaluation's own
// scale, which is the label's standard deviation rounded up to a power of two.
func meanSquaredError(e *model.Evaluation) float64 {
	mean := meanOf(e, sumSquares)
	if rest := remainders(e); rest > 0 {
		mean += float64(rest) / (1 << remainderBits) / float64(e.Examples)
	}
	return mean / squareGrid
}

// exactSquares returns the sum of the squared errors at full precision, including the low bits that
// are summed separately.
func exactSquares(e *model.Evaluation) *big.Int {
	sum := big.NewInt(e.Sums[sumSquares])
	return sum.Add(sum.Lsh(sum, remainderBits), big.NewInt(remainders(e)))
}

// Coarsen converts an evaluation to the format that logs hold from before protocol version 4.
// That format has no separate sum for the low bits of the squared errors. Coarsen therefore rounds
// that sum and adds it to the main sum of squared errors.
func (regressionTask) Coarsen(e *model.Evaluation) {
	if !hasRemainders(e) {
		return
	}
	rest, count := remainders(e), numIntervals(e)
	e.Sums[sumSquares] += (rest + 1<<(remainderBits-1)) >> remainderBits
	e.Sums[sumIntervals] = count
}
