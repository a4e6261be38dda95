package trees

import "math"

// Coarse returns an ensemble of the same models whose histograms need far fewer bits. It rounds
// each row's gradient and Hessian at random to a few levels, as in Shi et al. 2022, "Quantized
// Training of Gradient Boosting Decision Trees", and compares fewer thresholds at deep levels.
// Leaves are fitted as exactly as ever.
//
// Unlike in the paper, the units are fixed, and a row's dither is a hash of the row and the step.
// So the model still does not depend on who holds the rows.
func (e *Ensemble) Coarse() *Ensemble { return newEnsemble(e.Shape, true) }

// histogramUnits says how histograms count. They leave out so many low bits of a derivative.
type histogramUnits struct {
	g, h      uint
	dithered  bool
	maxPerRow gradPair // of a row, in these units
}

// histogramUnitsOf returns the units of an ensemble's histograms. Equal rows have the same dither,
// so their errors do not average out. A table that can have few kinds of rows therefore keeps fine
// units.
func histogramUnitsOf(e *Ensemble) histogramUnits {
	row := e.Objective.maxMagnitude()
	if !e.coarse || e.hasFewDistinctRows() {
		return histogramUnits{g: histogramShift, h: histogramShift,
			maxPerRow: gradPair{row.g>>histogramShift +
				1, (row.h + 1<<histogramShift - 1) >> histogramShift}}
	}
	g, h := e.Objective.droppedBits()
	return histogramUnits{g, h, true, gradPair{row.g >> g, row.h >> h}}
}

// hashRows gives each row of a block a random number that follows from its content and the salt.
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

// dither rounds the searched derivatives of a row without bias, in place. Each passes its remainder
// on to the next, so together they gain less than one unit.
func (u *histogramUnits) dither(row []gradPair, hash uint64) {
	gMask, hMask := int32(1)<<u.g-1, int32(1)<<u.h-1
	g, h := int32(hash)&gMask, int32(hash>>32)&hMask
	for k, d := range row {
		g, h = g&gMask+d.g, h&hMask+d.h
		row[k] = gradPair{min(max(g>>u.g, -u.maxPerRow.g), u.maxPerRow.g) << u.g, min(h>>u.h, u.maxPerRow.h) << u.h}
	}
}

// mergeFactor is how many neighbouring cells of a grouped input travel as one at a level. A level
// has twice the nodes of the last, each with half the rows.
func (e *Ensemble) mergeFactor(level int) int {
	if !e.coarse {
		return 1
	}
	return min(1<<max(level-fineLevel, 0), max(e.Bins/minBins, 1))
}

const (
	fineLevel = 2 // the deepest that compares all thresholds
	minBins   = 4 // thresholds that every level compares
)

// sentCells is the length of an input's histogram in a vector. Merged cells begin at a random
// place, so they need one more.
func (e *Ensemble) sentCells(input, level int) int {
	cells, n := e.cells(input), e.mergeFactor(level)
	if n == 1 || cells > e.Inputs[input].Bins {
		return cells
	}
	return 2 + (e.Bins+2*(n-1))/n
}
