package columncheck

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
)

// RangeCounter counts the values that statistics have not seen, or that their models cannot tell
// apart.
type RangeCounter struct {
	counts *review.ColumnCounts
	checks []rangeCheck
}

// rangeCheck says which values of a column are beyond the statistics.
type rangeCheck struct {
	count     *int64
	offset    int
	low, high float64 // those outside
	unseen    []bool  // by category; nil for numbers
	missing   bool    // a missing one
}

// NewRangeCounter returns what adds to counts, which have the columns of the statistics' schema.
//
// Statistics hold nothing of ids, texts and pixels, and imported models read their inputs raw. New
// statistics would change nothing there, so they are not checked. Nor are the parts of a time,
// since the next month is no news.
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
			// ramps have an input for a missing value only if one was
			k.missing = schema.Inputs() == schemas.InputsPiecewise && seen.Values == stats.Rows()
		default:
			past = k.byDeviations(c, seen)
		}
		counts.Columns[i].PastBeyond = int64(math.Ceil(past))
		b.checks = append(b.checks, k)
	}
	return b
}

// byCategories returns the number of categories that occurred once. So many of the past values were
// new to the others (Good, 1953, The population frequencies of species).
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

// byQuantiles returns how many past values may lie outside the edges.
func (k *rangeCheck) byQuantiles(c *schemas.Column, seen schemas.Seen) (past float64) {
	const (
		rounding = 0x1p-18 // of an edge, which may lie below a value that is at it
		// Ramps leave at most a sixteenth of their first group below them.
		belowFirst = 1. / 8
	)
	first, last := seen.Quantiles[0], seen.Quantiles[len(seen.Quantiles)-1]
	slack := func(edge float64) float64 { // in a narrow range, edges count from its minimum
		return rounding * min(math.Abs(edge), 1024*(c.Max-c.Min))
	}
	k.low, k.high = first.Value-slack(first.Value), last.Value+slack(last.Value)
	below := min(first.At, belowFirst/float64(len(seen.Quantiles)))
	return (below + last.Above) * float64(seen.Values)
}

// byDeviations returns how many past values may lie so far out, by Chebyshev's inequality.
func (k *rangeCheck) byDeviations(c *schemas.Column, seen schemas.Seen) (past float64) {
	const deviations = 5
	reach := deviations * math.Sqrt(seen.Variance+seen.Blur)
	k.low, k.high = untransformed(c, seen.Mean-reach), untransformed(c, seen.Mean+reach)
	return float64(seen.Values) / (deviations * deviations)
}

// untransformed undoes the logarithm of a long tail.
func untransformed(c *schemas.Column, x float64) float64 {
	if c.LongTail {
		return math.Expm1(x)
	}
	return x
}

// Add takes rows of the statistics' schema.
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
