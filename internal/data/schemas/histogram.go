package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
)

// Quantiles are estimated from one histogram per numeric column, summed over the nodes. Cells of
// equal width would not work, because one outlier or an overly wide range would put all rows in one
// cell. The cells therefore follow the float32 representation.
//
// A value's key is the first 28 bits of its float32, transformed so that keys sort like values. The
// histogram has several levels of detail. At level 0, a cell holds the keys that have the same
// first 8 bits. Each further level splits every cell into 16.
//
// To keep the histogram small, each level has only 256 counters, and cells whose numbers differ by
// a multiple of 256 share one. This loses little. Nearby cells have different counters, and distant
// cells have already been told apart at a coarser level.
//
// Small integers have their own counters. They are often frequent, especially 0 and 1, and would
// swamp any cell that shared a counter with them.
const (
	minWhole, wholes = -128, 512
	levels, levelLen = 6, 256
	histogramLen     = wholes + levels*levelLen
)

// maxMagnitude is the largest absolute value that the position function returns. It ensures that
// the difference of any two results is a finite float32.
const maxMagnitude = 0x1p126

// origin returns an offset to subtract from the column's values, so that they lose less precision
// as float32. The offset is 0 unless the column's range is narrow and far from 0. The Unix times of
// a single day are such a range.
func (c *Column) origin() float64 {
	if far := math.Abs(c.Min); c.Max-c.Min < far/1024 && far < maxMagnitude {
		return float64(float32(c.Min))
	}
	return 0
}

// position converts a column value to the float32 that histograms and quantile encodings work with.
// It subtracts the column's origin (an offset that preserves precision) and clamps the result to
// ±maxMagnitude.
func position(x, origin float64) float32 {
	return float32(min(max(x-origin, -maxMagnitude), maxMagnitude))
}

// countIn adds the value x to a histogram. The caller must first convert the value with `position`.
func (v view) countIn(histogram []int64, x float32) {
	if x >= minWhole && x < minWhole+wholes && x == float32(int(x)) {
		histogram[int(x)-minWhole]++
		return
	}
	key := v.separateSigns(keyOf(x))
	counters := (*[histogramLen]int64)(histogram)
	for level := range levels {
		counters[counterOf(key, level)]++
	}
}

// keyOf returns the bits of x, changed to sort like the values.
func keyOf(x float32) uint32 {
	if x < 0 {
		return ^math.Float32bits(x)
	}
	return math.Float32bits(x) | 1<<31
}

// counterOf returns the index of a key's counter at one level of a histogram.
func counterOf(key uint32, level int) int {
	return wholes + level*levelLen + int(key>>(shiftOf(level)&31)%levelLen)
}

// shiftOf returns how many bits to shift a value's sort key to the right to get its histogram cell
// at the given level. The sort key is an integer encoding of the value that preserves order.
func shiftOf(level int) int { return 24 - 4*level }

// checkHistogram returns an error if the histogram is inconsistent with itself or with the given
// number of values.
func checkHistogram(histogram []int64, values int64) error {
	var total int64
	for i, n := range histogram {
		if n < 0 || n > values {
			return fmt.Errorf("a histogram bin has a count of %d; expected 0 to %d (the total number "+
				"of values)",
				n, values)
		}
		if i < wholes+levelLen {
			total += n
		}
	}
	if total != values {
		return fmt.Errorf("the histogram has %d values; expected %d", total, values)
	}
	for at := wholes + levelLen; at < histogramLen; at += levelLen {
		// Check that this level's counts add up to those of the previous, coarser level. If a
		// cell's counter index ends in the hex digit d, the indices of its subcells start with d.
		// Both sets of counters must have the same total, and surplus[d] is the difference.
		var surplus [16]int64
		for i := range levelLen {
			surplus[i/16] += histogram[at+i]
			surplus[i%16] -= histogram[at-levelLen+i]
		}
		if surplus != [16]int64{} {
			return errors.New("the histogram is inconsistent: the counts at one level of detail do not " +
				"match those at the next level")
		}
	}
	return nil
}

