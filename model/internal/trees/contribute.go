package trees

import (
	"math/bits"
	"slices"

	"choir.example/internal/kernel"
)

// Histograms are used only to choose splits, so their values can drop some low bits. histogramShift
// is the number of bits dropped.
//
// A histogram cell is one int64, with the gradient in the high bits and the Hessian in the low
// bits. One addition therefore updates both.
const (
	histogramShift = 4
	// maxPackedRows is the number of rows that can be added to the int64 histogram cells without
	// overflow. After that many rows, the sums must be moved to the update vector and the cells
	// cleared.
	maxPackedRows = 1 << 18
	// gradientRows is the number of rows whose gradients are computed together. It is small enough
	// for them to stay in the CPU cache until they are packed.
	gradientRows = 1024
)

// hessianBits returns how many low bits of an int64 histogram cell hold the sum of the rows'
// Hessians. The remaining bits hold the sum of their gradients:
//
//   - In classification, each gradient and Hessian is below 2^13. The gradient sum gets 33 bits.
//   - In regression, each gradient is within ±2^18 and each Hessian is 1. The gradient sum gets 45
//     bits.
func (e *Ensemble) hessianBits() uint {
	return uint(18+bits.Len(uint(e.Objective.hessianUnit())>>histogramShift)) % 64
}

// workspace holds the scratch buffers for one call of Contribute.
type workspace struct {
	router      router
	derivatives []gradPair
	hashes      []uint64 // a hash of each row, used as the random number for stochastic rounding
	// `pairs` holds gradients, each packed with its Hessian into one int64. A row may have several
	// gradients (see maxSplitGradients). The slice holds every row's first gradient, then every
	// row's second gradient, and so on.
	pairs  []int64
	column []gradPair // one of the split gradients of each row in `derivatives`

	layouts    [][]*histogramLayout // for each input, its histograms in this step, deepest first
	cells      []uint16             // each row's histogram cell for one input
	index      [1024]uint16         // the cells of a few rows in a joint histogram
	histograms []int64              // cells, each with a gradient sum and a Hessian sum in one int64
	// joint is the end of `histograms`, which also lets kernel.AddToHistogram start at any histogram.
	joint  *[kernel.HistogramCells]int64
	leaves []int64
}

// Contribute computes a node's update vector for the model's next training step. The vector holds
// the gradient sums and histograms of the given rows.
func (e *Ensemble) Contribute(params []float32, rows *Rows) ([]int32, error) {
	s := e.newStepAccumulator(params)
	s.add(rows)
	return s.finish()
}

// stepAccumulator builds the update vector of one training step. The examples may be added in
// several parts, each of which is a Rows value.
type stepAccumulator struct {
	*paramView
	w      *workspace
	p      stepPlan
	vector []int32
	d      digits
	// `packed` counts the rows that have been added to the workspace's histograms since the
	// histograms were last moved to the update vector.
	packed int
}

func (e *Ensemble) newStepAccumulator(params []float32) *stepAccumulator {
	s := &stepAccumulator{paramView: e.model(params), w: e.workspaces.Get().(*workspace),
		vector: make([]int32, e.Len())}
	s.p, s.d = s.plan(), digits{low: s.vector[:e.Len()/2], high: s.vector[e.Len()/2:]}
	s.w.begin(s.paramView, s.p)
	return s
}

func (s *stepAccumulator) add(rows *Rows) {
	m, e, w := s.paramView, rows.ensemble, s.w
	rows.updateScores(m, &w.router)
	var all nodePlaces
	for level := range e.Depth {
		if tree, ok := m.growingTree(level); ok {
			all[level] = rows.nodeIndices(m, &w.router, tree, level)
		}
	}
	leafOf := rows.nodeIndices(m, &w.router, m.finishingTree(), e.Depth)
	for i, b := range rows.blocks {
		if s.packed+b.rows > maxPackedRows {
			w.unpack(e, &s.d, s.p)
			s.packed = 0
		}
		s.packed += b.rows
		first := i * blockRows
		s.addGradients(rows, b, first, leafOf[first:])
		var places nodePlaces
		for level, nodes := range all {
			if nodes != nil {
				places[level] = nodes[first:][:b.rows]
			}
		}
		w.addHistograms(e, &s.p, b, &places)
	}
	for i, n := range rows.binRangeCounts {
		s.d.add(binRangesOffset+i, n)
	}
}

