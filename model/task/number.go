package task

import (
	"fmt"
	"math"
	"math/big"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
)

// regressionTask is the task for a numeric label. The model predicts the standardised label, using
// the label's mean and standard deviation over all nodes.
type regressionTask struct {
	// stats holds the label's mean and standard deviation. It may be nil if the task is only used
	// to compute metrics from an existing Evaluation.
	stats *schemas.Statistics
	// true if the model also outputs the bounds of a prediction interval
	hasInterval bool
}

func newRegressionTask(_ *schemas.Schema, stats *schemas.Statistics) (Task, error) {
	return regressionTask{stats: stats}, nil
}

// width returns the number of outputs per row.
func (n regressionTask) width() int {
	if n.hasInterval {
		return model.WindowOutputs
	}
	return 1
}

// interval returns the prediction interval from a row's outputs. The two bounds are learnt
// independently and may cross, so it sorts them.
func (n regressionTask) interval(row []float32) (low, high float64) {
	return n.stats.Value(min(row[1], row[2])), n.stats.Value(max(row[1], row[2]))
}

// These constants index Evaluation.Sums for a numeric label. In order, the entries hold the
// following totals over all examples:
//
//   - the absolute errors
//   - the squared errors
//   - the labels, minus their mean
//   - the squares of those centred labels
//   - the base-2 exponent of the label scale
//   - the number of prediction intervals
//   - the number of intervals that contain the true label
//   - the widths of the intervals
//
// The label scale is the label's standard deviation, rounded up to a power of two. Errors and
// labels are divided by this scale, so that the sums work for labels of any magnitude.
//
// The sumIntervals entry also stores extra precision for the squared errors; see remainders.go.
const (
	sumAbsErrors = iota
	sumSquares
	sumLabels
	sumLabelSquares
	sumExponents
	sumIntervals
	sumCovered
	sumWidths
	numberSums
)

const (
	errorGrid        = 1 << 20 // errors and labels are summed in units of 2^-20
	squareGrid       = 1 << 14 // squares are summed in units of 2^-14
	maxError         = 1 << 6  // errors are capped at this many standard deviations
	exponentBias     = 1 << 10 // added to each exponent in sumExponents to make it positive
	correctTolerance = .2      // maximum relative error of a prediction that counts as correct
)

// Measure sums the errors on the label's original scale. The loss is the squared error of the
// standardised labels.
func (n regressionTask) Measure(outputs, y []float32) (e model.Evaluation) {
	if len(y) == 0 {
		return e
	}
	exponent, mean := n.unit()
	unit := math.Ldexp(1, exponent)
	e.Examples, e.Sums = int64(len(y)), make([]int64, numberSums)
	add := func(at int, x, grid float64) { e.Sums[at] += int64(math.RoundToEven(x * grid)) }
	for i, truth := range y {
		label, row := n.stats.Value(truth), outputs[i*n.width():]
		off := math.Abs(n.stats.Value(row[0]) - label)
		if off <= correctTolerance*math.Abs(label) {
			e.Correct++
		}
		off = clampError(off / unit)
		e.Loss += int64(clampError(float64(row[0]-truth)*float64(row[0]-truth)) * errorGrid)
		far := min(max((label-mean)/unit, -maxError), maxError)
		add(sumAbsErrors, off, errorGrid)
		addSquare(e.Sums, off*off)
		add(sumLabels, far, errorGrid)
		add(sumLabelSquares, far*far, squareGrid)
		e.Sums[sumExponents] += int64(exponent + exponentBias)
		if n.hasInterval {
			low, high := n.interval(row)
			if low <= label && label <= high {
				e.Sums[sumCovered]++
			}
			add(sumWidths, clampError((high-low)/unit), errorGrid)
		}
	}
	return e
}

// clampError caps x at maxError. NaN becomes maxError.
func clampError(x float64) float64 { return eval.CapLoss(x, maxError) }

// unit returns the exponent of the label scale, and the label's mean. Errors are divided by this
// scale before they are summed. The scale (2^exponent) is the label's standard deviation, rounded
// up to a power of two.
func (n regressionTask) unit() (exponent int, mean float64) {
	mean, deviation := eval.LabelScale(n.stats)
	_, exponent = math.Frexp(deviation)
	return min(max(exponent, 1-exponentBias), exponentBias), mean
}

// Check returns an error if the totals in the evaluation contradict each other.
func (regressionTask) Check(e *model.Evaluation, limit int64) error {
	if err := CheckCounts(e, limit); err != nil {
		return err
	}
	switch n := e.Examples; {
	case len(e.Positives) > 0 || len(e.Negatives) > 0:
		return fmt.Errorf("unexpected score histograms for a numeric label")
	case n == 0 && len(e.Sums) == 0:
		return nil
	case len(e.Sums) != numberSums:
		return fmt.Errorf("got %d metric sums; expected %d", len(e.Sums), numberSums)
	case e.Sums[sumAbsErrors] < 0 || e.Sums[sumSquares] < 0 || e.Sums[sumLabelSquares] < 0:
		return fmt.Errorf("a sum of absolute errors or of squares is negative")
	case n == 0:
		return fmt.Errorf("there are metric sums but no examples")
	case e.Sums[sumCovered] < 0 || e.Sums[sumCovered] > numIntervals(e) || e.Sums[sumWidths] < 0:
		return fmt.Errorf("the prediction interval sums are inconsistent with %d examples", n)
	case e.Sums[sumExponents]%n != 0 || e.Sums[sumExponents]/n > 2*exponentBias ||
		e.Sums[sumExponents] < 0:
		return fmt.Errorf("the nodes computed their errors in different units")
	}
	return nil
}

