package trees

// Histograms only choose splits, so they count in coarser units than leaves. A gradient and a Hessian
// share one int64 there, the Hessian in the low bits, and one addition serves both.
const (
	coarser     = 4
	hessianBits = 28
	// packedBlocks is how many blocks add up without overflow: 2^15 rows, whose Hessians are below
	// 2^13 and whose gradients are within ±2^18.
	packedBlocks = 1 << 15 / blockRows
)

// workspace has the buffers of one caller.
type workspace struct {
	block       block // of Predict
	routers     []*router
	places      [blockRows]uint8
	derivatives []derivative
	pairs       []int64  // packed gradient and Hessian: for each searched gradient, of each row
	cells       block    // like the bins of a block
	cellOf      []uint16 // for each input that is grouped and each bin
	histograms  []int64  // packed
	leaves      []int64
}

func (w *workspace) router(i int) *router {
	for len(w.routers) <= i {
		w.routers = append(w.routers, new(router))
	}
	return w.routers[i]
}

// Contribute returns the vector of some rows for the next step of a model.
func (e *Ensemble) Contribute(params []float32, rows *Rows) ([]int32, error) {
	m := e.model(params)
	w := e.spaces.Get().(*workspace)
	defer e.spaces.Put(w)
	rows.follow(m, w)
	p := m.plan()
	w.begin(m, p)
	vector := make([]int32, e.Len())
	d := digits{low: vector[:len(vector)/2], high: vector[len(vector)/2:]}
	for i, b := range rows.blocks {
		w.derivatives = sized(w.derivatives, b.rows*e.outputs)
		e.Objective.derive(rows.outputsOf(i), rows.y[i*blockRows:][:b.rows], w.derivatives)
		w.addLeaves(e, b)
		d.add(0, w.pack(e, p, b.rows))
		w.group(e, b)
		for level, histograms := range p.levels {
			if len(histograms) > 0 {
				w.addLevel(e, level, histograms, w.router(level).route(b, w.places[:]))
			}
		}
		if (i+1)%packedBlocks == 0 || i+1 == len(rows.blocks) {
			w.unpack(&d, e.atHistograms())
		}
	}
	for i, n := range rows.parts {
		d.add(1+i, n)
	}
	for i, sum := range w.leaves {
		d.add(e.atLeaves()+i, sum)
	}
	if d.overflow {
		return nil, errTooLarge
	}
	return vector, nil
}

// begin prepares a step. Router i has the tree that grows at level i, and the last one the tree that
// gets its leaves.
func (w *workspace) begin(m *model, p plan) {
	for level := range m.Depth {
		if tree, ok := m.growing(level); ok {
			w.router(level).load(m, tree, level)
		}
	}
	w.router(m.Depth).load(m, m.finishing(), m.Depth)
	w.histograms = sized(w.histograms, m.allCells()) // unpack leaves zeros
	w.leaves = sized(w.leaves, 2*m.outputs<<m.Depth)
	clear(w.leaves)
	w.cellOf = sized(w.cellOf, len(m.Inputs)*(MaxBins+1))
	for input, g := range p.grouping {
		if m.cells(input) <= m.Inputs[input].Bins {
			for bin := range MaxBins + 1 {
				w.cellOf[input*(MaxBins+1)+bin] = uint16(g.cell(bin))
			}
		}
	}
}

func (w *workspace) addLeaves(e *Ensemble, b block) {
	for i, leaf := range w.router(e.Depth).route(b, w.places[:]) {
		sums := w.leaves[2*int(leaf)*e.outputs:]
		for k, d := range w.derivatives[i*e.outputs:][:e.outputs] {
			sums[2*k] += int64(d.g)
			sums[2*k+1] += int64(d.h)
		}
	}
}

// pack fills the pairs. It returns the sum of their squared gradients, in units of 1/unit.
func (w *workspace) pack(e *Ensemble, p plan, rows int) (squares int64) {
	w.pairs = sized(w.pairs, e.searched*rows)
	all := w.derivatives
	for i := range rows {
		row := all[i*e.outputs:][:e.outputs]
		if len(row) > maxSearched {
			var groups [maxSearched]derivative
			for k, d := range row {
				groups[p.groups[k]].g += d.g
				groups[p.groups[k]].h += d.h
			}
			row = row[:copy(row, groups[:])]
		}
		for k, d := range row {
			g, h := int64(d.g+1<<coarser/2)>>coarser, int64(d.h+1<<coarser-1)>>coarser
			w.pairs[k*rows+i] = g<<hessianBits + h
			squares += int64(d.g) * int64(d.g) / unit
		}
	}
	return squares
}

// group turns the bins of a block into cells.
func (w *workspace) group(e *Ensemble, b block) {
	w.cells = block{b.rows, sized(w.cells.bins, len(b.bins))}
	for _, input := range e.read {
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

// addLevel adds a block, whose rows are at these places of a level, to the level's histograms.
func (w *workspace) addLevel(e *Ensemble, level int, histograms []histogram, places []uint8) {
	for k := range e.searched {
		pairs := w.pairs[k*len(places):][:len(places)]
		for _, h := range histograms {
			add(w.histograms[h.at+k*h.cells<<level:], h.cells, places, w.cells.column(h.input), pairs)
		}
	}
}

// add is the inner loop of training.
func add(sums []int64, width int, places []uint8, cells []uint16, pairs []int64) {
	places, cells = places[:len(pairs)], cells[:len(pairs)]
	for i, pair := range pairs {
		sums[int(places[i])*width+int(cells[i])] += pair
	}
}

// unpack moves the histograms into a vector, from a place on.
func (w *workspace) unpack(d *digits, at int) {
	for i, pair := range w.histograms {
		if pair != 0 {
			d.add(at+2*i, pair>>hessianBits)
			d.add(at+2*i+1, pair&(1<<hessianBits-1))
			w.histograms[i] = 0
		}
	}
}
