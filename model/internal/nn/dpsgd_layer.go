package nn

import (
	"choir.example/model/internal/flat"
	"choir.example/model/kernel"
)

// clippedLayer is a node as a clipper runs it. Its backward pass has two halves: deltas for the
// whole chunk, and addGradient for some of the examples.
type clippedLayer struct {
	*node
	all        *pass       // over the whole chunk
	part       pass        // see examples
	linear     layer       // the layer without its activation; nil unless it can be clipped
	dense      *dense      // the layer if it is dense
	transposed []float32   // its weights as outputs × inputs, if deltas needs them
	reads      *tableReads // of the present unit, if the layer is an embedding
	windows    []float32   // of the present unit, if the layer is a convolution
	saved      []float32   // scratch of each example, if the layer is frozen and cannot be clipped
	ghost      bool        // whether the present unit's norm was found without its gradient
	scaled     flat.Range  // examples whose deltas are clipped, and not yet in the sum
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
		if l.part.train = n.frozen && n.needsGrad; l.part.train { // its backward pass reads what it saved
			l.saved = make([]float32, len(all.out)/n.width*n.scratch(1))
		}
	}
	if weights > 0 && all.din[0] != nil {
		l.transposed = make([]float32, weights)
	}
	return l
}

// transpose brings the transposed weights up to date.
func (l *clippedLayer) transpose() {
	if l.transposed != nil {
		outputs := l.size() - len(l.transposed) // one bias each
		inputs := len(l.transposed) / outputs
		kernel.Transpose(matrix(l.transposed, inputs), matrix(l.all.params, outputs), inputs, outputs)
	}
}

// examples returns the pass over a part of the chunk, for a layer with parameters. It is valid
// until the next call.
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

// each calls f with passes that cover n examples and round all of them alike. A product with a row
// for each example takes padded rows, see kernel.EvenRows; other products take one example.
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

// forwardChunk is the forward pass.
func (l *clippedLayer) forwardChunk(n, padded int) { l.each(n, padded, l.forward) }

// backwardDeltas is the backward pass without the gradient of the parameters.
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

// addGradient adds the gradient of some examples to dst, which is laid out like all parameters. It
// does so by a step of SGD with rate -1.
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

// takeWrittenRanges appends the ranges that addGradient wrote for the present unit, and forgets
// them.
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

// ghostNorm returns the squared norm of the layer's gradient over some examples, from inputs and
// deltas. If ok is false, the caller must form the gradient.
func (l *clippedLayer) ghostNorm(from, to int) (squares float64, ok bool) {
	if l.reads != nil {
		return l.reads.norm(l.examples(from, to)), true
	}
	if g := gramOf(l.layer, to-from); g.isCheaper() {
		return l.gramNorm(g, from, to)
	}
	return 0, false
}

// scale clips the unit that ghostNorm measured. A table adds it at once; in other layers
// neighbouring units enter the sum together.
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
