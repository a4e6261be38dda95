package nn

import (
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
)

// clippedLayer wraps a layer with the state that DP-SGD needs to clip its gradients. Its backward
// pass is split into two methods:
//
//   - backwardDeltas computes the gradients with respect to the layer's outputs and inputs, for
//     several examples at once.
//   - addGradient then computes the parameter gradient for a range of these examples.
type clippedLayer struct {
	*node
	all *pass // buffers for all examples that are processed together (the chunk)
	// `part` holds the layer's buffers, restricted to a range of examples. It is overwritten each
	// time the method `examples` is called.
	part pass
	// linear is the layer without its activation function. It is nil if DP-SGD cannot clip this
	// kind of layer.
	linear layer
	dense  *dense // the layer if it is dense, otherwise nil
	// transposed holds the weights as an outputs × inputs matrix. It is nil unless it is needed to
	// compute the input gradient.
	transposed []float32
	// In an embedding layer, `reads` records which table rows were looked up for the current
	// example or user.
	reads *tableReads
	// In a convolution layer, `windows` holds the input patches of the current example or user.
	windows []float32
	// saved holds the values that the forward pass keeps for the backward pass. It is used only for
	// frozen layers of a kind that DP-SGD cannot clip.
	saved []float32
	// ghost is true if the gradient norm of the current example or user was computed without
	// computing the gradient itself (see ghostNorm).
	ghost bool
	// scaled is the range of examples that have been multiplied by their clipping factors, but
	// whose gradients have not been added to the sum yet.
	scaled flat.Range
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
		// If gradients flow through this frozen layer, run the layer in training mode. In that
		// mode, the forward pass saves the values that the backward pass needs.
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
		// The parameters that are not weights are biases, and there is one bias per output.
		outputs := l.size() - len(l.transposed)
		inputs := len(l.transposed) / outputs
		kernel.Transpose(matrix(l.transposed, inputs), matrix(l.all.params, outputs), inputs, outputs)
	}
}

// examples returns the layer's buffers restricted to examples [from, to) of the current chunk. The
// layer must have parameters. The result is valid until the next call.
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

// each calls f one or more times to process n examples. It groups the examples so that
// floating-point rounding is the same for all of them:
//
//   - If the layer has no matrix product, f is called once for all examples.
//   - If the matrix product has one row per example, f is also called once, but the batch is padded
//     to `padded` rows (see kernel.EvenRows).
//   - Otherwise f is called once per example.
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

// forwardChunk runs the layer's forward pass for n examples.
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

// takeWrittenRanges appends the ranges of parameters for which addGradient has written a gradient
// for the current example or user. For an embedding, it also resets the list of written rows.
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

// ghostNorm returns the squared norm of the layer's parameter gradient over examples [from, to). It
// uses only the layer's inputs and output gradients, without computing the parameter gradient
// (ghost clipping). If ok is false, the caller must compute the parameter gradient instead.
func (l *clippedLayer) ghostNorm(from, to int) (squares float64, ok bool) {
	if l.reads != nil {
		return l.reads.norm(l.examples(from, to)), true
	}
	if g := gramOf(l.layer, to-from); g.isCheaper() {
		return l.gramNorm(g, from, to)
	}
	return 0, false
}

// scale applies the gradient clipping factor to examples [from, to). It is used after ghostNorm has
// computed their gradient norm. For an embedding layer, scale adds the clipped gradient to `sum`
// immediately. For other layers, it only scales the output gradients, so that addScaled can later
// add many consecutive examples at once.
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

// addScaled adds the parameter gradient of a range of examples (l.scaled) to `sum`. These examples
// have already been multiplied by their clipping factors.
func (l *clippedLayer) addScaled(sum []float32) {
	l.addGradient(sum, l.scaled.From, l.scaled.To)
	l.scaled = flat.Range{}
}
