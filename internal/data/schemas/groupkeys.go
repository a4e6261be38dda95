package schemas

import "math"

// GroupKeys returns Keys that hash a row's group, or nil if the schema has no group column.
func GroupKeys(s *Schema) *Keys {
	k := GroupIndex(s)
	if k < 0 {
		return nil
	}
	from, to := s.Place(s.Columns[k].Name)
	return &Keys{[]keyColumn{{&s.Columns[k], from, min(to, from+keyValues)}}}
}

// GroupCounter numbers and counts the groups of rows. A row without a group is a group of its own.
type GroupCounter struct {
	keys    *Keys
	periods Periods
	numbers map[[2]float64]int // by the group column's values, of which there are one or two
	count   int
}

// NewGroupCounter returns a GroupCounter for rows of the schema s, which may lack a group column.
func NewGroupCounter(s *Schema) *GroupCounter {
	return &GroupCounter{keys: GroupKeys(s), numbers: map[[2]float64]int{}}
}

// NewClusterCounter returns a counter of the independent units behind a standard error. They are
// the periods of Schema.SplitBy, or groups for rows without a period.
func NewClusterCounter(s *Schema) *GroupCounter {
	g := NewGroupCounter(s)
	g.periods = PeriodsOf(s)
	return g
}

// Add returns the number of a row's group. Groups are numbered from 0, in order of appearance.
func (g *GroupCounter) Add(row Row) int {
	period, ok := g.periods.Of(row)
	group := [2]float64{float64(period), -1}
	if !ok && g.keys != nil {
		c := g.keys.columns[0]
		group, ok = [2]float64{row[c.from], row[c.to-1]}, !math.IsNaN(row[c.from])
	}
	if ok {
		if n, known := g.numbers[group]; known {
			return n
		}
		g.numbers[group] = g.count
	}
	g.count++
	return g.count - 1
}

// Count returns the number of groups so far.
func (g *GroupCounter) Count() int { return g.count }