// addGradients computes the gradients of the block that starts at row `first`. It adds them to the
// sums of the leaves, and packs them into the workspace for the histograms.
func (s *stepAccumulator) addGradients(rows *Rows, b binBlock, first int, leafOf []uint8) {
	e, w := rows.ensemble, s.w
	w.pairs = resize(w.pairs, e.splitGradients*b.rows)
	if e.units.dithered {
		w.hashRows(e, b, rows.y[first:][:b.rows], s.p.salt)
	}
	for at := 0; at < b.rows; at += gradientRows {
		n := min(gradientRows, b.rows-at)
		from, to := first+at, first+at+n
		w.derivatives = resize(w.derivatives, n*e.outputs)
		e.Objective.gradients(rows.outputs[from*e.outputs:to*e.outputs], rows.y[from:to], w.derivatives)
		if rows.heldOut != nil {
			w.holdOut(e.outputs, rows.heldOut[from:to])
		}
		w.addLeaves(e.outputs, leafOf[at:][:n])
		w.toSplitGradients(e, s.p.groups, at)
		for k := range e.splitGradients {
			fractions, wholes := w.pack(e, k, w.pairs[k*b.rows+at:][:n])
			s.d.add(0, fractions)
			s.d.add(1, wholes)
		}
	}
}

// finish returns the completed update vector, and puts the scratch buffers back in their pool.
func (s *stepAccumulator) finish() ([]int32, error) {
	defer s.workspaces.Put(s.w)
	s.w.unpack(s.Ensemble, &s.d, s.p)
	for i, sum := range s.w.leaves {
		s.d.add(s.leavesOffset()+i, sum)
	}
	if s.d.overflow {
		return nil, errTooLarge
	}
	return s.vector, nil
}

// begin prepares the buffers for a step.
func (w *workspace) begin(m *paramView, p stepPlan) {
	// The histograms need no clearing here, because workspace.unpack cleared them at the end of the
	// previous step.
	w.histograms = resize(w.histograms, m.countedCells()+kernel.HistogramCells)
	w.joint = (*[kernel.HistogramCells]int64)(w.histograms[m.countedCells():])
	w.leaves = resize(w.leaves, m.histogramsOffset()-m.leavesOffset())
	clear(w.leaves)
	w.layouts = resize(w.layouts, len(m.Inputs))
	for input := range w.layouts {
		w.layouts[input] = w.layouts[input][:0]
	}
	for _, histograms := range slices.Backward(p.levels) {
		for i, h := range histograms {
			w.layouts[h.input] = append(w.layouts[h.input], &histograms[i])
		}
	}
}

// holdOut excludes some rows from tree fitting, so that they can calibrate a prediction interval.
// held[i] is true if row i is excluded. The gradients and Hessians of these rows are added to
// separate sums at the end of w.leaves, and are then zeroed in w.derivatives.
func (w *workspace) holdOut(outputs int, held []bool) {
	sums := w.leaves[len(w.leaves)-2*outputs:]
	for i, d := range w.derivatives {
		k := i % outputs
		if held[i/outputs] {
			sums[2*k], sums[2*k+1] = sums[2*k]+int64(d.G), sums[2*k+1]+int64(d.H)
			w.derivatives[i] = gradPair{}
		}
	}
}

// addLeaves adds w.derivatives to the sums of the rows' leaves. Inlining would leave too few
// registers for the loop.
//
//go:noinline
func (w *workspace) addLeaves(outputs int, leafOf []uint8) {
	sums, all := w.leaves, w.derivatives
	for k := range outputs {
		for i, leaf := range leafOf {
			at, d := 2*(int(leaf)*outputs+k), all[i*outputs+k]
			sums[at] += int64(d.G)
			sums[at+1] += int64(d.H)
		}
	}
}

// toSplitGradients overwrites the start of each row in w.derivatives with the row's split gradients
// (see maxSplitGradients), and dithers them if necessary. The rows start at index `first` of their
// block.
func (w *workspace) toSplitGradients(e *Ensemble, groupOf []int, first int) {
	if e.outputs == e.splitGradients && !e.units.dithered {
		return
	}
	for i := range len(w.derivatives) / e.outputs {
		row := w.derivatives[i*e.outputs:][:e.outputs]
		if len(row) > maxSplitGradients {
			var groups [maxSplitGradients]gradPair
			for k, d := range row {
				groups[groupOf[k]].G += d.G
				groups[groupOf[k]].H += d.H
			}
			row = row[:copy(row, groups[:])]
		}
		if e.units.dithered {
			e.units.dither(row, w.hashes[first+i])
		}
	}
}

// pack combines split gradient k of each row in w.derivatives with its Hessian into one integer,
// and stores it in `pairs`. It returns the sum of the squared gradients, split into a fractional
// part and an integer part.
func (w *workspace) pack(e *Ensemble, k int, pairs []int64) (fractions, wholes int64) {
	column := w.derivatives
	if e.outputs > 1 {
		w.column = resize(w.column, len(pairs))
		column = w.column
		for i := range column {
			column[i] = w.derivatives[i*e.outputs+k]
		}
	}
	return kernel.PackGradients(pairs, column, kernel.Packing{
		// Gradients are rounded to the nearest unit, and Hessians are rounded up.
		Offset:      gradPair{G: 1 << histogramShift / 2, H: 1<<histogramShift - 1},
		Dropped:     gradPair{G: int32(e.units.g), H: int32(e.units.h)},
		HessianBits: uint64(e.hessianBits())})
}