// atom represents all values in one histogram cell as a single weighted point. It holds the cell's
// lower bound and the estimated number of values in the cell.
type atom struct {
	at    float32
	count float64
}

// minCellShare limits how finely a histogram is decoded. A cell that holds less than this fraction
// of all values is not split into smaller cells. For comparison, a bin between two quantiles holds
// about eight times this fraction.
const minCellShare = 1.0 / 2048

// atomsOf decodes a validated histogram into weighted points (atoms), in increasing order. It
// divides each cell's count among the cell's subcells, in proportion to the subcells' counters. The
// result is only approximate if a subcell shares its counter with another non-empty cell.
func (c *Column) atomsOf(v view, histogram []int64, values int64) (atoms []atom) {
	origin := c.origin()
	low, high := position(c.Min, origin), position(c.Max, origin)
	// `add` appends a weighted point. It clamps the point to the column's range, because a
	// histogram cell may start outside that range.
	add := func(at float32, count float64) {
		atoms = append(atoms, atom{min(max(at, low), high), count})
	}
	var unfold func(level int, cell uint32, count float64)
	unfold = func(level int, cell uint32, count float64) {
		if level == levels-1 || level > 0 && count < max(2, float64(values)*minCellShare) {
			add(lowerEnd(v.separateSigns(cell<<shiftOf(level))), count)
			return
		}
		parts, all := histogram[wholes+(level+1)*levelLen+int(cell%16)*16:][:16], int64(0)
		for _, n := range parts {
			all += n
		}
		for i, n := range parts {
			if n > 0 {
				unfold(level+1, cell<<4|uint32(i), count*float64(n)/float64(all))
			}
		}
	}
	for i, n := range histogram[:wholes+levelLen] {
		switch {
		case n == 0:
		case i < wholes:
			add(float32(i+minWhole), float64(n))
		default:
			unfold(0, uint32(i-wholes), float64(n))
		}
	}
	return merged(atoms)
}

// lowerEnd converts a histogram key, which is a float32 with its bits changed to sort like an
// integer, back to the float32. It returns an infinity for a key that encodes NaN.
func lowerEnd(key uint32) float32 {
	const infinity = 0xff << 23
	if key>>31 == 0 {
		return -math.Float32frombits(min(^key&^(1<<31), infinity))
	}
	return math.Float32frombits(min(key&^(1<<31), infinity))
}

// merged sorts the weighted points by value and combines points that have the same value.
func merged(atoms []atom) (out []atom) {
	slices.SortStableFunc(atoms, func(a, b atom) int { return cmp.Compare(a.at, b.at) })
	for _, a := range atoms {
		if n := len(out); n > 0 && out[n-1].at == a.at {
			out[n-1].count += a.count
		} else {
			out = append(out, a)
		}
	}
	return out
}

// divide splits sorted, weighted points (atoms) into at most n groups of roughly equal total
// weight. A frequent value gets its own group. If there are at most n points, each gets its own
// group.
func divide(atoms []atom, n int) [][]atom {
	groups := make([][]atom, 0, n+1)
	pack := func(limit float64) [][]atom {
		groups = groups[:0]
		from, count := 0, 0.0
		for i, a := range atoms {
			if count += a.count; count > limit && i > from {
				groups, from, count = append(groups, atoms[from:i]), i, a.count
			}
			if len(groups) == n {
				break
			}
		}
		return append(groups, atoms[from:])
	}
	// Use bisection to find the smallest number of values per group that gives at most n groups.
	tooFew, enough := 0.0, countOf(atoms)
	for range 40 {
		if middle := (tooFew + enough) / 2; len(pack(middle)) > n {
			tooFew = middle
		} else {
			enough = middle
		}
	}
	return pack(enough)
}

func countOf(atoms []atom) (count float64) {
	for _, a := range atoms {
		count += a.count
	}
	return count
}

// quantile returns the first value at which the cumulative count of the points reaches the given
// fraction of their total count.
func quantile(atoms []atom, share float64) float32 {
	rest := float64(share * countOf(atoms))
	for _, a := range atoms {
		if rest -= a.count; rest <= 0 {
			return a.at
		}
	}
	return atoms[len(atoms)-1].at
}
