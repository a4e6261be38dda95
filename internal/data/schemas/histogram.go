package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
)

// Quantiles come from one histogram of each number, summed over the nodes. A grid over the column's
// range would not do: one outlier or a careless range puts all rows into one cell. So the grid is
// that of float32, and the histogram is folded to stay small.
//
// A value's key is the first 28 bits of its float32, changed so that keys sort like values. A cell
// of level 0 holds the keys with the same first 8 bits. Each further level cuts every cell into 16.
// A level has 256 counts, by the last 8 bits of its cells, so cells that lie 256 apart share one.
// Values that lie close together share no counts, however narrow their range. Values that are
// spread out share counts only on levels below those that tell them apart.
//
// Small whole numbers have counts of their own. They are often frequent, such as 0 and 1, and would
// hide the cells that share their counts.
const (
	minWhole, wholes = -128, 512
	levels, levelLen = 6, 256
	histogramLen     = wholes + levels*levelLen
)

// maxMagnitude bounds values, so that the difference of any two is a finite float32.
const maxMagnitude = 0x1p126

// origin is subtracted from a column's values before they are rounded to float32. It is 0, except
// in a narrow range far from 0, such as the seconds of one day since 1970.
func (c *Column) origin() float64 {
	if far := math.Abs(c.Min); c.Max-c.Min < far/1024 && far < maxMagnitude {
		return float64(float32(c.Min))
	}
	return 0
}

// position returns a value as histograms, bins and ramps see it.
func position(x, origin float64) float32 {
	return float32(min(max(x-origin, -maxMagnitude), maxMagnitude))
}

// countIn adds a position to a histogram.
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

// shiftOf is the number of a key's bits that vary within a cell of the level.
func shiftOf(level int) int { return 24 - 4*level }

// checkHistogram returns an error if no values give these counts.
func checkHistogram(histogram []int64, values int64) error {
	var total int64
	for i, n := range histogram {
		if n < 0 || n > values {
			return fmt.Errorf("its histogram has a count of %d among %d values", n, values)
		}
		if i < wholes+levelLen {
			total += n
		}
	}
	if total != values {
		return fmt.Errorf("its histogram has %d values, want %d", total, values)
	}
	for at := wholes + levelLen; at < histogramLen; at += levelLen {
		var surplus [16]int64 // by the four bits that a level shares with the one before
		for i := range levelLen {
			surplus[i/16] += histogram[at+i]
			surplus[i%16] -= histogram[at-levelLen+i]
		}
		if surplus != [16]int64{} {
			return errors.New("the levels of its histogram contradict each other")
		}
	}
	return nil
}

// atom is the lower end of a cell, with an estimate of the number of values in it.
type atom struct {
	at    float32
	count float64
}

// minCellShare is the share of the values below which a cell is not cut again: an eighth of a bin.
const minCellShare = 1.0 / 2048

// atomsOf unfolds a checked histogram into atoms in rising order. It divides a cell's values among
// its parts in proportion to their counts. That is exact unless the parts share their counts with
// other cells that hold values.
func (c *Column) atomsOf(histogram []int64, values int64) (atoms []atom) {
	origin := c.origin()
	low, high := position(c.Min, origin), position(c.Max, origin)
	add := func(at float32, count float64) { // a cell may begin outside the range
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

// lowerEnd returns the value of a key. Keys that are no numbers give infinities.
func lowerEnd(key uint32) float32 {
	const infinity = 0xff << 23
	if key>>31 == 0 {
		return -math.Float32frombits(min(^key&^(1<<31), infinity))
	}
	return math.Float32frombits(min(key&^(1<<31), infinity))
}

// merged sorts atoms, and joins those at one position.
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

// divide cuts atoms into at most n groups of about equal counts. A frequent value gets a group of
// its own, and so does every value if there are at most n.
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
	tooFew, enough := 0.0, countOf(atoms) // values in a group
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

// quantile returns the first position up to which the atoms have a share of their count.
func quantile(atoms []atom, share float64) float32 {
	rest := float64(share * countOf(atoms))
	for _, a := range atoms {
		if rest -= a.count; rest <= 0 {
			return a.at
		}
	}
	return atoms[len(atoms)-1].at
}
