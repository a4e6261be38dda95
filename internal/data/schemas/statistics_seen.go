package schemas

import "slices"

// Seen summarises the distribution of one column, as recorded in the statistics.
type Seen struct {
	Values int64 // number of non-missing values; 0 for kinds without statistics, such as ids
	// Shares holds the fraction of the values in each category, or the fractions of false and true.
	// It is nil for other kinds, and for a category label with standard inputs.
	Shares []float64

	// The remaining fields apply to numeric columns. For a LongTail column, Mean and Variance are
	// those of log(1+x). Grain and Blur are the fixed-point rounding errors of Mean and Variance
	// respectively.
	Mean, Variance, Grain, Blur float64
	AtMin                       float64 // fraction of the values that equal the column's minimum
	// Quantiles is nil unless the inputs are piecewise or bins. Models cannot distinguish values
	// below the first quantile, or values above the last.
	Quantiles []Quantile
}

// Quantile describes the edge of a bin or ramp. At is the fraction of values equal to Value, and
// Above is the fraction between Value and the next edge. For the first edge, At includes smaller
// values.
type Quantile struct{ Value, At, Above float64 }

// Seen returns a summary of the distribution of column i of the schema.
func (t *Statistics) Seen(i int) Seen {
	c, cs := &t.schema.Columns[i], t.columns[i]
	sums := t.sums[t.schema.standardLen()-t.schema.labelLen():]
	switch {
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

// seenIn computes the summary of a numeric column from its four sums.
func (c *Column) seenIn(sums []int64) Seen {
	low, n := c.transform(c.Min), float64(max(sums[0], 1))
	span := c.transform(c.Max) - low
	mean, square := float64(sums[2])/StatGrid/n, float64(sums[3])/StatGrid/n
	return Seen{Values: sums[0], Mean: low + mean*span, AtMin: float64(sums[1]) / n,
		Variance: max(square-mean*mean, 0) * span * span,
		Grain:    span / StatGrid, Blur: resolution * span * span}
}

// quantiles returns the edges as Quantiles. It returns nil if p is nil.
func (p *Pieces) quantiles() (all []Quantile) {
	for k := 0; p != nil && k < len(p.Edges); k++ {
		all = append(all, Quantile{p.Origin + float64(p.Edges[k]), float64(p.shares[2*k]),
			float64(p.shares[2*k+1])})
	}
	return all
}
