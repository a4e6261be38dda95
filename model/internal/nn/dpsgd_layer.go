package nn

import (
	"choir.example/model/internal/flat"
	"choir.example/model/kernel"
)

// clippedLayer wraps a node with the state that a clipper needs to run it. Its backward pass is
// split in two: backwardDeltas computes the deltas for the whole chunk, and addGradient computes
// the parameter gradient for a range of examples.
type clippedLayer struct {
	*node
	all        *pass       // pass over the whole chunk
	part       pass        // pass over a range of examples, reused by the examples method
	linear     layer       // the layer without its activation; nil if it cannot be clipped
	dense      *dense      // the layer if it is dense, otherwise nil
	transposed []float32   // weights as outputs × inputs, if backwardDeltas needs them
	reads      *tableReads // rows that the current unit reads, for embeddings
	windows    []float32   // windows of the current unit, for convolutions
	saved      []float32   // values saved by the forward pass of a frozen, unclippable layer
	ghost      bool        // whether ghostNorm measured the current unit's norm
	scaled     flat.Range  // examples whose deltas are clipped but not yet added to the sum
}

func newClippedLayer(n *node, all *pass) clippedLayer {
	all.train = false
	l := clippedLayer{node: n, all: all, part: *all}
	l.part.in, l.part.din = make([][]float32, len(all.in)), make([][]float32, len(all.in))
	weights := 0
	switch v := n.layer.(type) {
	case *dense:
		linear := *v
		linear.act = kernel.Identity
		l.linear, l.dense, weights = &linear, v, v.weights()
	case *conv:
		linear := *v
		linear.act = kernel.Identity
		l.linear, weights = &linear, v.weights()
	case *depthwise:
		linear := *v
		linear.act = kernel.Identity
		l.linear = &linear
	case *scale:
		linear := *v
		linear.act = kernel.Identity
		l.linear = &linear
	case embedder:
		l.linear, l.reads = v, newTableReads(v)
		all.rows.clear()
	default:
		// The layer's backward pass needs the values that its forward pass saves in training mode.
		if l.part.train = n.frozen && n.needsGrad; l.part.train {
			l.saved = make([]float32, len(all.out)/n.width*n.scratch(1))
		}
	}
	if weights > 0 && all.din[0] != nil {
		l.transposed = make([]float32, weights)
	}
	return l
}

// transpose recomputes the transposed weights from the current parameters.
func (l *clippedLayer) transpose() {
	if l.transposed != nil {
		outputs := l.size() - len(l.transposed) // there is one bias per output
		inputs := len(l.transposed) / outputs
		kernel.Transpose(matrix(l.transposed, inputs), matrix(l.all.params, outputs), inputs, outputs)
	}
}

// examples returns a pass over examples [from, to) of the chunk. The layer must have parameters.
// The pass is valid until the next call.
func (l *clippedLayer) examples(from, to int) *pass {
	p, all := &l.part, l.all
	part := func(of []float32, width int) []float32 {
		if of == nil {
			return nil
		}
		return of[from*width : to*width]
	}
	p.n, p.params = to-from, all.params
	p.out, p.dout = part(all.out, l.width), part(all.dout, l.width)
	for i, width := range l.widths {
		p.in[i], p.din[i] = part(all.in[i], width), part(all.din[i], width)
	}
	if l.saved != nil {
		p.scratch = part(l.saved, l.scratch(1))
	}
	return p
}

// each calls f with one or more passes that together cover n examples. It divides the examples so
// that floating-point rounding is the same for every example. If the layer's matrix product has one
// row per example, there is a single pass, padded to the given number of rows (see
// kernel.EvenRows). Other matrix products get one pass per example.
func (l *clippedLayer) each(n, padded int, f func(*pass)) {
	switch {
	case l.size() == 0 || l.table != nil:
		l.all.n = n
		f(l.all)
	case l.dense != nil && l.dense.positions == 1:
		f(l.examples(0, padded))
	default:
		for i := range n {
			f(l.examples(i, i+1))
		}
	}
}

