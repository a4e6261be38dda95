package columncheck

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// minValues is the minimum number of values needed to estimate a column's typical magnitude.
const minValues = 30

// typicalMagnitudes returns, for each numeric column, bounds on the median magnitude of its values
// across the federation. The bounds must be robust to a few rows in a different unit, which would
// distort a mean or a standard deviation. `own` holds the statistics of this node's rows, and may
// be nil.
func typicalMagnitudes(
	stats, own *schemas.Statistics, noised bool,
) map[string]validate.TypicalRange {
	all, schema := map[string]validate.TypicalRange{}, stats.Schema()
	for i := range schema.Columns {
		c := &schema.Columns[i]
		if c.Kind != schemas.Numeric || c.Quantity || schema.Image != nil && c.Name != schema.Label {
			continue
		}
		seen := stats.Seen(i)
		var u validate.TypicalRange
		switch whole := momentsOf(c, seen); {
		case seen.Quantiles != nil:
			u = medians(seen, ownShare(stats, own, i))
		case noised:
			u = noisedBounds(c, seen)
		case own != nil:
			mine := momentsOf(c, own.Seen(i))
			rest, ok := whole.without(mine, seen)
			if !ok || rest.n < mine.n {
				rest = whole
			}
			u = validate.TypicalRange{Min: whole.lowerBound(c), Max: rest.upperBound(c, seen, mine)}
			if ownShare(stats, own, i) > 0 {
				u.Min = rest.lowerBound(c)
			}
		default:
			u = validate.TypicalRange{Min: whole.lowerBound(c), Max: whole.upperBound(c, seen, moments{})}
		}
		if u = (validate.TypicalRange{Min: roundMagnitude(u.Min),
			Max: roundMagnitude(u.Max)}); u != (validate.TypicalRange{}) {
			all[c.Name] = u
		}
	}
	return all
}

// roundMagnitude rounds a magnitude coarsely, so that storing it does not reveal details of the
// node's own rows.
func roundMagnitude(size float64) float64 {
	if !(size > 0x1p-126 && size < 0x1p126) {
		return 0
	}
	return math.Exp2(math.Round(8*math.Log2(size)) / 8)
}

// majority is the share of the values that decides which unit is typical.
const majority = .55

// ownShare returns this node's share of the values of a column, if that is large enough to hide
// another unit from the federation's median. It returns 0 otherwise, and also for a majority.
func ownShare(stats, own *schemas.Statistics, column int) float64 {
	if own == nil {
		return 0
	}
	share := float64(own.Seen(column).Values) / float64(stats.Seen(column).Values)
	if share > 1./3 && share <= majority {
		return share
	}
	return 0
}

// medians uses a column's quantiles to bound the median magnitude of its values. The bounds are the
// 45th and 55th percentiles of the values that remain without the share `own`. Each bound assumes
// that the node's values lie beyond it, because only then does the bound matter. If one node in
// euros and one in cents have half of the rows each, both are therefore unusual.
//
// The exact values between two quantiles are unknown. They are taken to be as small as possible for
// the lower bound, and as large as possible for the upper bound.
func medians(seen schemas.Seen, own float64) validate.TypicalRange {
	type weighted struct{ size, share float64 }
	var small, large []weighted
	total := 0.
	add := func(from, to, share float64) {
		if from == 0 && to == 0 {
			return
		}
		smallest, largest := min(math.Abs(from), math.Abs(to)), max(math.Abs(from), math.Abs(to))
		if from*to < 0 {
			smallest = 0
		}
		small, large = append(small, weighted{smallest, share}), append(large, weighted{largest, share})
		total += share
	}
	for k, q := range seen.Quantiles {
		add(q.Value, q.Value, q.At)
		add(q.Value, seen.Quantiles[min(k+1, len(seen.Quantiles)-1)].Value, q.Above)
	}
	if total*float64(seen.Values) < minValues {
		return validate.TypicalRange{}
	}
	quantile := func(all []weighted, share float64) float64 {
		slices.SortStableFunc(all, func(a, b weighted) int { return cmp.Compare(a.size, b.size) })
		k := 0
		for rest := total*share - all[0].share; rest > 0 && k+1 < len(all); rest -= all[k].share {
			k++
		}
		return all[k].size
	}
	others := majority * (1 - own)
	return validate.TypicalRange{Min: quantile(small, 1-others), Max: quantile(large, others)}
}

