package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
)

// Quantiles are estimated from one histogram per numeric column, summed over the nodes. Equal-width
// cells over the column's range would not work, because one outlier or an overly wide range would
// put all rows in one cell. The cells therefore follow the float32 representation, and share
// counters to keep the histogram small.
//
// A value's key is the first 28 bits of its float32, transformed so that keys sort like values. A
// cell of level 0 holds the keys with the same first 8 bits. Each further level splits every cell
// into 16. Each level has 256 counters, indexed by the last 8 bits of the cell number, so cells
// that are 256 apart share a counter. Values that are close together never share counters, however
// narrow their range. Values that are spread out share counters only on levels finer than those
// that separate them.
//
// Small integers have their own counters. They are often frequent, especially 0 and 1, and would
// swamp the cells that share their counters.
const (
	minWhole, wholes = -128, 512
	levels, levelLen = 6, 256
	histogramLen     = wholes + levels*levelLen
)

// maxMagnitude is the largest absolute value that the position function returns. It ensures that
// the difference of any two results is a finite float32.
const maxMagnitude = 0x1p126

// origin returns the offset that is subtracted from the column's values to preserve precision when
// they are rounded to float32. It is 0 unless the range is narrow and far from 0, such as the Unix
// times of a single day.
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

// countIn counts one value in a histogram. x must be a result of the position function.
func countIn(histogram []int64, x float32) {
	if x >= minWhole && x < minWhole+wholes && x == float32(int(x)) {
		histogram[int(x)-minWhole]++
		return
	}
	key := math.Float32bits(x) ^ 1<<31
	if x < 0 {
		key = ^math.Float32bits(x)
	}
	for level := range levels {
		histogram[wholes+level*levelLen+int(key>>shiftOf(level))%levelLen]++
	}
}

// shiftOf returns the number of low bits by which the keys in one histogram cell can differ, at the
// given level. A key is an integer that encodes a value and sorts in the same order.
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
		// Check that adjacent levels agree. Each level subdivides the cells of the previous level,
		// so the low 4 bits of a cell's counter index become the high 4 bits for its subcells. For
		// each value of these bits, `surplus` is the difference between the two levels' counts.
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
// of all values is not split into smaller cells. The fraction is about an eighth of what one
// quantile bin holds.
const minCellShare = 1.0 / 2048

// atomsOf decodes a validated histogram into weighted points (atoms), in increasing order. It
// distributes each cell's values among the cell's subcells in proportion to their counters. The
// result is exact unless the subcells share counters with other non-empty cells.
func (c *Column) atomsOf(histogram []int64, values int64) (atoms []atom) {
	origin := c.origin()
	low, high := position(c.Min, origin), position(c.Max, origin)
	// A histogram cell may start outside the column's range, so add clamps each point to that
	// range.
	add := func(at float32, count float64) {
		atoms = append(atoms, atom{min(max(at, low), high), count})
	}
	var unfold func(level int, cell uint32, count float64)
	unfold = func(level int, cell uint32, count float64) {
		if level == levels-1 || level > 0 && count < max(2, float64(values)*minCellShare) {
			add(lowerEnd(cell<<shiftOf(level)), count)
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
	pack := func(limit float64) (groups [][]atom) {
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
