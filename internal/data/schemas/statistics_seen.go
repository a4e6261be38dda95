package schemas

import "slices"

// Seen is what statistics know of one column.
type Seen struct {
	Values int64 // rows in which it has a value; 0 for kinds without sums, such as ids
	// Shares of each category, or of false and true, among the values. They are nil for other
	// kinds, and for a label's categories under standard inputs.
	Shares []float64

	// The other fields are for numbers. Mean and Variance are taken after log(1+x) for a long tail.
	// The grid of the sums leaves them uncertain by Grain and Blur.
	Mean, Variance, Grain, Blur float64
	AtMin                       float64 // share of the values that are the column's minimum
	// Quantiles are nil unless the inputs are piecewise or bins. Models do not tell values apart
	// that lie beyond the first or the last.
	Quantiles []Quantile
}

// Quantile is an edge of a bin or ramp, with the shares of the values that are at it, and between
// it and the next. The first also stands for the values below it.
type Quantile struct{ Value, At, Above float64 }

// Seen returns what the statistics know of the column with an index in their schema.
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

// seenIn reads the four sums of a number.
func (c *Column) seenIn(sums []int64) Seen {
	low, n := c.transform(c.Min), float64(max(sums[0], 1))
	span := c.transform(c.Max) - low
	mean, square := float64(sums[2])/StatGrid/n, float64(sums[3])/StatGrid/n
	return Seen{Values: sums[0], Mean: low + mean*span, AtMin: float64(sums[1]) / n,
		Variance: max(square-mean*mean, 0) * span * span,
		Grain:    span / StatGrid, Blur: resolution * span * span}
}

// quantiles is nil if p is.
func (p *Pieces) quantiles() (all []Quantile) {
	for k := 0; p != nil && k < len(p.Edges); k++ {
		all = append(all, Quantile{p.Origin + float64(p.Edges[k]), float64(p.shares[2*k]),
			float64(p.shares[2*k+1])})
	}
	return all
}
