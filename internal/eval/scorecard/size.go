package scorecard

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
)

// A verdict needs MinVerdictGroups independent rows. A classifier also needs minRareGroups of them
// outside the most frequent class.
const (
	MinVerdictGroups = 50
	minRareGroups    = 10
)

// Size counts the rows behind a verdict. The rows of one group, such as a customer, count once.
type Size struct {
	Unit       string // what is counted, such as "row", "group" or "basket"
	Groups     int64
	Classifies bool
	RareGroups int64 // for a classifier, the groups outside the most frequent class
}

// SizeOf returns the size of a table's rows, given the label's kind.
func SizeOf(kind schemas.Kind, rows, groups, rareGroups int64) Size {
	size := Size{Unit: "row", Groups: groups, RareGroups: rareGroups,
		Classifies: kind == schemas.Boolean || kind == schemas.Category}
	if groups < rows {
		size.Unit = "group"
	}
	return size
}

// Shortage says why the rows are too few for a verdict. It returns nil if they are enough.
func (s Size) Shortage() *reasons.Reason {
	switch {
	case s.Groups < MinVerdictGroups:
		return reasons.New(reasons.TooFewEvaluated, format.Count(s.Groups, s.Unit), MinVerdictGroups)
	case s.Classifies && s.RareGroups < minRareGroups:
		return reasons.New(reasons.TooFewEvaluated,
			format.Count(s.RareGroups, s.Unit)+" outside the most frequent class", minRareGroups)
	}
	return nil
}

// RareGroups returns the number of groups outside the most frequent class, given the rows and the
// groups of each class. A group counts once for each of its classes.
func RareGroups(rows, groups []int64) (rare int64) {
	for _, n := range groups {
		rare += n
	}
	return rare - groups[slices.Index(rows, slices.Max(rows))]
}

// SizeCounter measures the Size of a stream of rows.
type SizeCounter struct {
	kind                   schemas.Kind
	label                  int // the label's place in a row
	rows                   int64
	groups                 map[int]bool
	classRows, classGroups []int64 // empty unless the label has classes
	seen                   map[groupClass]bool
}

type groupClass struct{ group, class int }

// NewSizeCounter returns a counter for rows of the given schema.
func NewSizeCounter(s *schemas.Schema) *SizeCounter {
	c := &SizeCounter{kind: s.LabelColumn().Kind, label: s.LabelPlace(), groups: map[int]bool{},
		seen: map[groupClass]bool{}}
	if c.kind == schemas.Boolean || c.kind == schemas.Category {
		c.classRows = make([]int64, max(s.Classes(), 2))
		c.classGroups = make([]int64, len(c.classRows))
	}
	return c
}

// Add counts a row of the group with the given number.
func (c *SizeCounter) Add(row schemas.Row, group int) {
	c.rows++
	c.groups[group] = true
	label := row[c.label]
	if listed := label >= 0 && label < float64(len(c.classRows)); !listed {
		return
	}
	key := groupClass{group, int(label)}
	c.classRows[key.class]++
	if !c.seen[key] {
		c.seen[key] = true
		c.classGroups[key.class]++
	}
}

// Size returns the size of the rows so far.
func (c *SizeCounter) Size() Size {
	groups := int64(len(c.groups))
	var rare int64
	if len(c.classRows) > 0 {
		rare = min(RareGroups(c.classRows, c.classGroups), groups)
	}
	return SizeOf(c.kind, c.rows, groups, rare)
}
