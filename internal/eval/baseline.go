package eval

import (
	"math"
	"slices"
)

// Baseline accumulates labels and provides the best constant predictions, which ignore the
// features. The zero value is ready to use for a numeric label.
type Baseline struct {
	Rows, Sum float64
	Counts    []float64 // number of rows per class; nil for a numeric label
}

// NewBaseline returns an empty baseline for a label with the given number of classes. For a binary
// label, pass either 1 or 2.
func NewBaseline(classes int) Baseline { return Baseline{Counts: make([]float64, max(classes, 2))} }

// Add adds a label: a number, or the index of a class.
func (b *Baseline) Add(label float64) {
	b.Rows, b.Sum = b.Rows+1, b.Sum+label
	if b.Counts != nil {
		b.Counts[int(label)]++
	}
}

// Mean returns the mean label, which for a binary label is the share of positives.
func (b Baseline) Mean() float64 { return b.Sum / b.Rows }

// Majority returns the number of rows in the most frequent class.
func (b Baseline) Majority() float64 { return slices.Max(b.Counts) }

// Logits returns the outputs of a classifier that always predicts the observed class frequencies.
// For a model with one output this is the log odds, and otherwise the logarithm of each class's
// frequency. 0.5 is added to each class count, so that an empty class does not give an infinite
// logit.
func (b Baseline) Logits(outputs int) []float32 {
	if outputs == 1 {
		return []float32{float32(math.Log((b.Counts[1] + .5) / (b.Counts[0] + .5)))}
	}
	logits := make([]float32, outputs)
	for i, count := range b.Counts {
		logits[i] = float32(math.Log((count + .5) / b.Rows))
	}
	return logits
}

// Chance holds the metrics of a baseline classifier that uses only the class frequencies.
type Chance struct {
	Accuracy float64 // accuracy of always predicting the most frequent class
	Loss     float64 // mean cross entropy of predicting the class frequencies, in nats
}

// ChanceOf returns the chance-level metrics for the labels y. For a binary label, pass 1 as the
// number of classes.
func ChanceOf(y []float32, classes int) Chance {
	b := NewBaseline(classes)
	for _, label := range y {
		b.Add(float64(label))
	}
	return b.Chance()
}

// Chance returns the chance-level metrics for the class counts.
func (b Baseline) Chance() (c Chance) {
	for _, n := range b.Counts {
		if n > 0 {
			share := n / b.Rows
			c.Accuracy, c.Loss = max(c.Accuracy, share), c.Loss-share*math.Log(share)
		}
	}
	return c
}

// Beaten reports whether a model's accuracy, loss or AUC is clearly better than that of guessing
// from the class frequencies. The auc argument may be nil. If all labels belong to one class,
// guessing is already perfect and no model could beat it, so Beaten returns true.
func (c Chance) Beaten(accuracy, loss float64, auc *float64) bool {
	const minErrorReduction, maxLossRatio, minAUC = .2, .98, .55
	return c.Accuracy == 1 || accuracy-c.Accuracy > minErrorReduction*(1-c.Accuracy) ||
		loss < maxLossRatio*c.Loss || auc != nil && *auc > minAUC
}
