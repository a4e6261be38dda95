package columncheck

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
)

// RangeCounter counts values that are out of range according to a job's column statistics. One
// example is a category that did not occur when the statistics were computed. Another is a number
// far above all numbers in the statistics.
type RangeCounter struct {
	counts *review.ColumnCounts
	checks []rangeCheck
}

// rangeCheck defines which values of one column are out of range, according to the job's column
// statistics.
type rangeCheck struct {
	count     *int64
	offset    int
	low, high float64 // numbers outside [low, high] are out of range
	// unseen is true for each category that did not occur in the statistics. It is nil for numeric
	// columns.
	unseen  []bool
	missing bool // whether a missing value is out of range
}

// NewRangeCounter returns a RangeCounter that adds its results to `counts`, which must have one
// entry per column of the statistics' schema.
//
// The counter shows whether new statistics are needed, so it skips these columns:
//
//   - ids, texts, quantities and pixels, which have no statistics
//   - the inputs of imported models, which are not normalised
//   - the components of a timestamp, in which new values such as the next month are expected
func NewRangeCounter(stats *schemas.Statistics, counts *review.ColumnCounts) *RangeCounter {
	b, schema := &RangeCounter{counts: counts}, stats.Schema()
	counts.PastRows = stats.Rows()
	raw := schema.Inputs() == schemas.InputsRaw || schema.Inputs() == schemas.InputsRawNaN
	for i := range schema.Columns {
		c, seen := &schema.Columns[i], stats.Seen(i)
		k := rangeCheck{count: &counts.Columns[i].Beyond, offset: spanOf(schema, c.Name).from}
		var past float64
		switch {
		case c.Name != schema.Label && (raw || schema.Image != nil), c.Part != "":
			continue
		case seen.Shares != nil:
			past = k.byCategories(seen)
		case c.Kind != schemas.Numeric, c.Quantity:
			continue
		case seen.Values == 0:
			k.low, k.high = math.Inf(1), math.Inf(-1)
		case seen.Quantiles != nil:
			past = k.byQuantiles(c, seen)
			// With piecewise-linear input encoding, the model can represent a missing value only if
			// the column had missing values when the statistics were computed. Otherwise, a missing
			// value is out of range.
			k.missing = schema.Inputs() == schemas.InputsPiecewise && seen.Values == stats.Rows()
		default:
			past = k.byDeviations(c, seen)
		}
		counts.Columns[i].PastBeyond = int64(math.Ceil(past))
		b.checks = append(b.checks, k)
	}
	return b
}

// byCategories marks a category as out of range if it does not occur in the column's statistics.
//
// Even without drift, new rows contain some unseen categories. The result estimates how many, in a
// new sample as large as the one behind the statistics. It is the number of categories that
// occurred exactly once (the Good-Turing estimate; Good, 1953, "The population frequencies of
// species").
func (k *rangeCheck) byCategories(seen schemas.Seen) (past float64) {
	for _, share := range seen.Shares {
		rows := math.Round(share * float64(seen.Values))
		k.unseen = append(k.unseen, rows == 0)
		if rows == 1 {
			past++
		}
	}
	return past
}

// byQuantiles sets a column's expected range to the interval between its first and last quantiles.
// It returns an upper bound on how many values were already outside this range when the statistics
// were computed.
func (k *rangeCheck) byQuantiles(c *schemas.Column, seen schemas.Seen) (past float64) {
	const (
		// rounding is the maximum relative error of a stored quantile, which may be rounded below
		// its true value.
		rounding = 0x1p-18
		// belowFirst caps the estimated number of values below the first quantile. Its unit is one
		// bin, which is the number of values between two adjacent quantiles. With piecewise-linear
		// input encoding, the true number is at most 1/16 of a bin.
		belowFirst = 1. / 8
	)
	first, last := seen.Quantiles[0], seen.Quantiles[len(seen.Quantiles)-1]
	// `slack` returns the maximum rounding error of a stored quantile. The error is normally
	// relative to the quantile's value. In a column with a narrow range, it is relative to the
	// width of the range, because quantiles are then stored as offsets from the column's minimum.
	slack := func(edge float64) float64 {
		return rounding * min(math.Abs(edge), 1024*(c.Max-c.Min))
	}
	k.low, k.high = first.Value-slack(first.Value), last.Value+slack(last.Value)
	below := min(first.At, belowFirst/float64(len(seen.Quantiles)))
	return (below + last.Above) * float64(seen.Values)
}

// byDeviations sets a column's expected range to the mean plus or minus five standard deviations.
// Some values may already have been outside this range when the statistics were computed. The
// result is an upper bound on their number, from Chebyshev's inequality.
func (k *rangeCheck) byDeviations(c *schemas.Column, seen schemas.Seen) (past float64) {
	const deviations = 5
	reach := deviations * math.Sqrt(seen.Variance+seen.Blur)
	k.low, k.high = untransformed(c, seen.Mean-reach), untransformed(c, seen.Mean+reach)
	return float64(seen.Values) / (deviations * deviations)
}

// untransformed inverts the log transform that is applied to long-tailed columns.
func untransformed(c *schemas.Column, x float64) float64 {
	if c.LongTail {
		return math.Expm1(x)
	}
	return x
}

// Add counts the out-of-range values in rows, which must use the statistics' schema.
func (b *RangeCounter) Add(rows []schemas.Row) {
	b.counts.CheckedRows += int64(len(rows))
	for _, row := range rows {
		for i := range b.checks {
			if k := &b.checks[i]; k.isOutOfRange(row[k.offset]) {
				*k.count++
			}
		}
	}
}

func (k *rangeCheck) isOutOfRange(x float64) bool {
	switch {
	case math.IsNaN(x):
		return k.missing
	case k.unseen != nil:
		return k.unseen[int(x)]
	}
	return x < k.low || x > k.high
}
