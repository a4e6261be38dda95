package task

import (
	"math"
	"math/bits"

	"choir.example/model"
)

// Figure describes a metric, such as AUC or accuracy.
type Figure struct {
	Key   string // name in JSON, such as auc
	Title string // display name, such as AUC
	Lower bool   // true if lower values are better
	// compute returns the metric's value in millionths. It returns Unknown if the evaluation lacks
	// the data for this metric.
	compute func(e *model.Evaluation) int64
}

// Unknown is the value of a metric that cannot be computed from an evaluation, such as the AUC of
// examples that all have the same label.
const Unknown = math.MinInt64

// Values returns the metrics of an evaluation in millionths, in the order of t.Figures. It returns
// nil if there are no examples.
func Values(t Task, e *model.Evaluation) (values []int64) {
	if e.Examples == 0 {
		return nil
	}
	for _, f := range t.Figures() {
		values = append(values, f.compute(e))
	}
	return values
}

// Better reports whether the model with the metrics a is better than the model with the metrics b.
// Both slices come from Values. The primary metric, which comes first, decides. If that metric is
// equal or unknown, the last metric decides, and a trainer's missing loss is the worst. A nil
// slice means that the model was not evaluated, and is never better.
func Better(t Task, a, b []int64) bool {
	if len(a) == 0 || len(b) == 0 {
		return len(a) > 0
	}
	metrics := t.Figures()
	for _, i := range []int{0, len(metrics) - 1} {
		if a[i] != b[i] && a[i] != Unknown && b[i] != Unknown {
			return a[i] > b[i] != metrics[i].Lower
		}
	}
	return LacksLoss(t, b) && !LacksLoss(t, a)
}

// accuracy and loss are the metrics that all classification tasks share.
var (
	accuracy = Figure{"accuracy", "accuracy", false, func(e *model.Evaluation) int64 {
		if hasMark(e, withoutCorrect) {
			return Unknown
		}
		return ratio(e.Correct, e.Examples)
	}}
	loss = Figure{"loss", "cross entropy", true, func(e *model.Evaluation) int64 {
		if hasMark(e, withoutLoss) {
			return Unknown
		}
		return ratio(e.Loss, e.Examples<<20)
	}}
)

// ratio returns part/whole in millionths, rounded to the nearest integer. Both arguments must be
// non-negative, and the result must fit in 63 bits. It returns Unknown if whole is 0.
func ratio(part, whole int64) int64 {
	if whole <= 0 {
		return Unknown
	}
	high, low := bits.Mul64(uint64(part), 1e6)
	low, carry := bits.Add64(low, uint64(whole)/2, 0)
	quotient, _ := bits.Div64(high+carry, low, uint64(whole))
	return int64(quotient)
}
