package personal

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Groups locates the group column in a row. The rows of a group, such as the lines of an order,
// often share their label. They are therefore kept in one fold, and count as one observation. The
// zero value means that there is no group column. With splitBy, a dated row's group is its period.
type Groups struct {
	From, To int
	Periods  schemas.Periods `json:",omitzero"`
}

// GroupsOf returns the Groups of a schema.
func GroupsOf(s *schemas.Schema) (g Groups) {
	if i := schemas.GroupIndex(s); i >= 0 {
		g.From, g.To = s.Place(s.Columns[i].Name)
	}
	g.Periods = schemas.PeriodsOf(s)
	return g
}

func (g Groups) hasColumn() bool { return g.To > g.From || g.Periods.Exist() }

// Fold assigns a row to fold 0 or 1. Each fold gets about half of the groups.
func (g Groups) Fold(row schemas.Row) int { return int(g.hash(row) >> 31) }

// hash returns a hash of the row's group, or of all its values if it has no group.
func (g Groups) hash(row schemas.Row) uint32 {
	if period, ok := g.Periods.Of(row); ok {
		// Periods are too few for a hash to balance the folds, so they take turns.
		return uint32(period/(2*schemas.ValidationEvery))<<31 | uint32(period)&(1<<31-1)
	}
	if g.To > g.From && !math.IsNaN(row[g.From]) {
		row = row[g.From:g.To]
	}
	var h uint64
	for _, v := range row {
		// The bit pattern of NaN differs between processors. Hash a fixed value instead, so that a
		// row gets the same fold on every machine.
		if math.IsNaN(v) {
			v = -1
		}
		h = (h ^ math.Float64bits(v)) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	return uint32(h * 0xbf58476d1ce4e5b9 >> 32)
}

// groupOf returns a number that the rows of one group share. Without a group column, each row is
// its own group.
func (p *dataset) groupOf(row int) uint32 {
	if p.groups == nil {
		return uint32(row)
	}
	return p.groups[row]
}

func (p *dataset) countGroups() int {
	if p.groups == nil {
		return len(p.y)
	}
	sorted := slices.Clone(p.groups)
	slices.Sort(sorted)
	return len(slices.Compact(sorted))
}

// countGroups returns the number of groups among rows that are sorted by group.
func countGroups(rows []heldOut) (n int) {
	for i := range rows {
		if endsGroup(rows, i) {
			n++
		}
	}
	return n
}

func endsGroup(rows []heldOut, i int) bool {
	return i == len(rows)-1 || rows[i+1].group != rows[i].group
}
