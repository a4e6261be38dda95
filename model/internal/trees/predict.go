package trees

// fewRows is the number of rows from which it pays to load each tree into a router.
const fewRows = 16

// Predict writes the outputs of each row of x to out, the same bits in a batch of any size. A value
// that is no bin, such as NaN, is unknown: both children of its splits count, each by its share of
// the training rows.
func (e *Ensemble) Predict(params, x, out []float32) {
	m, width := e.model(params), len(e.Inputs)
	w := e.spaces.Get().(*workspace)
	defer e.spaces.Put(w)
	clear(out)
	for len(out) >= e.outputs {
		rows := min(len(out)/e.outputs, blockRows)
		part, sums := x[:rows*width], out[:rows*e.outputs]
		x, out = x[len(part):], out[len(sums):]
		if rows < fewRows || w.block.fill(e, part) >= 0 {
			for i := range rows {
				for tree := range m.finished() {
					m.walk(tree, 1, 1, part[i*width:][:width], sums[i*e.outputs:][:e.outputs])
				}
			}
			continue
		}
		r := w.router(0)
		for tree := range m.finished() {
			r.load(m, tree, e.Depth)
			r.addTree(w.block, w.places[:], m.leavesOf(tree), sums)
		}
	}
}

// walk adds a share of what a tree says about one row below a node.
func (m *model) walk(tree, node int, weight float32, row, out []float32) {
	codes := m.splitsOf(tree)
	for node <= len(codes) {
		s := m.decode(codes[node-1])
		node *= 2
		if s.none() {
			continue
		}
		v := row[s.input]
		if bin := word(v); float32(bin) != v || bin > m.Inputs[s.input].Bins {
			right := float32(weight * (float32(s.share) + .5) / shares)
			m.walk(tree, node+1, right, row, out)
			weight -= right
		} else if s.right(bin) {
			node++
		}
	}
	for k, v := range m.leavesOf(tree)[(node-len(codes)-1)*len(out):][:len(out)] {
		out[k] += float32(weight * v)
	}
}
