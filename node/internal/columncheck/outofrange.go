package columncheck

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
)

// RangeCounter counts values that are outside the range of a job's column statistics. Examples are
// a category that did not occur when the statistics were computed, and a number far above those
// that did.
type RangeCounter struct {
	counts *review.ColumnCounts
	checks []rangeCheck
}

// rangeCheck defines which values of one column are outside the range of the statistics.
type rangeCheck struct {
	count     *int64
	offset    int
	low, high float64 // numbers outside [low, high] are out of range
	// unseen is true for each category that did not occur in the statistics. It is nil for numeric
	// columns.
	unseen  []bool
	missing bool // whether a missing value is out of range
}

// NewRangeCounter returns a RangeCounter that adds to counts. counts must have one entry per column
// of the statistics' schema.
//
// It skips columns for which new statistics would make no difference: ids, texts and pixels, which
// have no statistics, and the inputs of imported models, which are not normalised. It also skips
// the components of a timestamp, because new values such as the next month are expected.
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
		case c.Kind != schemas.Numeric:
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
// It returns an estimate of how many values in a new sample of the same size would have such an
// unseen category. The estimate is the number of categories that occurred exactly once (the
// Good-Turing estimate; Good, 1953, "The population frequencies of species").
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
		// belowFirst limits how many values are assumed to lie below the first quantile: at most an
		// eighth as many as in one quantile bin. With piecewise-linear input encoding, the true
		// number is at most a sixteenth of a bin.
		belowFirst = 1. / 8
	)
	first, last := seen.Quantiles[0], seen.Quantiles[len(seen.Quantiles)-1]
	// The slack function returns the maximum rounding error of a quantile. In a column with a
	// narrow range, quantiles are stored as offsets from the column's minimum. Their error then
	// depends on the width of the range.
	slack := func(edge float64) float64 {
		return rounding * min(math.Abs(edge), 1024*(c.Max-c.Min))
	}
	k.low, k.high = first.Value-slack(first.Value), last.Value+slack(last.Value)
	below := min(first.At, belowFirst/float64(len(seen.Quantiles)))
	return (below + last.Above) * float64(seen.Values)
}

// byDeviations sets a column's expected range to five standard deviations around the mean. It
// returns an upper bound on how many values were already outside this range when the statistics
// were computed. The bound follows from Chebyshev's inequality.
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
