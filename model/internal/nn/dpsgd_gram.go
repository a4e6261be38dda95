package nn

import (
	"math"

	"choir.example/internal/kernel"
)

// Ghost clipping computes the norm of a gradient without computing the gradient itself. Let a_i be
// a row of a dense layer's input, or one window of a convolution's input. Let d_i be the gradient
// of the corresponding output. The squared norm of the layer's gradient is then Σ (a_i·a_j +
// 1)(d_i·d_j). The 1 accounts for the bias (Goodfellow 2015 for one row; Li et al. 2022, §4).
//
// This needs a dot product for every pair of rows. A layer with many rows and few weights, such as
// a convolution over a large image, therefore computes the gradient directly instead (Bu, Mao and
// Xu 2022, "mixed ghost clipping").

// gram holds the dimensions of the matrix product that a layer computes for one privacy unit
// (example or user). For a grouped convolution, it describes a single group.
type gram struct{ rows, inputs, outputs int }

// gramOf returns the dimensions of the matrix product that the layer computes for n examples. It
// returns the zero value for layers that compute no matrix product.
func gramOf(l layer, n int) gram {
	switch v := l.(type) {
	case *dense:
		return gram{n * v.positions, v.inputs, v.outputs}
	case *conv:
		return gram{n * v.rows * v.columns, v.patchSize(), v.filters / v.groups}
	}
	return gram{}
}

// isCheaper reports whether it is cheaper to compute the gradient norm from Gram matrices (the dot
// products of all pairs of rows) than to compute the gradient itself.
func (g gram) isCheaper() bool {
	const (
		maxRows = 32
		call    = 128 // overhead of the two dot product calls for each pair of rows
	)
	return g.rows == 1 || g.rows > 1 && g.rows <= maxRows &&
		g.rows*g.rows*(g.inputs+g.outputs+call) <= 4*g.inputs*g.outputs
}

// gramNorm returns the squared norm of the layer's gradient over examples [from, to). ok is false
// if rounding errors would be significant.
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

// appendWindows appends the input values under the kernel at every output position, for every image
// in p. It includes only the channels of the given convolution group.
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

// norm returns the squared norm of a layer's gradient, plus a bound on its rounding error. It is
// given the layer's input rows (a) and output gradients (d). ok is false if the result may be
// imprecise, which happens if the rows' gradients largely cancel each other or if a row of d is
// extremely small.
func (g gram) norm(a []float32, d kernel.Matrix) (squares float64, ok bool) {
	// `cancellation` limits how much the rows' gradients may cancel each other out. It is the
	// maximum allowed value of (sum of norms / norm of sum)². For n orthogonal gradients, that
	// value is at most n.
	const cancellation = 64
	lengths := 0.0 // sum of the rows' gradient norms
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
