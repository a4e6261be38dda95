package eval

import "math"

// Comparison compares the losses of two models on the same rows: a reference model, such as the one
// being served, and a candidate. The zero value is an empty comparison.
type Comparison struct {
	Reference, Candidate float64 // each model's total loss over all rows
	// Gain summarises, over all rows, the reference model's loss minus the candidate's loss.
	Gain Sample
	// relativeGain is like Gain, but each row's difference is divided by the sum of the row's two
	// losses.
	relativeGain Sample
	periods      int64 // the number of independent periods; 0 if rows are independent
}

// Compare builds a Comparison from the per-row losses of two models.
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

// MeanLosses returns the mean loss of each model. Both are 0 if no rows were compared.
func (c Comparison) MeanLosses() (reference, candidate float64) {
	n := float64(max(c.Rows(), 1))
	return c.Reference / n, c.Candidate / n
}

// MinEffect is the minimum effect size: the smallest increase in mean loss that matters in
// practice. With many rows, a statistically significant difference can be too small for any user to
// notice.
type MinEffect struct {
	Relative float64 // minimum increase, as a fraction of the reference model's mean loss
	Absolute float64
}

// grossRatio defines a very large increase in loss. If the candidate's mean loss is at least
// grossRatio times that of the reference model, Comparison.Worse runs a second test that is less
// sensitive to outliers. For squared errors, a ratio of 4 means twice the RMSE.
const grossRatio = 4

// Worse reports whether the candidate is worse than the reference. Its mean loss must be higher by
// at least the given minimum effect, and the difference must be significant in a one-sided paired
// t-test. The significance level is the normal tail probability at z standard errors, so small
// samples need a larger t statistic.
//
// Losses are heavy-tailed: among ten rows, one large loss can inflate the variance enough to hide
// that every row is far worse. If the mean loss has grown several times over, the test is therefore
// repeated on the rows' relative differences. Either test is then enough.
func (c Comparison) Worse(z float64, effect MinEffect) bool {
	reference, candidate := c.MeanLosses()
	if candidate-reference < max(effect.Relative*reference, effect.Absolute) {
		return false
	}
	// One or two periods cannot tell a worse model from an unusual day, unless it is far worse.
	if c.periods > 0 && c.periods < MinPeriods {
		return candidate >= grossRatio*reference && c.relativeGain.meanBelowZero(z, 0)
	}
	return c.Gain.meanBelowZero(z, c.periods) ||
		candidate >= grossRatio*reference && c.relativeGain.meanBelowZero(z, c.periods)
}
