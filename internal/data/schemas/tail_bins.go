package schemas

import (
	"math/bits"
	"slices"
)

// Quantile bins hold equal numbers of rows, so they cannot separate a column's rare extreme values.
// InputsTailBins adds thresholds in both tails. It also gives the highest bins of every column the
// same numbers, so that trees can find them without reading the statistics.
const (
	// Each tail gets thresholds at the outer 1/512, 1/1024 and 1/2048 of the values.
	tailThresholds, firstTailShare = 3, 1. / 512
	// outerBins counts the bins at each end that the tail thresholds and two quantiles delimit.
	outerBins   = tailThresholds + 2
	minTailRows = 10 // minimum number of rows beyond a tail threshold
)

// OuterBins returns how many of the lowest and of the highest bin numbers of a numeric input belong
// to its tails. It is 0 unless the schema uses InputsTailBins.
func OuterBins(s *Schema) int {
	if s.view.tails {
		return outerBins
	}
	return 0
}

// tailBinsOf returns quantile bins with tail thresholds. The atoms are decoded from the histogram.
func (v view) tailBinsOf(atoms []atom, histogram []int64, values int64) *Pieces {
	p := &Pieces{Edges: binsOf(atoms, v.bins-2*tailThresholds).Edges}
	for i := range tailThresholds {
		share := firstTailShare / float64(int(1)<<i)
		if share*float64(values) < minTailRows {
			break
		}
		for _, upper := range []bool{false, true} {
			// Rounding may enlarge a tail by a quarter. The atoms' counts are estimates, so the
			// threshold moves inwards if the histogram cannot confirm the tail's size.
			for _, factor := range []float64{1, 1.25, 1.5, 1.75} {
				from, to := share*factor, share*(factor+.25)
				edge := roundest(quantile(atoms, from), quantile(atoms, to))
				inside := v.maxCount(histogram, keyOf(edge), 1<<32-1)
				if upper {
					edge = roundest(quantile(atoms, 1-to), quantile(atoms, 1-from))
					inside = v.maxCount(histogram, 0, keyOf(edge)-1)
				}
				if values-inside >= minTailRows {
					p.Edges = append(p.Edges, edge)
					break
				}
			}
		}
	}
	slices.Sort(p.Edges)
	p.Edges = slices.Compact(p.Edges)
	p.share(atoms)
	return p
}

// roundest returns the number in [low, high] whose key has the fewest significant bits. Unlike a
// round decimal number, it is a boundary between histogram cells.
func roundest(low, high float32) float32 {
	if low == high {
		return low
	}
	dropped := bits.Len32((keyOf(low)-1)^keyOf(high)) - 1
	return lowerEnd(keyOf(high) >> dropped << dropped)
}

// maxCount returns an upper bound on the number of a histogram's values with keys in [from, to].
func (v view) maxCount(histogram []int64, from, to uint32) (count int64) {
	var inCell func(level int, first uint32) int64
	inCell = func(level int, first uint32) (inParts int64) {
		last, n := first|(1<<shiftOf(level)-1), histogram[counterOf(v.separateSigns(first), level)]
		switch {
		case last < from || first > to:
			return 0
		case from <= first && last <= to || level == levels-1:
			return n
		}
		for i := range uint32(16) {
			inParts += inCell(level+1, first|i<<shiftOf(level+1))
		}
		return min(n, inParts)
	}
	for cell := range uint32(levelLen) {
		count += inCell(0, cell<<shiftOf(0))
	}
	for i, n := range histogram[:wholes] {
		if key := keyOf(float32(i + minWhole)); from <= key && key <= to {
			count += n
		}
	}
	return count
}

// separateSigns permutes the level 0 cells of negative keys for InputsTailBins. It is its own
// inverse. Without it, values around 4 share their level 1 counters with values around -1, which
// hides the tails of a standardised column. With it, such values differ by a factor of about 2^16.
func (v view) separateSigns(key uint32) uint32 {
	if v.tails && key>>31 == 0 {
		return key ^ 7<<shiftOf(0)
	}
	return key
}

// binNumber returns the number of the bin that starts at Edges[k].
func (p *Pieces) binNumber(v view, k int) int {
	if n := len(p.Edges); v.tails && k >= max(n-outerBins, outerBins) {
		return k + 1 + v.bins - n
	}
	return k + 1
}

// BinStarts returns the start of each bin of numeric column i, from bin 1 on. A skipped bin number
// has the start of the next bin, so a value's bin is the last one that starts at or below it.
func BinStarts(t *Statistics, i int) (starts []float32) {
	p := t.columns[i].pieces
	for k, edge := range p.Edges {
		for len(starts) < p.binNumber(t.schema.view, k) {
			starts = append(starts, edge)
		}
	}
	return starts
}
