// Package series detects time series in a table, such as the daily sales of each item. Drafts use
// it to choose a schema's history, and choir try to choose its baselines.
package series

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"
)

const (
	// A time series should have only one row per time step. maxRepeatShare is the maximum fraction
	// of rows that may duplicate a time step of their series.
	maxRepeatShare = .02
	// In a time series, a row usually follows another row of its series by exactly one time step.
	// minRegularShare is the minimum fraction of such rows. It is low because shops omit days
	// without sales. Frequent events at random times can also reach this fraction, but a separate
	// check rejects them (see maxRepeatShare).
	minRegularShare = .3
	minSteps        = 8 // minimum number of time steps in a series

	maxKeyColumns    = 3      // maximum number of columns that identify a series
	maxKeyCandidates = 20     // maximum number of columns that are tried as series identifiers
	maxSearchRows    = 20_000 // number of newest rows used to find the columns that identify a series
)

// Column is a candidate column for identifying series.
type Column struct {
	Name   string
	Values []int32 // each row's value, from DenseIDs
}

// Set describes the series of a table.
type Set struct {
	Columns []string      // the columns that distinguish a node's series; empty if it has only one
	IDs     []int32       // each row's series, from 0
	Step    time.Duration // a month counts as 30 days
	// Absent is the share of steps without a row, between the first and last row of each series.
	// Steps at which the whole node has no row do not count.
	Absent float64
}

// Find returns the series of a table, or nil if its rows are not time series. It takes each row's
// node, from DenseIDs, and Unix time, or NaN. It chooses the fewest candidates that give each
// series one row per time step, at regular intervals. Of equally good ones, it prefers the first.
func Find(nodes []int32, times []float64, candidates iter.Seq[Column]) *Set {
	steps, gap := stepsOf(nodes, times)
	if steps == nil {
		return nil
	}
	s, byNode := search{steps, newestRows(nodes, steps)}, []Column{{Values: nodes}}
	key, found := s.best(byNode, nil, 0)
	if !found {
		columns := repeating(candidates)
		for size := 1; !found && size <= maxKeyColumns; size++ {
			key, found = s.best(byNode, columns, size)
		}
	}
	if !found {
		return nil
	}
	set := &Set{Columns: []string{}, Step: roundStep(gap),
		IDs: DenseIDs(len(nodes), func(i int) seriesKey { return keyOf(key, i) })}
	for _, column := range key[1:] {
		set.Columns = append(set.Columns, column.Name)
	}
	set.Absent = absentShare(set.IDs, steps)
	return set
}

func absentShare(ids, steps []int32) float64 {
	first, last, rows, spanned := map[int32]int32{}, map[int32]int32{}, 0.0, 0.0
	for i, id := range ids {
		if step := steps[i]; step > 0 {
			first[id], last[id] = min(cmp.Or(first[id], step), step), max(last[id], step)
			rows++
		}
	}
	for id := range first {
		spanned += float64(last[id] - first[id] + 1)
	}
	return max(0, 1-rows/spanned)
}

// stepsOf returns each row's time step, and the typical seconds between steps. Each node's distinct
// times are numbered from 1, and a row without a time gets 0. stepsOf returns nil unless most times
// are a regular interval apart, such as a day or a month.
func stepsOf(nodes []int32, times []float64) (steps []int32, typical float64) {
	byNode := map[int32][]float64{}
	for i, t := range times {
		if !math.IsNaN(t) {
			byNode[nodes[i]] = append(byNode[nodes[i]], t)
		}
	}
	var gaps []float64
	longest := 0
	for node, own := range byNode {
		slices.Sort(own)
		own = slices.Compact(own)
		byNode[node], longest = own, max(longest, len(own))
		for i := 1; i < len(own); i++ {
			gaps = append(gaps, own[i]-own[i-1])
		}
	}
	if longest < minSteps {
		return nil, 0
	}
	slices.Sort(gaps)
	typical = gaps[len(gaps)/2]
	irregular := func(gap float64) bool { return math.Abs(gap-typical) > .1*typical }
	if all := len(gaps); 2*len(slices.DeleteFunc(gaps, irregular)) < all {
		return nil, 0
	}
	steps = make([]int32, len(times))
	for i, t := range times {
		if at, has := slices.BinarySearch(byNode[nodes[i]], t); has {
			steps[i] = int32(at) + 1
		}
	}
	return steps, typical
}

