package drift

import "choir.example/internal/data/schemas"

// Distribution is the distribution of one number, boolean or category column in training rows.
// Unlike a Reference, it leaves the decision on alerts to its caller.
type Distribution struct{ ref columnReference }

// OfStatistics returns the distribution of column i in the federation's rows.
func OfStatistics(stats *schemas.Statistics, i int) *Distribution {
	c := &stats.Schema().Columns[i]
	d := &Distribution{columnReference{numeric: c.Kind == schemas.Numeric}}
	d.ref.fitStatistics(c, stats.Seen(i), stats.Rows())
	return d
}

// OfValues returns the distribution of the given values of column c.
func OfValues(c *schemas.Column, values []float64) *Distribution {
	d := &Distribution{columnReference{numeric: c.Kind == schemas.Numeric}}
	d.ref.fitRows(c, values, 1)
	return d
}

// Distance returns the drift of the values from d, and its kind (see Column.How). The drift is 0 if
// the distribution is unknown.
func (d *Distribution) Distance(values []float64) (drift float64, how string) {
	if d.ref.shares == nil {
		return 0, ""
	}
	return d.ref.distance(d.ref.histogram(values, 1))
}

// Threshold returns the drift from which values differ by more than the training rows vary.
func (d *Distribution) Threshold() float64 { return d.ref.threshold }

// Share returns the fraction of the training rows in the histogram bin of x, which is an upper
// bound on the fraction that equals x. It returns 1 if the distribution is unknown.
func (d *Distribution) Share(x float64) float64 {
	if d.ref.shares == nil {
		return 1
	}
	return d.ref.shares[d.ref.bin(x)]
}
