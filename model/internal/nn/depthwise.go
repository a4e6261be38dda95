package nn

import (
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// depthwise is a depthwise convolution: each channel has one filter, which reads only that channel.
// The backward pass works on whole image rows. For each kernel position (tap), it repeats the
// weights to the length of a row, and multiplies them elementwise with a row of the output
// gradient.
type depthwise struct{ conv }

func (d *depthwise) taps() int { return d.kernel * d.kernel }

// row returns the number of values in one output row.
func (d *depthwise) row() int { return d.columns * d.channels }

// work returns the size of the backward pass's temporary buffer. For each kernel position, the
// buffer has space for an image row of repeated weights and an image row of gradient sums. The rest
// is scratch space.
func (d *depthwise) work(int) int { return (2*d.taps() + 2) * d.row() }

// tile fills dst with repetitions of v.
func tile(dst, v []float32) {
	for len(dst) > 0 {
		dst = dst[copy(dst, v):]
	}
}

// tileWeights fills one row of dst for each kernel position, by repeating that position's weights.
func (d *depthwise) tileWeights(dst, w []float32, rows int) {
	for i := range rows {
		tile(dst[i*d.row():][:d.row()], w[i*d.channels:][:d.channels])
	}
}

// tapRange returns the output columns [from, to) for which the given kernel position (tap) lies
// inside the image rather than in the padding. The third result is the input column that this
// kernel position reads for the first column in the range.
func (d *depthwise) tapRange(tap int) (from, to, at int) {
	shift := tap/d.kernel - d.padding
	from = max(0, (d.stride-1-shift)/d.stride)
	to = min(d.columns, (d.width-shift+d.stride-1)/d.stride)
	return from, max(from, to), from*d.stride + shift
}

// inputRow returns the image row that a kernel position (tap) reads for output row y. ok is false
// if that row is outside the image.
func (d *depthwise) inputRow(tap, y int) (row int, ok bool) {
	row = y*d.stride + tap%d.kernel - d.padding
	return row, row >= 0 && row < d.height
}

// eachTap calls f for every output row and every kernel position (tap) that contributes to that
// row. The arguments of f are:
//
//   - tap: the kernel position
//   - out: the offset of the output row
//   - lo, hi: the half-open range of the row that the tap affects
//   - in: the offset of the first input value
func (d *depthwise) eachTap(n int, f func(tap, out, lo, hi, in int)) {
	for i := range n * d.rows {
		for tap := range d.taps() {
			row, ok := d.inputRow(tap, i%d.rows)
			from, to, at := d.tapRange(tap)
			if !ok || from == to {
				continue
			}
			in := ((i/d.rows*d.height+row)*d.width + at) * d.channels
			f(tap, i*d.row(), from*d.channels, to*d.channels, in)
		}
	}
}

func (d *depthwise) forward(p *pass) {
	for i := range p.n * d.rows {
		for x := 0; x < d.columns; {
			x += d.convolveFrom(p, i, x)
		}
	}
}

// convolveFrom computes part of output row i of the batch, starting at column x. It returns the
// number of columns computed. If the kernel overlaps the left or right padding at x, it computes
// only that column. Otherwise it continues until the kernel reaches the right edge of the image.
func (d *depthwise) convolveFrom(p *pass, i, x int) int {
	top, left, n := i%d.rows*d.stride-d.padding, x*d.stride-d.padding, d.channels
	row, column := max(top, 0), max(left, 0)
	t := kernel.Taps{Windows: 1, Channels: n, Step: d.stride * n, Width: d.width * n,
		Rows: min(top+d.kernel, d.height) - row, Columns: min(left+d.kernel, d.width) - column,
		WeightColumn: d.kernel * n}
	if t.Columns == d.kernel {
		t.Windows = (d.width-d.kernel-left)/d.stride + 1
	}
	kernel.Depthwise(p.out[i*d.row()+x*n:], d.image(p.in[0], i/d.rows)[row*t.Width+column*n:],
		p.params[(column-left)*t.WeightColumn+(row-top)*n:], p.params[d.weights():], t, d.act)
	return t.Windows
}

// gather returns n values from x. It steps through the pixels of x by d.stride, and takes all
// channels of each pixel that it visits. If the stride is 1, it returns a slice of x. Otherwise it
// copies the values into the buffer `spare`.
func (d *depthwise) gather(spare, x []float32, n int) []float32 {
	if d.stride == 1 {
		return x[:n]
	}
	for at := 0; at < n; at += d.channels {
		copy(spare[at:][:d.channels], x[at*d.stride:])
	}
	return spare[:n]
}

func (d *depthwise) backward(p *pass) {
	all := p.n * d.rows * d.row()
	kernel.ActivationGrad(p.dout[:all], p.out[:all], d.act)
	if p.din[0] != nil { // The input gradient needs the weights from before this step's update.
		d.backwardInput(p)
	}
	if p.frozen {
		return
	}
	d.backwardWeights(p)
	p.biasGrad(d.weights(), d.channels, p.dout, p.n*d.rows*d.columns)
}

func (d *depthwise) backwardInput(p *pass) {
	size, taps := d.row(), d.taps()
	tiled, spare := p.work[:taps*size], p.work[(taps+1)*size:]
	d.tileWeights(tiled, p.params, taps)
	if !p.accumulate[0] {
		clear(p.din[0][:p.n*d.height*d.width*d.channels])
	}
	d.eachTap(p.n, func(tap, out, lo, hi, in int) {
		dout, w := p.dout[out+lo:out+hi], tiled[tap*size+lo:][:hi-lo]
		if d.stride == 1 {
			kernel.AddProduct(p.din[0][in:][:hi-lo], dout, w)
			return
		}
		kernel.Multiply(spare[:hi-lo], dout, w)
		for at := 0; at < hi-lo; at += d.channels {
			dst := p.din[0][in+at*d.stride:][:d.channels]
			kernel.Add(dst, dst, spare[at:][:d.channels])
		}
	})
}

func (d *depthwise) backwardWeights(p *pass) {
	size, taps := d.row(), d.taps()
	sums, spare := p.work[:taps*size], p.work[(taps+1)*size:]
	clear(sums)
	d.eachTap(p.n, func(tap, out, lo, hi, in int) {
		x := d.gather(spare, p.in[0][in:], hi-lo)
		kernel.AddProduct(sums[tap*size+lo:][:hi-lo], x, p.dout[out+lo:out+hi])
	})
	for tap := range taps {
		p.biasGrad(tap*d.channels, d.channels, sums[tap*size:], d.columns)
	}
}

// int8 returns nil, because a depthwise filter has too few weights to benefit from int8 products.
func (d *depthwise) int8([]flat.Int8Tensor) int8Layer { return nil }

// onnx exports the layer without quantising its input, because a depthwise convolution computes in
// float32 even if its weights are int8.
func (d *depthwise) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value { return d.convolve(g, in[0]) }
