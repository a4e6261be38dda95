package skew

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/drift"
)

// minOwnRows is the number of a node's own rows, or of pairs of them, that count as evidence.
const minOwnRows = 64

// ownSample holds some of a node's training rows. The zero value has none, and clears no suspect.
type ownSample struct {
	schema *schemas.Schema
	rows   []schemas.Row
	// neighbours lists the rows that follow a row of another group. If sameDay is true, both rows
	// are from the same day, so they show whether a column varies within a day. Otherwise they are
	// merely stored next to each other, and the table may be shuffled.
	neighbours []int
	sameDay    bool
}

func newOwnSample(s *schemas.Schema, rows []schemas.Row) ownSample {
	if len(rows) < minOwnRows {
		return ownSample{}
	}
	o := ownSample{schema: s, rows: rows}
	if i := slices.IndexFunc(s.Columns, isTime); i >= 0 {
		const day = 24 * 60 * 60
		at, _ := s.Place(s.Columns[i].Name)
		seconds := func(row schemas.Row) int64 { return schemas.StoredTime(row[at]).Unix() }
		slices.SortStableFunc(rows,
			func(a, b schemas.Row) int { return cmp.Compare(seconds(a), seconds(b)) })
		o.neighbours = o.pairs(func(a, b schemas.Row) bool {
			return !math.IsNaN(a[at]) && seconds(a)/day == seconds(b)/day
		})
		o.sameDay = len(o.neighbours) >= minOwnRows
	}
	if !o.sameDay {
		o.neighbours = o.pairs(func(_, _ schemas.Row) bool { return true })
	}
	return o
}

func isTime(c schemas.Column) bool { return c.Kind == schemas.Time }

// pairs returns each row that is close to the previous row, but not in its group.
func (o *ownSample) pairs(isClose func(a, b schemas.Row) bool) (all []int) {
	groups, previous := schemas.NewGroupCounter(o.schema), 0
	for i, row := range o.rows {
		group := groups.Add(row)
		if group != previous && isClose(o.rows[i-1], row) {
			all = append(all, i)
		}
		previous = group
	}
	return all
}

// clears reports whether the node's own rows explain a suspect.
func (o *ownSample) clears(c *suspect) bool {
	if o.rows == nil {
		return false
	}
	at, _ := o.schema.Place(c.Column)
	values := make([]float64, len(o.rows))
	for i, row := range o.rows {
		values[i] = valueOf(c.column, row[at])
	}
	switch value, share := commonest(c.values); {
	case c.How == Missing:
		return shareOf(values, value) > usuallyEmpty
	case c.How == Clipped || c.How == Unknown:
		return shareOf(c.values, c.replacement)-shareOf(values, c.replacement) < largeShare
	case c.plausible && share >= throughout:
		return o.changesSlowly(values) || !dominates(share, shareOf(values, value), c.sources)
	}
	own := drift.OfValues(c.column, values)
	distance, _ := own.Distance(c.values)
	return distance < max(farDrift, min(own.Threshold(), unseenDrift))
}

// changesSlowly reports whether a column belongs to a shop or a day rather than to a row. Its
// values then differ far less often between neighbouring rows than between any two rows.
func (o *ownSample) changesSlowly(values []float64) bool {
	const factor = 3
	near, far := 0, 0.
	for _, i := range o.neighbours {
		if !same(values[i-1], values[i]) {
			near++
		}
		far += 1 - shareOf(values, values[i])
	}
	return float64(factor*near) <= far
}
