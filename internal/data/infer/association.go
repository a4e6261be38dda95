package infer

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
)

// This file measures how well a single column predicts the label on the sampled rows.

// target holds the label of each sampled row as a vector with one non-zero entry. A class is
// one-hot encoded. For a numeric label, entry 0 holds the label's normalised rank.
type target struct {
	// Each row's label is a vector with one non-zero entry. `class` holds the index of that entry
	// for each row, or -1 if the row has no label.
	class []int
	value []float64
	sums  []float64 // sums is the sum of the label vectors of all rows, indexed by class.
	rows  float64   // number of rows that have a label
}

// newTarget builds the target from the label column, whose kind must already be inferred.
func newTarget(label *profile) *target {
	t := &target{class: make([]int, len(label.sample)), value: make([]float64, len(label.sample))}
	if label.column.Kind == schemas.Numeric || label.measured != nil {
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

// sortedNumbers returns a sorted copy of numbers without the missing (NaN) values.
func sortedNumbers(numbers []float64) []float64 {
	sorted := slices.DeleteFunc(slices.Clone(numbers), math.IsNaN)
	slices.Sort(sorted)
	return sorted
}

// wordGroups returns a group index for each word. Distinct words are numbered from 1, and missing
// values are group 0.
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

// numberGroups sorts the numbers into bins and returns each number's bin. The bins are small, so
// that a jump in the label is detected even if it affects few rows. A frequent number gets its own
// bin, and missing values go in bin 0.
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

// minSampleRows is the minimum sample size for computing statistics about a column.
const minSampleRows = 20

// explainedBy returns the fraction of the label's variance that a column explains. This is the R²
// of the ranks for a numeric label, and the Brier skill score for classes. The result is also high
// if the mere presence of a value predicts the label, as with a refund date.
func (t *target) explainedBy(p *profile) float64 {
	if t.rows < minSampleRows {
		return 0
	}
	present := make([]int, len(p.sample))
	for i, text := range p.sample {
		present[i] = min(len(text), 1)
	}
	var groups []int
	switch p.column.Kind {
	case schemas.Numeric:
		groups = numberGroups(p.sampled(schemas.Numeric))
	// For times and texts, test only whether a value is present. Grouping rows by value would be
	// misleading, because duplicate texts would trivially predict the label.
	case schemas.Time, schemas.Text:
		groups = present
	default:
		groups = wordGroups(p.sample)
	}
	return max(t.explained(present, .1), t.explained(groups, .1), t.explained(groups, 10))
}

// pairsOf numbers each row's pair of group and class. The numbers are less than the number of rows.
func (t *target) pairsOf(groups []int) []int32 {
	classes := slices.Max(t.class) + 2 // including -1
	pairs := make([]int32, len(groups))
	if (slices.Max(groups)+1)*classes > len(groups) {
		return series.DenseIDs(len(groups), func(i int) int {
			return groups[i]*classes + t.class[i] + 1
		})
	}
	for i, group := range groups {
		pairs[i] = int32(group*classes + t.class[i] + 1)
	}
	return pairs
}

// explained returns the fraction of the label's variance that is explained by dividing the rows
// into the given groups. Each row is predicted by the mean label of the other rows in its group
// (leave-one-out target encoding). A column of unique values therefore explains nothing. For
// smoothing, each group also gets `prior` imaginary rows whose label is the overall mean.
func (t *target) explained(groups []int, prior float64) float64 {
	// A group summarises the rows that share a value or bin. Let S be the sum of their label
	// vectors, and M the mean label vector of all rows. `square` is the dot product S·S, and
	// `overlap` is S·M.
	type group struct{ rows, square, overlap float64 }
	all, meanSquare := make([]group, len(groups)+1), 0.
	pairs := t.pairsOf(groups)
	sums := make([]float64, len(pairs))
	for _, sum := range t.sums {
		meanSquare += sum * sum / (t.rows * t.rows)
	}
	for i, class := range t.class {
		if class >= 0 {
			g, y, key := &all[groups[i]], t.value[i], pairs[i]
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
		others, weight := sums[pairs[i]]-y, g.rows-1+prior
		square := g.square - y*(2*others+y) + 2*prior*(g.overlap-y*mean) + prior*prior*meanSquare
		loss += y*y - 2*y*(others+prior*mean)/weight + square/(weight*weight)
		variance += y*y - 2*y*mean + meanSquare
	}
	if variance < 1e-9 {
		return 0
	}
	return 1 - loss/variance
}