// moments holds the count, sum and sum of squares of a column's values. If the column's minimum is
// 0, the count n excludes the zeros.
type moments struct{ n, sum, squares float64 }

func momentsOf(c *schemas.Column, seen schemas.Seen) moments {
	n := float64(seen.Values)
	m := moments{n, n * seen.Mean, n * (seen.Variance + seen.Mean*seen.Mean)}
	if c.Min == 0 {
		m.n *= 1 - seen.AtMin
	}
	return m
}

// without returns the moments of the other nodes, by subtracting this node's moments (`own`) from
// the federation's (m). ok is false if the other nodes have too few values, or if no data could
// have the resulting moments. The latter means that m never included this node's values, for
// example because the node's update arrived too late.
func (m moments) without(own moments, seen schemas.Seen) (rest moments, ok bool) {
	rest = moments{m.n - own.n, m.sum - own.sum, m.squares - own.squares}
	return rest, rest.n >= minValues &&
		rest.squares+2*float64(seen.Values)*seen.Blur >= rest.sum*rest.sum/rest.n
}

// skew estimates the ratio of the mean to the median, assuming that the values are log-normal.
func (m moments) skew() float64 { return math.Sqrt(max(1, m.squares*m.n/(m.sum*m.sum))) }

// lowerBound estimates a lower bound on the median magnitude of a column's values from their mean.
// It returns 0 for highly skewed values, whose mean may be dominated by a few rows in another unit,
// such as cents.
func (m moments) lowerBound(c *schemas.Column) float64 {
	if m.n < minValues || !(m.skew() <= math.Sqrt(3)) {
		return 0
	}
	return untransformed(c, math.Abs(m.sum)/m.n) / (m.skew() * m.skew())
}

// upperBound returns an approximate upper bound on the median magnitude of a column's values. It
// divides their mean by the estimated ratio of mean to median (the skew). The skew is capped,
// because a single outlier can make it arbitrarily large.
//
// `own` describes this node's values. If this node's mean is at least 13 times the mean of m, it
// probably uses another unit, such as cents. A second node may then use cents too, which would
// cause a large skew without any outlier. The cap is therefore higher in this case.
func (m moments) upperBound(c *schemas.Column, seen schemas.Seen, own moments) float64 {
	mean, counted := math.Abs(m.sum)/m.n, 2.
	if own.n >= minValues/2 && own.sum/own.n >= 13*mean {
		counted = 5
	}
	switch {
	case m.n < minValues:
		return 0
	// Positive and negative values cancel out, so the mean of this column does not show its
	// magnitude. Use the root mean square instead.
	case c.Min < 0:
		return math.Sqrt(max(m.squares/m.n, 0) + seen.Blur)
	case mean < 2*seen.Grain:
		return 0
	}
	return untransformed(c, mean) / min(m.skew(), counted)
}

// noisedBounds estimates bounds on the median magnitude of a column's values from differentially
// private statistics. To allow for the noise, it widens the bounds as if 100 rows had extreme
// values.
func noisedBounds(c *schemas.Column, seen schemas.Seen) validate.TypicalRange {
	const rows = 100
	m := momentsOf(c, seen)
	noise := rows * seen.Grain * schemas.StatGrid
	if m.n < 2*rows {
		return validate.TypicalRange{}
	}
	low := moments{m.n + rows, max(math.Abs(m.sum)-noise, 0), m.squares}
	high := (math.Abs(m.sum) + noise) / (m.n - rows)
	if c.Min < 0 {
		high += math.Sqrt(seen.Variance)
	}
	return validate.TypicalRange{Min: low.lowerBound(c), Max: untransformed(c, high)}
}