// Figures returns the metrics of a numeric label. The primary metric is RMSE, in the label's unit.
func (regressionTask) Figures() []Figure {
	return []Figure{
		{"rmse", "RMSE", true, func(e *model.Evaluation) int64 {
			return toLabelUnit(e, math.Sqrt(meanSquaredError(e)))
		}},
		{"mae", "MAE", true, func(e *model.Evaluation) int64 {
			return toLabelUnit(e, meanOf(e, sumAbsErrors)/errorGrid)
		}},
		{"in_window", "in the window", false, func(e *model.Evaluation) int64 {
			if len(e.Sums) != numberSums {
				return Unknown
			}
			return ratio(e.Sums[sumCovered], numIntervals(e))
		}},
		{"window_width", "window width", true, func(e *model.Evaluation) int64 {
			if numIntervals(e) == 0 {
				return Unknown
			}
			return toLabelUnit(e, meanOf(e, sumWidths)/errorGrid)
		}},
		{"r2", "R²", false, rSquared},
	}
}

func meanOf(e *model.Evaluation, sum int) float64 {
	if len(e.Sums) != numberSums {
		return 0
	}
	return float64(e.Sums[sum]) / float64(e.Examples)
}

// toLabelUnit converts x from the evaluation's internal unit to millionths of the label's original
// unit. The internal unit is the label's standard deviation, rounded up to a power of two.
func toLabelUnit(e *model.Evaluation, x float64) int64 {
	if len(e.Sums) != numberSums || e.Examples == 0 {
		return Unknown
	}
	exponent := int(e.Sums[sumExponents]/e.Examples) - exponentBias
	if x = math.Ldexp(x, exponent) * 1e6; x > math.MaxInt64/2 {
		return Unknown
	}
	return int64(math.RoundToEven(x))
}

// rSquared returns R², the fraction of the labels' variance that the model explains.
func rSquared(e *model.Evaluation) int64 {
	if len(e.Sums) != numberSums || e.Examples == 0 {
		return Unknown
	}
	variance := labelVariance(e)
	if variance <= 0 {
		return Unknown
	}
	share := meanSquaredError(e) / variance
	return int64(math.RoundToEven(max(1-share, -1e6) * 1e6))
}

// labelVariance returns the variance of the labels, in the evaluation's internal unit.
func labelVariance(e *model.Evaluation) float64 {
	mean := meanOf(e, sumLabels) / errorGrid
	// The explicit conversion stops the compiler from using a fused multiply-add, which would round
	// differently on some processors.
	square := float64(mean * mean)
	return meanOf(e, sumLabelSquares)/squareGrid - square
}

// LabelDeviation returns the standard deviation of the evaluated labels in millionths. It is the
// RMSE of the best constant prediction.
func (regressionTask) LabelDeviation(e *model.Evaluation) int64 {
	return toLabelUnit(e, math.Sqrt(max(labelVariance(e), 0)))
}

// MeanSquaredErrors returns the model's mean squared error in the label's unit, and that of always
// predicting the mean in the model's statistics. The evaluation must have examples.
func (regressionTask) MeanSquaredErrors(e *model.Evaluation) (own, constant float64) {
	exponent := 2 * (int(e.Sums[sumExponents]/e.Examples) - exponentBias)
	own = math.Ldexp(meanSquaredError(e), exponent)
	return own, math.Ldexp(meanOf(e, sumLabelSquares)/squareGrid, exponent)
}

// Score computes the regression metrics (see Figures) from the given outputs and labels.
func (n regressionTask) Score(outputs, y []float32) ([]Value, error) {
	return fromSums(n, outputs, y)
}

// Within reports whether a variant's RMSE is acceptably close to the reference model's. The
// variant's RMSE may be higher by at most `ppm` parts per million.
func (regressionTask) Within(reference, variant *model.Evaluation, ppm int64) bool {
	if len(reference.Sums) != numberSums || len(variant.Sums) != numberSums {
		return false
	}
	// Compare the mean squared errors exactly, without division. The variant's is v/m and the
	// reference's is r/n:
	//
	//	v/m ≤ (1 + ppm/10^6)²·r/n  ⇔  10^12·v·n ≤ (10^6 + ppm)²·r·m
	product := func(of *model.Evaluation, factors ...int64) *big.Int {
		p := exactSquares(of)
		for _, f := range factors {
			p.Mul(p, big.NewInt(f))
		}
		return p
	}
	return product(variant, 1e12, reference.Examples).Cmp(
		product(reference, 1e6+ppm, 1e6+ppm, variant.Examples)) <= 0
}

// Answer returns the predicted value in the label's unit, and the prediction interval if the model
// has one.
func (n regressionTask) Answer(_ model.Thresholds, outputs []float32) []Tensor {
	rows := len(outputs) / n.width()
	value := Tensor{Name: "value", Numbers: make([]float64, rows)}
	for i := range rows {
		value.Numbers[i] = n.stats.Value(outputs[i*n.width()])
	}
	if !n.hasInterval {
		return []Tensor{value}
	}
	window := Tensor{Name: "window", Width: 2, Numbers: make([]float64, 2*rows)}
	for i := range rows {
		window.Numbers[2*i], window.Numbers[2*i+1] = n.interval(outputs[i*n.width():])
	}
	return []Tensor{value, window}
}
