package schemas

import "slices"

// Seen summarises the distribution of one column, as recorded in the statistics.
type Seen struct {
	Values int64 // number of non-missing values; 0 for kinds without statistics, such as ids
	// Shares holds the fraction of the values in each category. For a boolean column, it holds the
	// fractions of false and true. It is nil for other kinds of column. It is also nil for a
	// categorical label if the schema uses InputsStandard.
	Shares []float64

	// The remaining fields apply to numeric columns. If a column is marked LongTail, `Mean` and
	// `Variance` describe log(1+x) instead of x. Both are computed from fixed-point numbers, which
	// causes rounding errors. `Grain` is the rounding error of the mean, and `Blur` is the rounding
	// error of the variance.
	Mean, Variance, Grain, Blur float64
	AtMin                       float64 // fraction of the values that equal the column's minimum
	// Quantiles is set only if the schema uses InputsPiecewise or InputsBins. A model cannot
	// distinguish between values below the first quantile, or between values above the last.
	Quantiles []Quantile
}

// Quantile describes a boundary between two intervals of a numeric column.
//
//   - `Value` is the boundary itself.
//   - `At` is the fraction of the column's values that equal the boundary. For the first boundary,
//     it includes all smaller values.
//   - `Above` is the fraction of the values between this boundary and the next.
type Quantile struct{ Value, At, Above float64 }

// Seen returns a summary of the distribution of column i of the schema.
func (t *Statistics) Seen(i int) Seen {
	c, cs := &t.schema.Columns[i], t.columns[i]
	sums := t.sums[t.schema.standardLen()-t.schema.labelLen():]
	switch {
	case c.describesAction():
		return Seen{}
	case c.Name != t.schema.Label:
		sums = t.sums
		for k := range t.schema.Columns[:i] {
			if other := &t.schema.Columns[k]; other.Name != t.schema.Label {
				sums = sums[other.statLen():]
			}
		}
	case c.Kind != Numeric:
		return Seen{Values: t.rows, Shares: t.LabelShares()}
	}
	switch c.Kind {
	case Boolean:
		return Seen{Values: cs.values, Shares: []float64{1 - cs.shares[0], cs.shares[0]}}
	case Numeric:
		s := c.seenIn(sums)
		s.Quantiles = cs.pieces.quantiles()
		return s
	}
	return Seen{Values: cs.values, Shares: slices.Clone(cs.shares)}
}

// seenIn summarises a numeric column from its four totals: the number of values, the number of
// values at the minimum, the sum, and the sum of squares.
func (c *Column) seenIn(sums []int64) Seen {
	low, n := c.transform(c.Min), float64(max(sums[0], 1))
	span := c.transform(c.Max) - low
	mean, square := float64(sums[2])/StatGrid/n, float64(sums[3])/StatGrid/n
	return Seen{Values: sums[0], Mean: low + mean*span, AtMin: float64(sums[1]) / n,
		Variance: max(square-mean*mean, 0) * span * span,
		Grain:    span / StatGrid, Blur: resolution * span * span}
}

// quantiles returns one Quantile for each edge in p.Edges. It returns nil if p is nil.
func (p *Pieces) quantiles() (all []Quantile) {
	for k := 0; p != nil && k < len(p.Edges); k++ {
		all = append(all, Quantile{p.Origin + float64(p.Edges[k]), float64(p.shares[2*k]),
			float64(p.shares[2*k+1])})
	}
	return all
}