// newestRows returns the indices of the newest rows, about maxSearchRows of them. It always
// includes the last minSteps time steps of each node.
func newestRows(nodes, steps []int32) (rows []int) {
	last := make([]int32, slices.Max(nodes)+1)
	for i, node := range nodes {
		if steps[i] > 0 {
			rows, last[node] = append(rows, i), max(last[node], steps[i])
		}
	}
	age := func(i int) int32 { return last[nodes[i]] - steps[i] }
	slices.SortStableFunc(rows, func(a, b int) int { return cmp.Compare(age(a), age(b)) })
	oldest := max(age(rows[min(len(rows), maxSearchRows)-1]), minSteps)
	return slices.DeleteFunc(rows, func(i int) bool { return age(i) > oldest })
}

// repeating returns the first candidates whose values repeat often enough to identify series.
func repeating(candidates iter.Seq[Column]) (all []Column) {
	for c := range candidates {
		if distinct := int(slices.Max(c.Values)) + 1; distinct > 1 && 3*distinct <= len(c.Values) {
			all = append(all, c)
		}
		if len(all) == maxKeyCandidates {
			break
		}
	}
	return all
}

// DenseIDs maps n values to consecutive ids starting at 0. Equal values get the same id.
func DenseIDs[V comparable](n int, value func(int) V) []int32 {
	all, numbers := make([]int32, n), map[V]int32{}
	for i := range n {
		v := value(i)
		number, known := numbers[v]
		if !known {
			number = int32(len(numbers))
			numbers[v] = number
		}
		all[i] = number
	}
	return all
}

// seriesKey identifies a series by a row's node and its values in the key columns.
type seriesKey [1 + maxKeyColumns]int32

func keyOf(columns []Column, row int) (k seriesKey) {
	for i, c := range columns {
		k[i] = c.Values[row]
	}
	return k
}

// search searches for the columns that identify time series, using a subset of the rows.
type search struct {
	steps []int32 // time step of each row
	rows  []int   // indices of the rows to use, newest first within each node
}

// best searches for the columns that identify time series. It tries every way of adding exactly
// `more` candidate columns to the columns in `key`, and scores each combination with s.regularity.
// It returns the combination with the highest score, and whether that score reaches
// minRegularShare.
func (s search) best(key, candidates []Column, more int) (best []Column, found bool) {
	highest := 0.0
	var extend func(key, candidates []Column, more int)
	extend = func(key, candidates []Column, more int) {
		if more > 0 {
			for i, c := range candidates {
				extend(append(slices.Clip(key), c), candidates[i+1:], more-1)
			}
			return
		}
		if regular := s.regularity(key); regular > highest {
			best, highest = key, regular
		}
	}
	extend(key, candidates, more)
	return best, highest >= minRegularShare
}

// regularity measures how well the columns in `key` divide the rows into time series. It returns
// the fraction of rows whose series also has a row at the next time step. A series should have only
// one row per time step, so the result is 0 if there are too many duplicates.
func (s search) regularity(key []Column) float64 {
	reached := map[seriesKey]int32{}
	repeats, regular, rows := 0.0, 0.0, float64(len(s.rows))
	for _, i := range s.rows {
		k := keyOf(key, i)
		switch reached[k] - s.steps[i] {
		case 0:
			repeats++
		case 1:
			regular++
		}
		if repeats > maxRepeatShare*rows {
			return 0
		}
		reached[k] = s.steps[i]
	}
	return regular / rows
}
