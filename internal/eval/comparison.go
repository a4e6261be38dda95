package eval

import "math"

// Comparison compares the losses of two models on the same rows: the reference, such as the model
// in use, and a candidate. The zero value has no rows.
type Comparison struct {
	Reference, Candidate float64 // sums of the losses
	Gain                 Sample  // of reference − candidate
	relativeGain         Sample  // of (reference − candidate) / (reference + candidate)
}

// Compare compares two models by their losses, one per row.
func Compare(reference, candidate []float32) (c Comparison) {
	for i, loss := range reference {
		c.Add(loss, candidate[i])
	}
	return c
}

// Add adds the losses of one row, unless one of them is NaN.
func (c *Comparison) Add(reference, candidate float32) {
	a, b := float64(reference), float64(candidate)
	if math.IsNaN(a + b) {
		return
	}
	c.Reference, c.Candidate = c.Reference+a, c.Candidate+b
	c.Gain.Add(a - b)
	c.relativeGain.Add((a - b) / max(a+b, math.SmallestNonzeroFloat32))
}

// Rows returns the number of rows that were compared.
func (c Comparison) Rows() int64 { return c.Gain.Count }

// MeanLosses returns the mean losses, which are 0 without rows.
func (c Comparison) MeanLosses() (reference, candidate float64) {
	n := float64(max(c.Rows(), 1))
	return c.Reference / n, c.Candidate / n
}

// MinEffect is the smallest rise of a mean loss that matters. With many rows, a significant
// difference can be too small for any user to notice.
type MinEffect struct {
	Relative float64 // as a share of the reference's mean loss
	Absolute float64
}

// grossRatio is the ratio of mean losses from which relative differences are tested too. For
// squared errors it means twice the RMSE.
const grossRatio = 4

// Worse reports whether the candidate's loss is higher by at least the effect, and significantly so
// in a one-sided paired t-test. The significance level is that of z standard errors under the
// normal distribution, so few rows need a larger t.
//
// Losses are heavy-tailed: among ten rows, the largest loss can hide that every row is far worse.
// So if the mean loss has grown grossly, a test of the rows' relative differences also counts.
func (c Comparison) Worse(z float64, effect MinEffect) bool {
	reference, candidate := c.MeanLosses()
	if candidate-reference < max(effect.Relative*reference, effect.Absolute) {
		return false
	}
	return c.Gain.meanBelowZero(z) ||
		candidate >= grossRatio*reference && c.relativeGain.meanBelowZero(z)
}
