package skew

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/drift"
	"choir.example/model"
	"choir.example/model/task"
)

// Kinds of skew that only CheckFile reports.
const (
	Clipped = "clipped" // many numbers were outside the column's range
	Unknown = "unknown" // many categories were not in the column's list
	Unit    = "unit"    // the numbers are within the range, but of another magnitude
	Unseen  = "unseen"  // the rows share a value that no training row has
)

const (
	// largeShare is the fraction of replaced values, beyond that of the training rows, from which a
	// column counts as misread.
	largeShare = .2
	// unitFactor is the ratio between two medians from which they count as different units.
	unitFactor = 20
)

// Replaced holds, by column, the fraction of a file's values that the model does not receive: the
// column is absent, or a value was clipped or is an unknown category.
type Replaced map[string]float64

// Misread reports whether the finding shows wrong inputs. Any other finding can also be a segment
// of the training rows, such as one country.
func (f Finding) Misread() bool {
	return slices.Contains([]string{Missing, Clipped, Unknown, Unit, Unseen}, f.How)
}

// CheckFile is like Check, but also tells wrong inputs from a segment of the rows.
func CheckFile(
	m *model.Model, p task.Predictor, s Sample, replaced Replaced, ownRows func() []schemas.Row,
) []Finding {
	if !isChecked(m) {
		return nil
	}
	columns, sources := s.columns(m.Schema)
	if columns == nil {
		return nil
	}
	differing := s.suspects(m.Statistics)
	var all []suspect
	for k, i := range inputs(m.Schema) {
		c := suspect{column: &m.Schema.Columns[i], values: columns[k], sources: sources}
		c.Column = c.column.Name
		at := slices.IndexFunc(differing, func(d suspect) bool { return d.Column == c.Column })
		switch {
		case c.isReplaced(m.Statistics, i, replaced[c.Column]), c.hasOtherUnit(m.Statistics.Seen(i)):
		case at < 0:
			continue
		default:
			c = differing[at]
			value, _ := commonest(c.values)
			if c.How == Constant && usualShare(m.Statistics, i, value) == 0 {
				c.How = Unseen
			}
		}
		all = append(all, c)
	}
	return confirm(m, p, all, ownRows)
}

// isReplaced reports whether far more values were replaced than the training rows explain, and
// records how. The argument is the fraction of the file's values that were replaced.
func (c *suspect) isReplaced(stats *schemas.Statistics, i int, replaced float64) bool {
	if replaced < largeShare {
		return false
	}
	empty := shareOf(c.values, math.NaN())
	usual := emptyShare(stats, i)
	switch {
	case empty >= throughout:
		c.How = Missing
		return usual <= usuallyEmpty
	case c.column.Kind == schemas.Category:
		c.How = Unknown
		c.replacement = math.NaN()
		return empty-usual >= largeShare
	case c.column.Kind != schemas.Numeric:
		return false // new ids are ordinary
	}
	c.How = Clipped
	for _, c.replacement = range []float64{c.column.Max, c.column.Min} {
		if shareOf(c.values, c.replacement)-usualShare(stats, i, c.replacement) >= largeShare {
			return true
		}
	}
	return false
}

// hasOtherUnit reports whether the median of a quantity is of another magnitude than that of the
// training rows, and records it. A median lies within one standard deviation of the mean.
func (c *suspect) hasOtherUnit(seen schemas.Seen) bool {
	// A long tail can reach unitFactor, so high values must also be this many deviations away.
	const farDeviations = 5
	median, share := commonest(c.values)
	isQuantity := c.column.Kind == schemas.Numeric && c.column.Min >= 0 && seen.Values > 0 &&
		seen.AtMin <= .5
	if !isQuantity || c.sources < minSources || share >= throughout || !(median > 0) {
		return false
	}
	fromMean := func(deviations float64) float64 {
		x := seen.Mean + deviations*(math.Sqrt(seen.Variance+seen.Blur)+seen.Grain)
		if c.column.LongTail {
			return math.Expm1(x)
		}
		return x
	}
	c.How = Unit
	return median*unitFactor < fromMean(-1) ||
		median > max(unitFactor*fromMean(1), fromMean(farDeviations))
}

// emptyShare returns the fraction of the training rows in which column i is empty. It assumes 0 for
// ids and hashed texts, which have no statistics.
func emptyShare(stats *schemas.Statistics, i int) float64 {
	n := stats.Seen(i).Values
	if n == 0 && !hasDistribution(&stats.Schema().Columns[i]) {
		return 0
	}
	return 1 - float64(n)/float64(stats.Rows())
}

// usualShare returns an upper bound on the fraction of the training rows that have x in column i.
func usualShare(stats *schemas.Statistics, i int, x float64) float64 {
	usual := drift.OfStatistics(stats, i).Share(x)
	c := &stats.Schema().Columns[i]
	if c.Kind == schemas.Numeric {
		return min(usual, shareByMoments(c, stats.Seen(i), x))
	}
	return usual
}
