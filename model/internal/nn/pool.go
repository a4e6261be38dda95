package nn

import (
	"fmt"
	"math"

	"choir.example/internal/config/setting"
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// pool holds the geometry shared by max pooling and average pooling over square windows. As in
// PyTorch, max pooling ignores the padding, and average pooling counts it as zeros.
type pool struct {
	stateless
	height, width, channels int
	rows, columns           int // output height and width
	kernel, stride, padding int
}

func newPool(l LayerSpec, in [][]int) (p pool, err error) {
	if len(in[0]) != 3 {
		return p, fmt.Errorf("the input has shape %v; expected an image with height, width and channels",
			in[0])
	}
	if err := checkWindow(l, in[0]); err != nil {
		return p, err
	}
	stride := l.Stride
	if stride == 0 {
		stride = l.Kernel
	}
	h, w := in[0][0], in[0][1]
	if int64(h+2*l.Padding)*int64(w+2*l.Padding)*int64(in[0][2]) > maxValues {
		return p, setting.Errorf("padding", " is %d, which enlarges an input of shape %v to more than "+
			"2^26 values", l.Padding, in[0])
	}
	return pool{height: h, width: w, channels: in[0][2], kernel: l.Kernel, stride: stride,
		padding: l.Padding, rows: windowCount(h, l.Kernel, stride, l.Padding),
		columns: windowCount(w, l.Kernel, stride, l.Padding)}, nil
}

func (p pool) output() []int { return []int{p.rows, p.columns, p.channels} }
func (p pool) flops() int64 {
	return int64(p.rows) * int64(p.columns) * int64(p.channels) * int64(p.kernel*p.kernel)
}

// each calls f for every pixel of every window of an image. f receives the offset of the output
// pixel and the offset of the input pixel.
func (p pool) each(image int, f func(out, in int)) {
	for i := range p.rows * p.columns {
		top, left := i/p.columns*p.stride-p.padding, i%p.columns*p.stride-p.padding
		out := (image*p.rows*p.columns + i) * p.channels
		for y := max(top, 0); y < min(top+p.kernel, p.height); y++ {
			for x := max(left, 0); x < min(left+p.kernel, p.width); x++ {
				f(out, ((image*p.height+y)*p.width+x)*p.channels)
			}
		}
	}
}

// zeroUnlessAccumulating zeroes an image's gradient unless another layer has already written to it.
func (p pool) zeroUnlessAccumulating(q *pass, image int) {
	size := p.height * p.width * p.channels
	if !q.accumulate[0] {
		clear(q.din[0][image*size:][:size])
	}
}

// maxPool is a max pooling layer. If a window has several maxima, the first receives the gradient.
type maxPool struct{ pool }

func newMaxPool(l LayerSpec, in [][]int) (layer, error) {
	p, err := newPool(l, in)
	return maxPool{p}, err
}

// work returns the size of the temporary buffer, which holds a padded image and its gradient.
func (m maxPool) work(int) int {
	if m.padding == 0 {
		return 0
	}
	return 2 * (m.height + 2*m.padding) * m.line()
}

// line returns the number of values in one row of the padded image.
func (m maxPool) line() int { return (m.width + 2*m.padding) * m.channels }

// row returns the dimensions that the pooling kernel needs to compute one output row.
func (m maxPool) row() kernel.Pool {
	return kernel.Pool{Columns: m.columns, Channels: m.channels, Kernel: m.kernel,
		Step: m.stride * m.channels, Width: m.line()}
}

// eachRow calls f for each row of windows in an image. f receives the row's offset in the batch's
// output and the row's offset in the padded image.
func (m maxPool) eachRow(image int, f func(out, in int)) {
	for y := range m.rows {
		f((image*m.rows+y)*m.columns*m.channels, y*m.stride*m.line())
	}
}

// inner returns row y of the original image within a padded image.
func (m maxPool) inner(padded []float32, y int) []float32 {
	return padded[(y+m.padding)*m.line()+m.padding*m.channels:][:m.width*m.channels]
}

// padded returns an image of the batch padded with -Inf, so that the padding never exceeds a real
// value.
func (m maxPool) padded(p *pass, image int) []float32 {
	row := m.width * m.channels
	in := p.in[0][image*m.height*row:]
	if m.padding == 0 {
		return in
	}
	padded := p.work[:m.work(1)/2]
	// All images of the batch use the same buffer, so fill in the padding only for the first one.
	if image == 0 {
		for i := range m.line() {
			padded[i] = float32(math.Inf(-1))
		}
		tile(padded[m.line():], padded[:m.line()])
	}
	for y := range m.height {
		copy(m.inner(padded, y), in[y*row:])
	}
	return padded
}

func (m maxPool) forward(p *pass) {
	row := m.row()
	for image := range p.n {
		x := m.padded(p, image)
		m.eachRow(image, func(out, in int) { kernel.MaxPool(p.out[out:], x[in:], row) })
	}
}

func (m maxPool) backward(p *pass) {
	row := m.width * m.channels
	for image := range p.n {
		if m.padding == 0 {
			m.zeroUnlessAccumulating(p, image)
			m.route(p, image, p.din[0][image*m.height*row:])
			continue
		}
		gradient := p.work[m.work(1)/2 : m.work(1)]
		clear(gradient)
		m.route(p, image, gradient)
		for y := range m.height {
			p.writeInputGrad(0, (image*m.height+y)*row, 1, m.inner(gradient, y))
		}
	}
}

// route performs the backward pass of max pooling for one image. For each window, it adds the
// output gradient to dst at the position of the window's maximum. dst has the shape of the padded
// image.
func (m maxPool) route(p *pass, image int, dst []float32) {
	row, add, x := m.row(), p.accumulate[0] || m.stride < m.kernel, m.padded(p, image)
	m.eachRow(image, func(out, in int) {
		kernel.RoutePool(dst[in:], p.dout[out:], x[in:], p.out[out:], row, add)
	})
}

// avgPool is an average pooling layer. Each pixel of a window receives an equal share of the
// gradient.
type avgPool struct{ pool }

func newAvgPool(l LayerSpec, in [][]int) (layer, error) {
	p, err := newPool(l, in)
	return avgPool{p}, err
}

// pixelWeight returns the weight of each pixel in a window's mean.
func (a avgPool) pixelWeight() float32 { return 1 / float32(a.kernel*a.kernel) }

func (a avgPool) forward(p *pass) {
	clear(p.out[:p.n*a.rows*a.columns*a.channels])
	c := a.channels
	for image := range p.n {
		a.each(image,
			func(out, in int) { kernel.Axpy(p.out[out:][:c], a.pixelWeight(), p.in[0][in:][:c]) })
	}
}

func (a avgPool) backward(p *pass) {
	c := a.channels
	for image := range p.n {
		a.zeroUnlessAccumulating(p, image)
		a.each(image,
			func(out, in int) { kernel.Axpy(p.din[0][in:][:c], a.pixelWeight(), p.dout[out:][:c]) })
	}
}

// globalPool is a layer that averages each channel over a whole image or sequence.
type globalPool struct {
	stateless
	positions, channels int
}

func newGlobalPool(_ LayerSpec, in [][]int) (layer, error) {
	last := len(in[0]) - 1
	if last == 0 {
		return nil, fmt.Errorf("the input has shape %v; expected an image or a sequence", in[0])
	}
	return globalPool{positions: flat.NumElements(in[0][:last]), channels: in[0][last]}, nil
}

func (g globalPool) output() []int { return []int{g.channels} }
func (g globalPool) flops() int64  { return int64(g.positions) * int64(g.channels) }

func (g globalPool) forward(p *pass) {
	size := g.positions * g.channels
	clear(p.out[:p.n*g.channels])
	for i := range p.n {
		kernel.AddColumnSums(p.out[i*g.channels:][:g.channels], p.in[0][i*size:], g.positions, g.channels,
			1/float32(g.positions))
	}
}

func (g globalPool) backward(p *pass) {
	c := g.channels
	for i := range p.n * g.positions {
		p.writeInputGrad(0, i*c, 1/float32(g.positions), p.dout[i/g.positions*c:][:c])
	}
}

func (p maxPool) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	return imageValue(g.Op("MaxPool", []string{g.ToChannelsFirst(in[0])}, p.windowAttributes()...),
		p.output())
}

func (p avgPool) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	window := p.windowAttributes()
	if p.padding > 0 {
		window = append(window, onnx.IntAttribute("count_include_pad", 1))
	}
	return imageValue(g.Op("AveragePool", []string{g.ToChannelsFirst(in[0])}, window...), p.output())
}

// windowAttributes returns the ONNX attributes for the pooling window.
func (p pool) windowAttributes() []onnx.Attribute {
	window := windowAttributes(p.kernel, p.stride)
	if n := p.padding; n > 0 {
		window = append(window, onnx.IntsAttribute("pads", n, n, n, n))
	}
	return window
}

func (p globalPool) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	axes := []int{1, 2}[:len(in[0].Shape)-1]
	if in[0].ChannelsFirst {
		axes = []int{2, 3}
	}
	y := g.Op("ReduceMean", []string{in[0].Name}, onnx.IntsAttribute("axes", axes...),
		onnx.IntAttribute("keepdims", 0))
	return onnx.Value{Name: y, Shape: p.output()}
}
