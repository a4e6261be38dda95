package personal

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// A category is unfamiliar if the release knows it and the node's training rows lack it. The node's
// trees would treat it as a missing value, so such rows keep the release's prediction.

// Adapts reports whether Adjust applies to a row, which must have no unfamiliar category.
func (m *Model) Adapts(row schemas.Row) bool {
	for j := range m.Columns {
		if c := &m.Columns[j]; c.Unfamiliar.has(float32(row[c.At])) {
			return false
		}
	}
	return true
}

// valueSet is a bit set of the values of a category, boolean or id column.
type valueSet []byte

func (s valueSet) has(v float32) bool {
	return v >= 0 && v < float32(8*len(s)) && s[int(v)/8]>>(int(v)%8)&1 == 1
}

func (s valueSet) add(v int) { s[v/8] |= 1 << (v % 8) }

func (s valueSet) remove(v float32) {
	if s.has(v) {
		s[int(v)/8] &^= 1 << (int(v) % 8)
	}
}

// knownValues returns the values that a release knows, by the column's index in a row. These are
// the categories and booleans that its statistics have counted. Ids are not counted, so a release
// that reads them knows those that its schema lists.
func knownValues(release *model.Model) map[int]valueSet {
	s, known := release.Schema, map[int]valueSet{}
	for i, c := range s.Columns {
		at, _ := s.Place(c.Name)
		switch n := len(c.Categories); {
		case c.Kind == schemas.Category || c.Kind == schemas.Boolean:
			known[at] = make(valueSet, n/8+1)
			for v, share := range release.Statistics.Seen(i).Shares {
				if share > 0 {
					known[at].add(v)
				}
			}
		case c.Kind == schemas.ID && n > 0 && s.Bins() == nil:
			known[at] = make(valueSet, n/8+1)
			for v := range n {
				known[at].add(v + 1)
			}
		}
	}
	return known
}

// findUnfamiliar sets each column's unfamiliar values. It reports for each validation row whether
// it has one.
func (e *Examples) findUnfamiliar() []bool {
	known, width := knownValues(e.release), len(e.columns)
	inRow := make([]bool, len(e.validation.y))
	for j := range e.columns {
		c := &e.columns[j]
		c.Unfamiliar = known[c.At]
		if c.Unfamiliar == nil {
			continue
		}
		for i := range e.train.y {
			c.Unfamiliar.remove(e.train.values[i*width+j])
		}
		for i := range inRow {
			inRow[i] = inRow[i] || c.Unfamiliar.has(e.validation.values[i*width+j])
		}
	}
	return inRow
}

// Upgrade completes a model that an earlier version saved without its unfamiliar categories. Every
// category without a bin then counts as unfamiliar. That may include rare ones that the node has,
// in which case Upgrade reports that the model should be retrained.
func (m *Model) Upgrade(release *model.Model) (retrain bool) {
	known := knownValues(release)
	for j := range m.Columns {
		c := &m.Columns[j]
		if c.Unfamiliar != nil {
			continue
		}
		c.Unfamiliar = known[c.At]
		for _, v := range c.Values {
			c.Unfamiliar.remove(v)
		}
		retrain = retrain || slices.ContainsFunc(c.Unfamiliar, func(b byte) bool { return b != 0 })
	}
	return retrain
}
