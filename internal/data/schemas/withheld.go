package schemas

import "slices"

// A list cannot be empty, so a draft that withholds nearly all values of a column lists fillers.
var fillers = []string{"(withheld 1)", "(withheld 2)"}

// IsFiller reports whether SetList added the value to keep a list valid.
func IsFiller(value string) bool { return slices.Contains(fillers, value) }

// SetList sets the categories or ids of column c of s, with as few fillers as possible. For ids, it
// also sets the range of c and of the histories that are derived from it.
func SetList(s *Schema, c *Column, values []string) {
	c.Categories = slices.DeleteFunc(slices.Clone(values), IsFiller)
	for n := len(c.Categories); n == 0 || n == 1 && (c.Kind == ID || c.Name == s.Label); n++ {
		c.Categories = append(c.Categories, fillers[n])
	}
	FitIDs(s, c)
}

// FitIDs sets the Max of an id column of s to the number of ids that it lists, and likewise for the
// histories that are derived from it. It ignores other kinds of column.
func FitIDs(s *Schema, of *Column) {
	if of.Kind != ID {
		return
	}
	was := of.Max
	of.Max = float64(len(of.Categories))
	for k := range s.Columns {
		if c := &s.Columns[k]; Gathered(c) && c.Of == of.Name && c.Max == was {
			c.Max = of.Max
		}
	}
}
