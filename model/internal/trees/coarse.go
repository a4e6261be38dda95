package trees

import "math"

// Coarse returns an ensemble that has the same model format but needs far fewer bits for its
// histograms. It stochastically rounds each row's gradient and Hessian to a few values, as in Shi
// et al. 2022, "Quantized Training of Gradient Boosting Decision Trees". It also compares fewer
// thresholds at deep tree levels. Leaves are still fitted at full precision.
//
// There are two differences from the paper. The quantisation units are fixed, and the random number
// that rounds a row is a hash of the row and the training step. The model therefore does not depend
// on how the rows are distributed among nodes.
func (e *Ensemble) Coarse() *Ensemble { return newEnsemble(e.Shape, true) }

// histogramUnits describes how gradients and Hessians are quantised for histograms. The fields g
// and h hold the number of low bits that are dropped from a gradient and from a Hessian.
type histogramUnits struct {
	g, h     uint
	dithered bool
	// maxPerRow holds the largest absolute gradient and Hessian that one row can add to a
	// histogram, after their low bits have been dropped.
	maxPerRow gradPair
}

// histogramUnitsOf returns the precision of the gradients and Hessians in an ensemble's histograms.
//
// An ensemble made by Ensemble.Coarse normally uses a lower precision than other ensembles. The
// exception is data with only a few possible distinct rows. Identical rows are rounded in the same
// direction, so their rounding errors would not average out.
func histogramUnitsOf(e *Ensemble) histogramUnits {
	row := e.Objective.maxMagnitude()
	if !e.coarse || e.hasFewDistinctRows() {
		return histogramUnits{g: histogramShift, h: histogramShift,
			maxPerRow: gradPair{G: row.G>>histogramShift + 1,
				H: (row.H + 1<<histogramShift - 1) >> histogramShift}}
	}
	g, h := e.Objective.droppedBits()
	return histogramUnits{g, h, true, gradPair{G: row.G >> g, H: row.H >> h}}
}

// hashRows computes a pseudorandom hash of each row in a block from the row's content and the salt.
func (w *workspace) hashRows(e *Ensemble, b binBlock, y []float32, salt uint64) {
	w.hashes = resize(w.hashes, b.rows)
	for i, label := range y {
		w.hashes[i] = hash64(salt + uint64(math.Float32bits(label)))
	}
	for _, input := range e.binnedInputs {
		for i, bin := range b.column(input)[:len(w.hashes)] {
			w.hashes[i] = (w.hashes[i] + uint64(bin)) * 0xd1342543de82ef95
		}
	}
	for i, hash := range w.hashes {
		w.hashes[i] = hash64(hash64(hash))
	}
}

// dither rounds one row's gradients and Hessians in place, for the search for tree splits. The
// rounding is stochastic and unbiased. Each rounding error is carried over to the next value, so
// the sum of the row's values grows by less than one quantisation unit.
func (u *histogramUnits) dither(row []gradPair, hash uint64) {
	gMask, hMask := int32(1)<<u.g-1, int32(1)<<u.h-1
	g, h := int32(hash)&gMask, int32(hash>>32)&hMask
	for k, d := range row {
		g, h = g&gMask+d.G, h&hMask+d.H
		row[k] = gradPair{G: min(max(g>>u.g, -u.maxPerRow.G), u.maxPerRow.G) << u.g,
			H: min(h>>u.h, u.maxPerRow.H) << u.h}
	}
}

// mergeFactor returns how many adjacent histogram cells are merged into one before an update is
// sent. Deeper tree levels merge more cells, because each level has twice as many histograms as the
// previous one, each with half the rows.
//
// Merging applies only to ordered inputs with so many bins that several bins already share a cell.
func (e *Ensemble) mergeFactor(level int) int {
	if !e.coarse {
		return 1
	}
	return min(1<<max(level-fineLevel, 0), max(e.Bins/minBins, 1))
}

const (
	fineLevel = 2 // the deepest tree level at which histogram cells are not merged
	minBins   = 4 // minimum number of candidate split thresholds after cells are merged
)

// sentCells returns the number of histogram cells that a node sends for one input, after adjacent
// cells have been merged (see mergeFactor). Merging starts at a random offset, which can require
// one extra cell. The result includes that cell.
func (e *Ensemble) sentCells(input, level int) int {
	cells, n := e.cells(input), e.mergeFactor(level)
	if n == 1 || cells > e.Inputs[input].Bins {
		return cells
	}
	return 2 + (cells-2+2*(n-1))/n
}
