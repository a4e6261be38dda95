package eval

import (
	"math"

	"choir.example/internal/data/schemas"
)

// Float is the type of predictions and targets.
type Float interface{ float32 | float64 }

// RMSE returns the root of the mean squared error.
func RMSE[F Float](predictions, targets []F) float64 {
	return math.Sqrt(meanError(predictions, targets, func(d float64) float64 { return d * d }))
}

// MAE returns the mean absolute error.
func MAE[F Float](predictions, targets []F) float64 {
	return meanError(predictions, targets, math.Abs)
}

func meanError[F Float](predictions, targets []F, loss func(float64) float64) float64 {
	sum := 0.0
	for i, y := range targets {
		sum += loss(float64(predictions[i]) - float64(y))
	}
	return sum / float64(len(targets))
}

// LabelScale returns the mean and the standard deviation of a numeric label, in the label's
// original unit. For a long-tailed label, the spread above the mean differs from the spread below
// it, and LabelScale returns the larger of the two.
func LabelScale(stats *schemas.Statistics) (mean, stdDev float64) {
	mean = stats.Value(0)
	return mean, max(stats.Value(1)-mean, mean-stats.Value(-1))
}
