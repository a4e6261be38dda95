package nn

import (
	"math"

	"choir.example/model/kernel"
)

// A dense layer multiplies rows of inputs a by its weights; the rows of a convolution are its
// windows. With the rows' deltas d, the squared norm of the gradient is Σ (a_i·a_j + 1)(d_i·d_j),
// where 1 is the input of the bias (Goodfellow 2015 for one row; Li et al. 2022, §4).
//
// That costs rows² dot products. A layer with many rows and few weights, such as a convolution over
// a large image, has a gradient that is smaller than these Gram matrices, and forms it instead
// (Bu, Mao and Xu 2022, "mixed ghost clipping").

// gram is the shape of a unit's product in one layer, or in one group of a convolution.
type gram struct{ rows, inputs, outputs int }

// gramOf returns the shape for a unit with n examples; it is zero in layers without a product.
func gramOf(l layer, n int) gram {
	switch v := l.(type) {
	case *dense:
		return gram{n * v.positions, v.inputs, v.outputs}
	case *conv:
		return gram{n * v.rows * v.columns, v.patchSize(), v.filters / v.groups}
	}
	return gram{}
}

// isCheaper reports whether the Gram matrices cost less than the gradient.
func (g gram) isCheaper() bool {
	const (
		maxRows = 32
		call    = 128 // cost of two dot products beyond their length
	)
	return g.rows == 1 || g.rows > 1 && g.rows <= maxRows &&
		g.rows*g.rows*(g.inputs+g.outputs+call) <= 4*g.inputs*g.outputs
}

// gramNorm returns the squared norm of the layer's gradient over some examples. ok is false if
// rounding would matter.
func (l *clippedLayer) gramNorm(g gram, from, to int) (squares float64, ok bool) {
	p := l.examples(from, to)
	c, isConv := l.layer.(*conv)
	if !isConv {
		return g.norm(p.in[0], matrix(p.dout, g.outputs))
	}
	for group := range c.groups {
		l.windows = c.appendWindows(l.windows[:0], p, group)
		part, ok := g.norm(l.windows, matrix(p.dout[group*g.outputs:], c.filters))
		if !ok {
			return 0, false
		}
		squares += part
	}
	return squares, true
}

// appendWindows appends what a group's filters read at each position of the pass's images.
func (c *conv) appendWindows(to []float32, p *pass, group int) []float32 {
	v := c.input(group)
	for i := range p.n {
		t := v.toColumnMajor(p.work, c.image(p.in[0], i))
		for at := range c.rows * c.columns {
			corner := c.stride * (at/c.columns*t.row + at%c.columns*t.column)
			for k := range c.kernel {
				to = append(to, t.data[corner+k*t.column:][:v.block()]...)
			}
		}
	}
	return to
}

// norm returns the squared norm, plus a bound on its rounding error. ok is false if rows cancel too
// far, or if a row of deltas is so small that its products may lose digits.
func (g gram) norm(a []float32, d kernel.Matrix) (squares float64, ok bool) {
	const cancellation = 64 // rows at right angles reach their number
	lengths := 0.0          // sum of the rows' norms
	for i := range g.rows {
		ai, di := a[i*g.inputs:][:g.inputs], d.Data[i*d.Stride:][:g.outputs]
		own := (squaredNorm(ai) + 1) * squaredNorm(di)
		if g.rows == 1 {
			return own, true
		}
		if top := kernel.MaxAbs(di); top > 0 && top < 1e-15 {
			return 0, false
		}
		squares, lengths = squares+own, lengths+math.Sqrt(own)
		for j := range i {
			squares += 2 * (blockDot(ai, a[j*g.inputs:]) + 1) * blockDot(di, d.Data[j*d.Stride:])
		}
	}
	if !(lengths*lengths < cancellation*squares) {
		return 0, false
	}
	return squares + 2*dotError*lengths*lengths, true
}
