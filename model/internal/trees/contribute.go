package trees

import "math/bits"

// Histograms are used only to choose splits, so their values can drop some low bits. histogramShift
// is the number of bits dropped.
//
// A histogram cell is one int64, with the gradient in the high bits and the Hessian in the low
// bits. One addition therefore updates both.
const (
	histogramShift = 4
	// packedBlocks is the number of row blocks that can be added to the int64 histogram cells
	// without overflow. It corresponds to 2^18 rows. After that many blocks, the sums must be moved
	// to the update vector and the cells cleared.
	packedBlocks = 1 << 18 / blockRows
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
	pairs      []int64
	cells      binBlock // the current block of rows, with each bin replaced by its histogram cell
	cellOf     []uint16 // maps bins to histogram cells, for inputs that have more bins than cells
	histograms []int64  // histogram cells, each with a gradient sum and a Hessian sum in one int64
	leaves     []int64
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
	// `packed` counts the row blocks that have been added to the workspace's histograms since the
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
	var places [MaxDepth][]uint8
	for level := range e.Depth {
		if tree, ok := m.growingTree(level); ok {
			places[level] = rows.nodeIndices(m, &w.router, tree, level)
		}
	}
	leafOf := rows.nodeIndices(m, &w.router, m.finishingTree(), e.Depth)
	for i, b := range rows.blocks {
		from, to := i*blockRows, i*blockRows+b.rows
		w.derivatives = resize(w.derivatives, b.rows*e.outputs)
		e.Objective.gradients(rows.outputs[from*e.outputs:to*e.outputs], rows.y[from:to], w.derivatives)
		if rows.heldOut != nil {
			w.holdOut(e.outputs, rows.heldOut[from:to])
		}
		w.addLeaves(e.outputs, leafOf[from:to])
		if e.units.dithered {
			w.hashRows(e, b, rows.y[from:to], s.p.salt)
		}
		fractions, wholes := w.pack(e, s.p, b.rows)
		s.d.add(0, fractions)
		s.d.add(1, wholes)
		w.group(e, b)
		for level, histograms := range s.p.levels {
			if len(histograms) > 0 {
				w.addLevel(e, level, histograms, places[level][from:to])
			}
		}
		if s.packed++; s.packed == packedBlocks {
			w.unpack(e, &s.d, s.p)
			s.packed = 0
		}
	}
	for i, n := range rows.binRangeCounts {
		s.d.add(binRangesOffset+i, n)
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
	w.histograms = resize(w.histograms, m.countedCells()+1<<16)
	w.leaves = resize(w.leaves, m.histogramsOffset()-m.leavesOffset())
	clear(w.leaves)
	w.cellOf = resize(w.cellOf, len(m.Inputs)*(MaxBins+1))
	for input, g := range p.grouping {
		if m.cells(input) <= m.Inputs[input].Bins {
			for bin := range MaxBins + 1 {
				w.cellOf[input*(MaxBins+1)+bin] = uint16(g.cell(bin))
			}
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
			sums[2*k], sums[2*k+1] = sums[2*k]+int64(d.g), sums[2*k+1]+int64(d.h)
			w.derivatives[i] = gradPair{}
		}
	}
}

func (w *workspace) addLeaves(outputs int, leafOf []uint8) {
	sums, all := w.leaves, w.derivatives
	for k := range outputs {
		for i, leaf := range leafOf {
			at, d := 2*(int(leaf)*outputs+k), all[i*outputs+k]
			sums[at] += int64(d.g)
			sums[at+1] += int64(d.h)
		}
	}
}

// pack combines each gradient in w.derivatives with its Hessian into one integer, and stores that
// integer in w.pairs. It may overwrite w.derivatives. It returns the sum of the squared gradients,
// split into a fractional part and an integer part.
func (w *workspace) pack(e *Ensemble, p stepPlan, rows int) (fractions, wholes int64) {
	w.pairs = resize(w.pairs, e.splitGradients*rows)
	all, hessianBits, u := w.derivatives, e.hessianBits(), e.units
	gBits, hBits := u.g%32, u.h%32
	for i := range rows {
		row := all[i*e.outputs:][:e.outputs]
		if len(row) > maxSplitGradients {
			var groups [maxSplitGradients]gradPair
			for k, d := range row {
				groups[p.groups[k]].g += d.g
				groups[p.groups[k]].h += d.h
			}
			row = row[:copy(row, groups[:])]
		}
		if u.dithered {
			u.dither(row, w.hashes[i])
		}
		for k, d := range row {
			g, h := int64(d.g+1<<histogramShift/2)>>gBits, int64(d.h+1<<histogramShift-1)>>hBits
			w.pairs[k*rows+i] = g<<hessianBits + h
			square := uint64(int64(d.g)*int64(d.g)) / fixedPointOne
			fractions, wholes = fractions+int64(square%fixedPointOne), wholes+int64(square/fixedPointOne)
		}
	}
	return fractions, wholes
}

// group fills w.cells with a copy of the block b in which each bin number is replaced by the index
// of its histogram cell.
func (w *workspace) group(e *Ensemble, b binBlock) {
	w.cells = binBlock{b.rows, resize(w.cells.bins, len(b.bins)+blockRows)}
	for _, input := range e.binnedInputs {
		cells := w.cells.column(input)
		if e.cells(input) > e.Inputs[input].Bins {
			copy(cells, b.column(input))
			continue
		}
		cellOf := (*[MaxBins + 1]uint16)(w.cellOf[input*(MaxBins+1):])
		for i, bin := range b.column(input)[:len(cells)] {
			cells[i] = cellOf[uint8(bin)]
		}
	}
}

// addLevel adds the current block of rows to the histograms of one tree level. For each row,
// `places` holds the index of the row's tree node within that level.
func (w *workspace) addLevel(e *Ensemble, level int, histograms []histogramLayout, places []uint8) {
	for k := range e.splitGradients {
		pairs := w.pairs[k*len(places):][:len(places)]
		for rest := histograms; len(rest) > 0; {
			h := rest[0]
			sums := w.histograms[h.offset+k*h.cells<<level:]
			if len(rest) < 4 || rest[3].cells != h.cells || h.cells > 2+MaxBins {
				add(sums, h.cells, places, w.cells.column(h.input), pairs)
				rest = rest[1:]
				continue
			}
			var four histogramQuad
			for i, other := range rest[:4] {
				four.sums[i] = (*[1 << 16]int64)(sums[other.offset-h.offset:])
				four.cells[i] = (*[blockRows]uint16)(w.cells.bins[other.input*len(places):][:blockRows])
			}
			four.add(uint16(h.cells), places, pairs)
			rest = rest[4:]
		}
	}
}

// add adds each row's packed gradient and Hessian to one input's histograms. Inlining would leave
// too few registers for the loop.
//
//go:noinline
func add(sums []int64, width int, places []uint8, cells []uint16, pairs []int64) {
	places, cells = places[:len(pairs)], cells[:len(pairs)]
	for i, pair := range pairs {
		sums[int(places[i])*width+int(cells[i])] += pair
	}
}

// histogramQuad holds the histograms of four inputs, so that one pass over the rows can fill all
// four. The histograms must have the same number of cells. The arrays are larger than the
// histograms, so that the compiler can omit bounds checks.
type histogramQuad struct {
	sums  [4]*[1 << 16]int64
	cells [4]*[blockRows]uint16
}

// add adds each row's packed gradient and Hessian to the four histograms. It is the inner loop of
// training.
//
//go:noinline
func (f *histogramQuad) add(width uint16, places []uint8, pairs []int64) {
	s0, s1, s2, s3 := f.sums[0][:], f.sums[1][:], f.sums[2][:], f.sums[3][:]
	n := min(len(pairs), len(places), blockRows)
	c0, c1, c2, c3 := f.cells[0][:n], f.cells[1][:n], f.cells[2][:n], f.cells[3][:n]
	for i := range n {
		first, pair := uint16(places[i])*width, pairs[i]
		s0[first+c0[i]] += pair
		s1[first+c1[i]] += pair
		s2[first+c2[i]] += pair
		s3[first+c3[i]] += pair
	}
}

// unpack splits each int64 histogram cell of the workspace into its gradient sum and its Hessian
// sum, and adds both to the update vector d. It then clears the cells.
func (w *workspace) unpack(e *Ensemble, d *digits, p stepPlan) {
	first, hessianBits := e.histogramsOffset(), e.hessianBits()
	for level, histograms := range p.levels {
		for _, h := range histograms {
			for node := range e.splitGradients << level {
				pairs := w.histograms[h.offset+node*h.cells:][:h.cells]
				for cell, pair := range pairs {
					if pair != 0 {
						at := first + 2*(h.sentOffset+node*h.sentCells+h.merge.cell(cell))
						d.add(at, pair>>hessianBits)
						d.add(at+1, pair&(1<<hessianBits-1))
					}
				}
				clear(pairs)
			}
		}
	}
}
