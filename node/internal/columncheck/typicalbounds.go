package columncheck

import (
	"cmp"
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// A node detects a wrong unit, such as cents instead of euros, by comparing its values with the
// federation's typical range. That range comes from a job's statistics, which may be recomputed
// from only a few days of rows. A single node with a wrong unit can dominate such statistics, so
// new statistics do not simply replace the range:
//
//   - The range widens only as far as the other nodes' values require.
//   - The range never narrows so much that it excludes values that used to be typical for this
//     node.

// typicalBounds is the range of magnitudes that a node considers typical for a column.
type typicalBounds struct {
	validate.TypicalRange
	// Floor and Ceiling limit how far new statistics can narrow the range. The range's upper bound
	// (Max) stays above Floor, and its lower bound (Min) stays below Ceiling. Both limits are
	// derived from this node's own values, so that a value that was once typical never triggers a
	// warning. Both are 0 until the node has contributed enough rows to the statistics.
	Floor, Ceiling float64 `json:",omitempty"`
}

// updateBounds returns each column's typical range, updated with new statistics. `own` holds the
// statistics of this node's rows, and may be nil.
func updateBounds(
	before map[string]typicalBounds, stats, own *schemas.Statistics, noised bool,
) map[string]typicalBounds {
	all, now, schema := map[string]typicalBounds{}, typicalMagnitudes(stats, own, noised),
		stats.Schema()
	for i := range schema.Columns {
		c := &schema.Columns[i]
		u, known := before[c.Name]
		if c.Kind != schemas.Numeric || !known && now[c.Name] == (validate.TypicalRange{}) {
			continue
		}
		var mine, others float64
		if own != nil {
			seen, part := stats.Seen(i), momentsOf(c, own.Seen(i))
			if rest, ok := momentsOf(c, seen).without(part, seen); ok {
				others = roundMagnitude(rest.upperBound(c, seen, part))
			}
			mine = part.magnitude(c)
		}
		if known && !noised {
			u.update(now[c.Name], others)
		} else {
			u = typicalBounds{TypicalRange: now[c.Name]}
		}
		if mine > 0 {
			// Allow the node's values to be this many times larger or smaller than their mean.
			const room = 4
			u.Floor = max(u.Floor, min(mine/room, cmp.Or(u.Max, math.Inf(1))))
			u.Ceiling = min(cmp.Or(u.Ceiling, math.Inf(1)), max(mine*room, u.Min))
		}
		all[c.Name] = u
	}
	return all
}

// keepWidth undoes any narrowing of the bounds that were known before. The coordinators see whether
// a masked node declines. If they could narrow its bounds step by step with crafted statistics, they
// would find the magnitude of its values.
func keepWidth(now, before map[string]typicalBounds) {
	for name, was := range before {
		u := now[name]
		u.Max = max(u.Max, was.Max)
		u.Min = min(u.Min, cmp.Or(was.Min, u.Min))
		now[name] = u
	}
}

// update moves the bounds towards the range `to`, which was computed from new statistics. `others`
// is the magnitude of the other nodes' values, or 0 if it is unknown.
func (u *typicalBounds) update(to validate.TypicalRange, others float64) {
	was := u.TypicalRange
	if to.Min < was.Min {
		u.Min = max(to.Min, min(was.Min, cmp.Or(others, was.Min)))
	} else {
		u.Min = min(to.Min, cmp.Or(u.Ceiling, was.Min, was.Max))
	}
	if limit := cmp.Or(to.Max, math.Inf(1)); was.Max > 0 && limit > was.Max {
		u.Max = min(limit, max(was.Max, others))
	} else if to.Max > 0 {
		u.Max = max(to.Max, cmp.Or(u.Floor, was.Max, was.Min))
	}
}

// magnitude returns the typical size of a column's values, rounded to a power of two. It returns 0
// if there are so few values that the result could reveal individual rows.
func (m moments) magnitude(c *schemas.Column) float64 {
	if m.n < minValues/2 {
		return 0
	}
	size := untransformed(c, math.Abs(m.sum)/m.n)
	if c.Min < 0 {
		size = math.Sqrt(m.squares / m.n)
	}
	return roundMagnitude(math.Exp2(math.Round(math.Log2(size))))
}
