package infer

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// A draft measures on its sample how well one column alone predicts the label.

// target is the label in the rows of the sample, as vectors with one entry that is not 0: a class
// is a 1 at its index, and a number is its rank at index 0.
type target struct {
	class []int // -1 if the label is missing
	value []float64
	sums  []float64 // by class
	rows  float64   // with a label
}

// newTarget reads the label from its column, whose kind is decided.
func newTarget(label *profile) *target {
	t := &target{class: make([]int, len(label.sample)), value: make([]float64, len(label.sample))}
	if label.column.Kind == schemas.Numeric {
		numbers := label.sampled(schemas.Numeric)
		sorted := sortedNumbers(numbers)
		for i, x := range numbers {
			rank, _ := slices.BinarySearch(sorted, x)
			t.value[i] = float64(rank) / float64(len(numbers))
			if math.IsNaN(x) {
				t.class[i] = -1
			}
		}
	} else {
		for i, class := range wordGroups(label.sample) {
			t.class[i], t.value[i] = class-1, 1
		}
	}
	t.sums = make([]float64, len(t.class)+1)
	for i, class := range t.class {
		if class >= 0 {
			t.sums[class] += t.value[i]
			t.rows++
		}
	}
	return t
}

// sortedNumbers returns those that are not missing, in order.
func sortedNumbers(numbers []float64) []float64 {
	sorted := slices.DeleteFunc(slices.Clone(numbers), math.IsNaN)
	slices.Sort(sorted)
	return sorted
}

// wordGroups numbers the different words from 1. A missing one is 0.
func wordGroups(words []string) []int {
	groups, numbers := make([]int, len(words)), map[string]int{"": 0}
	for i, word := range words {
		if _, known := numbers[word]; !known {
			numbers[word] = len(numbers)
		}
		groups[i] = numbers[word]
	}
	return groups
}

// numberGroups puts neighbouring numbers into small groups, so that even a threshold that few rows
// pass shows. A frequent number has its own group, and missing ones are group 0.
func numberGroups(numbers []float64) []int {
	sorted := sortedNumbers(numbers)
	size := min(max(len(sorted)/20, 2), 10)
	var starts []float64
	for i, held := 0, size; i < len(sorted); {
		end := i + 1
		for end < len(sorted) && sorted[end] == sorted[i] {
			end++
		}
		if held >= size || end-i >= size {
			starts, held = append(starts, sorted[i]), 0
		}
		held, i = held+end-i, end
	}
	groups := make([]int, len(numbers))
	for i, x := range numbers {
		at, found := slices.BinarySearch(starts, x)
		groups[i] = at
		if found {
			groups[i]++
		}
	}
	return groups
}

// minSampleRows is the number of rows below which a sample shows nothing.
const minSampleRows = 20

// explainedBy returns the share of the label's variance that a column explains: R² of ranks, or the
// Brier skill score for classes. It also tries whether the column has a value at all, which is all
// that can be learnt from the date of a refund.
func (t *target) explainedBy(p *profile) float64 {
	if t.rows < minSampleRows {
		return 0
	}
	groups := wordGroups(p.sample)
	present := make([]int, len(groups))
	for i, group := range groups {
		present[i] = min(group, 1)
	}
	switch p.column.Kind {
	case schemas.Numeric:
		groups = numberGroups(p.sampled(schemas.Numeric))
	case schemas.Time, schemas.Text: // equal texts have equal labels
		groups = present
	}
	return max(t.explained(present, .1), t.explained(groups, .1), t.explained(groups, 10))
}

// explained predicts each row by the mean of the other rows in its group, so that a column of
// unique values explains nothing. The overall mean joins each group with the weight of prior rows.
func (t *target) explained(groups []int, prior float64) float64 {
	type group struct{ rows, square, overlap float64 } // Σ sum², and Σ sum·mean, over the classes
	all, sums, meanSquare := make([]group, len(groups)+1), map[[2]int]float64{}, 0.
	for _, sum := range t.sums {
		meanSquare += sum * sum / (t.rows * t.rows)
	}
	for i, class := range t.class {
		if class >= 0 {
			g, y, key := &all[groups[i]], t.value[i], [2]int{groups[i], class}
			g.rows++
			g.square += y * (2*sums[key] + y)
			g.overlap += y * t.sums[class] / t.rows
			sums[key] += y
		}
	}
	var loss, variance float64
	for i, class := range t.class {
		if class < 0 {
			continue
		}
		g, y, mean := all[groups[i]], t.value[i], t.sums[class]/t.rows
		others, weight := sums[[2]int{groups[i], class}]-y, g.rows-1+prior
		square := g.square - y*(2*others+y) + 2*prior*(g.overlap-y*mean) + prior*prior*meanSquare
		loss += y*y - 2*y*(others+prior*mean)/weight + square/(weight*weight)
		variance += y*y - 2*y*mean + meanSquare
	}
	if variance < 1e-9 {
		return 0
	}
	return 1 - loss/variance
}

// level is the label among the rows in which a column has one number.
type level struct{ x, rows, sum, square float64 }

// jumps reports whether the label jumps between neighbouring numbers of a column, as it does for
// codes. Along a measured number it changes smoothly, or at a few steps. Of a label with classes it
// looks at the first three.
func (t *target) jumps(numbers []float64) bool {
	for class := range min(3, len(t.sums)) {
		byNumber := map[float64]level{}
		for i, x := range numbers {
			if t.class[i] < 0 || math.IsNaN(x) {
				continue
			}
			y, l := 0., byNumber[x]
			if t.class[i] == class {
				y = t.value[i]
			}
			byNumber[x] = level{x, l.rows + 1, l.sum + y, l.square + y*y}
		}
		if jagged(slices.SortedFunc(maps.Values(byNumber),
			func(a, b level) int { return cmp.Compare(a.x, b.x) })) {
			return true
		}
	}
	return false
}

// jagged reports whether many levels lie above or below both of their neighbours, by more than
// chance explains. A trend, a bend and a step have no such peak, and a band has one.
func jagged(levels []level) bool {
	const (
		minRows = 10
		margin  = 2 // by chance, about 1 % of the levels are so many standard errors from both
	)
	levels = slices.DeleteFunc(levels, func(l level) bool { return l.rows < minRows })
	var rows, within float64
	for _, l := range levels {
		rows, within = rows+l.rows-1, within+l.square-l.sum*l.sum/l.rows
	}
	noise := func(l level) float64 { // of its mean
		return (max(within/rows, (l.square-l.sum*l.sum/l.rows)/l.rows) + 1e-9) / l.rows
	}
	apart := func(a, b level) float64 {
		return (a.sum/a.rows - b.sum/b.rows) / math.Sqrt(noise(a)+noise(b))
	}
	peaks := 0
	for i := 1; i < len(levels)-1; i++ {
		left, right := apart(levels[i], levels[i-1]), apart(levels[i], levels[i+1])
		if min(left, right) > margin || max(left, right) < -margin {
			peaks++
		}
	}
	return peaks >= 2 && 10*peaks >= len(levels)+10
}
