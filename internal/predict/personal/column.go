package personal

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// A value is in one of so many bins, so that a set of bins is one word. Bin 0 is for missing values
// and rare categories.
const binCount = 64

// column is a column that trees split by.
type column struct {
	At      int  // its place in a row
	Ordered bool // whether it has numbers
	// ascending: the numbers at which bins 2, 3, … begin, or the categories of bins 1, 2, …
	Values []float32
}

// columnsOf returns the columns that trees can read, without their values. They leave out owners,
// whom a tree would single out.
func columnsOf(s *schemas.Schema) (all []column) {
	for _, c := range s.Columns {
		kinds := []schemas.Kind{schemas.Numeric, schemas.Boolean, schemas.Category, schemas.ID}
		if slices.Contains(kinds, c.Kind) && c.Feature() && c.Name != s.Label && !c.Owner {
			at, _ := s.Place(c.Name)
			all = append(all, column{At: at, Ordered: c.Kind == schemas.Numeric})
		}
	}
	return all
}

func (c *column) bin(v float32) uint8 {
	if v != v {
		return 0
	}
	n, rest := 0, len(c.Values) // n values are at most v
	for rest > 0 {
		half := rest / 2
		if c.Values[n+half] <= v {
			n, rest = n+half+1, rest-half-1
		} else {
			rest = half
		}
	}
	switch {
	case c.Ordered:
		return uint8(n + 1)
	case n > 0 && c.Values[n-1] == v:
		return uint8(n)
	}
	return 0
}

// minCategoryRows is the number of rows from which a category has a bin of its own. Trees would
// learn rarer ones by heart.
const minCategoryRows = 5

// fitBins chooses the bins for a sample of values, which it overwrites.
func (c *column) fitBins(sample []float32) {
	sample = slices.DeleteFunc(sample, func(v float32) bool {
		return v != v || math.IsInf(float64(v), 0)
	})
	slices.Sort(sample)
	type run struct {
		value float32
		rows  int
	}
	var runs []run
	for i, v := range sample {
		if i == 0 || v != sample[i-1] {
			runs = append(runs, run{value: v})
		}
		runs[len(runs)-1].rows++
	}
	if !c.Ordered {
		runs = slices.DeleteFunc(runs, func(r run) bool { return r.rows < minCategoryRows })
		slices.SortStableFunc(runs, func(a, b run) int { return cmp.Compare(b.rows, a.rows) })
		for _, r := range runs[:min(len(runs), binCount-1)] {
			c.Values = append(c.Values, r.value)
		}
		slices.Sort(c.Values)
		return
	}
	// A bin ends when it has its share of the remaining rows, so a common value takes only one.
	left, filled := len(sample), 0
	for i, r := range runs {
		free := binCount - 1 - len(c.Values)
		if i > 0 && free > 1 && (filled*free >= left || len(runs)-i < free) {
			c.Values, left, filled = append(c.Values, r.value), left-filled, 0
		}
		filled += r.rows
	}
}
