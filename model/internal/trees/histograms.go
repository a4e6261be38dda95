package trees

import (
	"slices"

	"choir.example/internal/kernel"
)

// All trees that grow in one step use the same gradients and the same histogram cells. They differ
// only in how they divide the rows among their nodes. One pass over an input can therefore serve
// several trees: it fills a joint histogram, with the cells for every combination of their nodes.
// Summing that over the nodes of the other trees gives each tree's own histograms. The sums are
// integers, so the result is exactly that of one pass per tree.
//
// This replaces the usual subtraction of a child's histogram from its parent's. A parent's
// histogram is from the previous step, which had other gradients, thresholds and inputs.
const (
	// maxJointCells keeps a joint histogram in the CPU cache. Twice as many cells must fit in
	// workspace.joint.
	maxJointCells = 1 << 14
	// minRowsPerCell ensures that splitting a joint histogram costs less than the passes it saves.
	minRowsPerCell = 4
)

// nodePlaces holds, for each level, the index of each row's node in the tree that grows there.
type nodePlaces [MaxDepth][]uint8

// addHistograms adds the packed gradients of a block of rows to all histograms of a step.
func (w *workspace) addHistograms(e *Ensemble, p *stepPlan, b binBlock, places *nodePlaces) {
	w.cells = resize(w.cells, b.rows)
	limit := min(b.rows/minRowsPerCell, maxJointCells)
	for _, input := range e.binnedInputs {
		left := w.layouts[input]
		cells := b.column(input)
		if len(left) > 0 && e.cells(input) <= e.Inputs[input].Bins {
			kernel.GroupBins(w.cells, cells, p.grouping[input].binGroups())
			cells = w.cells
		}
		var taken, others [MaxDepth]*histogramLayout
		for len(left) > 0 {
			// Start with the deepest level that is left, and join all others that fit.
			group, rest := append(taken[:0], left[0]), others[:0]
			size := left[0].cells << left[0].level
			for _, h := range left[1:] {
				if size<<h.level <= limit {
					group = append(group, h)
					size <<= h.level
				} else {
					rest = append(rest, h)
				}
			}
			w.addGroup(e, group, size, cells, places)
			left = rest
		}
	}
}

// addGroup adds the rows to one input's histograms at some levels, in one pass per gradient. `size`
// is the number of cells in their joint histogram, in which the first level varies most slowly.
func (w *workspace) addGroup(
	e *Ensemble, group []*histogramLayout, size int, cells []uint16, places *nodePlaces,
) {
	first := group[0]
	for k := range e.splitGradients {
		pairs, sums := w.pairs[k*len(cells):][:len(cells)], w.sumsOf(first, k)
		switch {
		case size > kernel.HistogramCells: // many categories at a deep level
			for i, place := range places[first.level] {
				sums[int(place)*first.cells+int(cells[i])] += pairs[i]
			}
		case len(group) == 1:
			w.addRows((*[kernel.HistogramCells]int64)(sums), group, cells, places, pairs)
		default:
			w.addRows(w.joint, group, cells, places, pairs)
			w.splitJoint(group, size, k)
		}
	}
}

// addRows adds each row's packed gradient to its cell in the joint histogram of some levels.
func (w *workspace) addRows(
	joint *[kernel.HistogramCells]int64, group []*histogramLayout, cells []uint16,
	places *nodePlaces, pairs []int64,
) {
	for from := 0; from < len(cells); from += len(w.index) {
		n := min(len(w.index), len(cells)-from)
		index, stride := cells[from:][:n], group[0].cells
		for _, h := range slices.Backward(group) {
			if h.level > 0 {
				kernel.AddMultiples(w.index[:n], index, places[h.level][from:], uint16(stride))
				index = w.index[:n]
				stride <<= h.level
			}
		}
		kernel.AddToHistogram(joint, index, pairs[from:])
	}
}

// sumsOf returns w.histograms from the start of the histograms of split gradient k.
func (w *workspace) sumsOf(h *histogramLayout, k int) []int64 {
	return w.histograms[h.offset+k*h.cells<<h.level:]
}

// splitJoint adds a joint histogram of split gradient k to the histograms of its levels, and clears
// it.
func (w *workspace) splitJoint(group []*histogramLayout, size, k int) {
	joint, free := w.joint[:size], w.joint[size:]
	last := len(group) - 1
	for _, h := range group[:last] {
		// `others` becomes the joint histogram of the remaining levels.
		others, sums := free[:len(joint)>>h.level], w.sumsOf(h, k)
		for node := range 1 << h.level {
			part := joint[node*len(others):][:len(others)]
			kernel.AddInt64(others, part)
			for half := len(part) / 2; half >= h.cells; half /= 2 {
				kernel.AddInt64(part[:half], part[half:])
			}
			kernel.AddInt64(sums[node*h.cells:][:h.cells], part)
		}
		clear(joint)
		joint, free = others, free[len(others):]
	}
	kernel.AddInt64(w.sumsOf(group[last], k)[:len(joint)], joint)
	clear(joint)
}

// unpack splits each int64 histogram cell of the workspace into its gradient sum and its Hessian
// sum, and adds both to the update vector d. It then clears the cells.
func (w *workspace) unpack(e *Ensemble, d *digits, p stepPlan) {
	first, hessianBits := e.histogramsOffset(), e.hessianBits()%64
	for level, histograms := range p.levels {
		for _, h := range histograms {
			for node := range e.splitGradients << level {
				pairs := w.histograms[h.offset+node*h.cells:][:h.cells]
				at := first + 2*(h.sentOffset+node*h.sentCells)
				for cell, pair := range pairs {
					if pair == 0 {
						continue
					}
					if h.sentCells < h.cells {
						cell = int(h.merge.binGroups().Cell(uint16(cell)))
					}
					d.add(at+2*cell, pair>>hessianBits)
					d.add(at+2*cell+1, pair&(1<<hessianBits-1))
				}
				clear(pairs)
			}
		}
	}
}
