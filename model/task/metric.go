package task

import (
	"math"
	"math/bits"

	"choir.example/model"
)

// Figure says how good a model is in one respect.
type Figure struct {
	Key   string // name in JSON, such as auc
	Title string // name for people, such as AUC
	Lower bool   // whether less is better
	// compute computes the figure in millionths from the sums, or returns Unknown
	compute func(e *model.Evaluation) int64
}

// Unknown is the value of a figure that does not follow from the sums, such as the AUC of examples
// with one label.
const Unknown = math.MinInt64

// Values returns the figures of a task in millionths, in their order. It returns nil without
// examples.
func Values(t Task, e *model.Evaluation) (values []int64) {
	if e.Examples == 0 {
		return nil
	}
	for _, f := range t.Figures() {
		values = append(values, f.compute(e))
	}
	return values
}

// Better reports whether a model with values a is better than one with values b: by the first
// figure, or by the last one if the first ones are equal or unknown. Nil stands for a model that
// was not measured.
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
	return false
}

// accuracy and loss are figures of every task that tells classes apart.
var (
	accuracy = Figure{"accuracy", "accuracy", false,
		func(e *model.Evaluation) int64 { return ratio(e.Correct, e.Examples) }}
	loss = Figure{"loss", "cross entropy", true,
		func(e *model.Evaluation) int64 { return ratio(e.Loss, e.Examples<<20) }}
)

// ratio returns part/whole in millionths, rounded to the nearest. Neither is negative, and the
// result must fit 63 bits. It is Unknown if whole is 0.
func ratio(part, whole int64) int64 {
	if whole <= 0 {
		return Unknown
	}
	high, low := bits.Mul64(uint64(part), 1e6)
	low, carry := bits.Add64(low, uint64(whole)/2, 0)
	quotient, _ := bits.Div64(high+carry, low, uint64(whole))
	return int64(quotient)
}
