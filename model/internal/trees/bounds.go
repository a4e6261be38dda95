package trees

import "choir.example/internal/job/family"

// Bounds returns the valid range of each sum in an update vector (see Contribute), assuming that at
// most the given number of rows contributed to it.
func (e *Ensemble) Bounds(rows int64) []family.Span {
	const limit = (maxDigit + 1) << digitBits
	row, at, cells := e.Objective.maxMagnitude(), e.histogramsOffset(), e.allCells
	span := func(at, n, stride int, lowerLimit, perRow int64) family.Span {
		return family.Span{At: at, Len: n, Stride: stride, High: e.Len() / 2,
			Min: max(rows*lowerLimit, -limit), Max: min(rows*perRow, limit)}
	}
	g, head := int64(e.units.maxPerRow.G), int64(max(row.G, maxSplitGradients*fixedPointOne))
	return []family.Span{span(0, at, 1, -head, head), span(at, cells, 2, -g, g),
		span(at+1, cells, 2, 0, int64(e.units.maxPerRow.H))}
}

// Examples returns the number of rows that contributed to an update vector, or 0 if the vector
// holds no row counts. The vector holds row counts only if the model has an ordered input with more
// bins than histogram cells.
func (e *Ensemble) Examples(vector []int32) (rows int64) {
	for input := 0; input < len(e.Inputs) && rows == 0; input++ {
		for at := binRangesOffset + input*numBinRanges; at < binRangesOffset+(input+1)*numBinRanges; at++ {
			rows += int64(vector[at]) + int64(vector[len(vector)/2+at])<<digitBits
		}
	}
	return rows
}

// minChildWeight returns the minimum sum of Hessians on each side of a tree split. This minimum
// enforces the LeafRows setting, because histograms hold no row counts. It equals LeafRows times
// the largest Hessian that one row can have, so a side with fewer than LeafRows rows cannot reach
// it.
func (e *Ensemble) minChildWeight() float64 {
	row := e.Objective.maxHessianSum()
	if u := e.units; u.dithered {
		one := float64(int(1)<<u.h) / e.Objective.hessianUnit()
		row = min(row+one, float64(e.splitGradients*int(u.maxPerRow.H))*one)
	}
	return max(minChildHessian, float64(e.LeafRows)*row)
}
