package trees

// minBatchRows is the minimum number of rows for which batch prediction is faster than predicting
// row by row.
const minBatchRows = 4

// Predictor predicts with one model. It is safe for concurrent use.
type Predictor struct {
	model *paramView
	plan  lastPlan
}

// NewPredictor returns a predictor that retains params. They may change between predictions.
func (e *Ensemble) NewPredictor(params []float32) *Predictor {
	return &Predictor{model: e.model(params)}
}

// Predict computes the outputs for each row of x, and stores them in `out`. The results are
// bit-identical for any batch size.
//
// An input that is not a valid bin number, such as NaN, is treated as unknown. If a tree splits on
// an unknown input, the prediction is the average of both subtrees. Each subtree is weighted by its
// fraction of the training rows.
func (p *Predictor) Predict(x, out []float32) {
	clear(out)
	if m := p.model; len(out) < minBatchRows*m.outputs {
		m.walkRows(0, x, out)
	} else {
		m.addTrees(p.plan.get(m, 0), x, out)
	}
	p.model.fromRelative(x, out)
}

// addTrees adds the outputs of a plan's trees to `out`.
func (m *paramView) addTrees(plan *batchPlan, x, out []float32) {
	b := m.batches.Get().(*bitBatch)
	defer m.batches.Put(b)
	for len(out) >= m.outputs {
		rows := min(len(out)/m.outputs, batchRows)
		part, sums := x[:rows*len(m.Inputs)], out[:rows*m.outputs]
		x, out = x[len(part):], out[len(sums):]
		if b.decide(m.Ensemble, plan, part) {
			b.addLeaves(m, plan, sums)
		} else {
			m.walkRows(plan.first, part, sums)
		}
	}
}

// walkRows adds the outputs of the finished trees to `out` row by row, starting at tree `first`.
func (m *paramView) walkRows(first int, x, out []float32) {
	width := len(m.Inputs)
	for i := range len(out) / m.outputs {
		for tree, end := first, m.numFinished(); tree < end; tree++ {
			m.walk(tree, 1, 1, x[i*width:][:width], out[i*m.outputs:][:m.outputs])
		}
	}
}

// walk predicts one row with the subtree that starts at the given tree node. It multiplies the
// prediction by `weight` and adds the result to `out`.
func (m *paramView) walk(tree, node int, weight float32, row, out []float32) {
	codes := m.splitsOf(tree)
	for node <= len(codes) {
		s := m.decode(codes[node-1])
		node *= 2
		if s.isLeaf() {
			continue
		}
		v := row[s.input]
		if bin := wordAt(v); float32(bin) != v || bin > m.Inputs[s.input].Bins {
			right := float32(weight * (float32(s.rightEighths) + .5) / shares)
			m.walk(tree, node+1, right, row, out)
			weight -= right
		} else if s.goesRight(bin) {
			node++
		}
	}
	for k, v := range m.leavesOf(tree)[(node-len(codes)-1)*len(out):][:len(out)] {
		out[k] += float32(weight * v)
	}
}