// forwardChunk runs the forward pass for n examples of the chunk.
func (l *clippedLayer) forwardChunk(n, padded int) { l.each(n, padded, l.forward) }

// backwardDeltas runs the backward pass for n examples, skipping the parameter gradient.
func (l *clippedLayer) backwardDeltas(n, padded int) { l.each(n, padded, l.passDeltas) }

func (l *clippedLayer) passDeltas(p *pass) {
	switch v := l.layer.(type) {
	case lookup:
	case *dense:
		kernel.ActivationGrad(p.dout, p.out, v.act)
		if p.din[0] != nil {
			kernel.NN(matrix(p.din[0], v.inputs), matrix(p.dout, v.outputs),
				matrix(l.transposed, v.inputs), p.n*v.positions, v.inputs, v.outputs,
				kernel.Epilogue{Beta: p.beta(0)})
		}
	case *conv:
		v.backwardInputs(p, l.transposed, p.work)
	case *depthwise:
		kernel.ActivationGrad(p.dout, p.out, v.act)
		if p.din[0] != nil {
			v.backwardInput(p)
		}
	case *scale:
		kernel.ActivationGrad(p.dout, p.out, v.act)
		if p.din[0] != nil {
			v.backwardInput(p)
		}
	default:
		v.backward(p)
	}
}

// addGradient adds the gradient of examples [from, to) to dst, which has the layout of the
// network's parameters. It does this by applying an SGD step with a learning rate of -1 to dst.
func (l *clippedLayer) addGradient(dst []float32, from, to int) {
	if from == to {
		return
	}
	p := l.examples(from, to)
	p.params, p.rate, p.din[0] = l.paramsOf(dst), -1, nil
	l.linear.backward(p)
	if l.table != nil {
		l.table.markRows(p.in[0], p.rows)
	}
}

// takeWrittenRanges appends the parameter ranges that addGradient wrote for the current unit, and
// clears the record of them.
func (l *clippedLayer) takeWrittenRanges(to []flat.Range) []flat.Range {
	switch {
	case l.table != nil:
		_, length := l.table.rows()
		for _, row := range l.all.rows.list {
			from := l.paramOffset + int(row)*length
			to = appendRange(to, flat.Range{From: from, To: from + length})
		}
		l.all.rows.clear()
	case !l.ghost:
		to = appendRange(to, flat.Range{From: l.paramOffset, To: l.paramOffset + l.size()})
	}
	return to
}

// ghostNorm returns the squared norm of the layer's gradient over examples [from, to), computed
// from the inputs and deltas alone. If ok is false, the caller must materialise the gradient
// instead.
func (l *clippedLayer) ghostNorm(from, to int) (squares float64, ok bool) {
	if l.reads != nil {
		return l.reads.norm(l.examples(from, to)), true
	}
	if g := gramOf(l.layer, to-from); g.isCheaper() {
		return l.gramNorm(g, from, to)
	}
	return 0, false
}

// scale applies the clipping factor to the unit whose norm ghostNorm computed. For an embedding, it
// adds the unit's gradient to sum immediately. For other layers, it collects consecutive units, and
// addScaled later adds them in one operation.
func (l *clippedLayer) scale(sum []float32, from, to int, factor float32) {
	if l.reads != nil {
		l.reads.add(l.paramsOf(sum), factor)
		return
	}
	if from != l.scaled.To {
		l.addScaled(sum)
		l.scaled.From = from
	}
	l.scaled.To = to
	kernel.Scale(l.all.dout[from*l.width:to*l.width], factor)
}

// addScaled adds the gradient of the units that scale has collected.
func (l *clippedLayer) addScaled(sum []float32) {
	l.addGradient(sum, l.scaled.From, l.scaled.To)
	l.scaled = flat.Range{}
}
