package personal

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"choir.example/internal/data/schemas"
)

// binCount is the number of bins per column, chosen so that a set of bins fits in a uint64. Bin 0
// holds missing values and rare categories.
const binCount = 64

// column describes a feature column that trees can split on.
type column struct {
	At      int  // index of the column in a row
	Ordered bool // true for a numeric column
	// Values defines the bins, and is sorted in ascending order. For a numeric column it holds the
	// lower bound of each bin, starting with bin 2. For other columns it holds the category of each
	// bin, starting with bin 1.
	Values []float32
	// Unfamiliar holds the categories that the release knows and the node's training rows lack.
	Unfamiliar valueSet `json:",omitempty"`
}

// columnsOf returns the columns that trees can split on, with their Values not yet set. Row owner
// columns are excluded, because a tree could use them to single out individuals.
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
	// n counts the values <= v. The binary search has no branch that depends on v, because the
	// processor could not predict it.
	n := 0
	for rest := len(c.Values); rest > 0; rest /= 2 {
		passed := 0
		if c.Values[n+rest/2] <= v {
			passed = 1
		}
		n += (rest - rest/2) & -passed
	}
	switch {
	case c.Ordered:
		return uint8(n + 1)
	case n > 0 && c.Values[n-1] == v:
		return uint8(n)
	}
	return 0
}

// minCategoryRows is the minimum number of rows for a category to get its own bin. Trees would
// overfit rarer categories.
const minCategoryRows = 5

// fitBins chooses the column's bins from a sample of its values. It overwrites the sample.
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
	var tails []float32
	if len(runs) >= binCount { // otherwise each value gets a bin
		tails = tailThresholds(sample)
	}
	// Fill the bins in order, and give each an equal share of the remaining rows. A very frequent
	// value then fills one bin, and the other bins are spread over the other values.
	left, filled := len(sample), 0
	for i, r := range runs {
		free := binCount - 1 - len(tails) - len(c.Values)
		if i > 0 && free > 1 && (filled*free >= left || len(runs)-i < free) {
			c.Values, left, filled = append(c.Values, r.value), left-filled, 0
		}
		filled += r.rows
	}
	c.Values = append(c.Values, tails...)
	slices.Sort(c.Values)
	c.Values = slices.Compact(c.Values)
}

// minTailRows is the minimum number of rows beyond a tail threshold.
const minTailRows = 10

// tailThresholds returns thresholds that separate the outer 10, 20, 40, … values at both ends of a
// sorted sample, up to the size of an ordinary bin. Tied values stay in the tail.
func tailThresholds(sorted []float32) (all []float32) {
	n := len(sorted)
	for rows := minTailRows; rows < n/binCount; rows *= 2 {
		if i := sort.Search(n, func(i int) bool { return sorted[i] > sorted[rows-1] }); i < n {
			all = append(all, sorted[i])
		}
		if high := sorted[n-rows]; high > sorted[0] {
			all = append(all, high)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
