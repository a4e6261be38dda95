package nn

import (
	"fmt"
	"math/rand/v2"

	"choir.example/internal/config/setting"
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// conv is a 2D convolution with square kernels: out = act(windows·W + b). The weights have the
// shape (kernel columns, kernel rows, channels per group, filters). Columns come first to match the
// memory layout of the input windows. Each group of filters reads only its own input channels.
type conv struct {
	height, width, channels int // input shape
	rows, columns, filters  int // output shape
	kernel, stride, padding int
	groups                  int
	// perRow is the number of adjacent kernel windows that share one row of the matrix product. It
	// exceeds 1 only if there are too few filters to fill a SIMD vector; see conv_wide.go.
	perRow int
	act    kernel.Activation
}

func newConv(l LayerSpec, in [][]int) (layer, error) {
	if len(in[0]) != 3 {
		return nil, fmt.Errorf("the input has shape %v; expected an image with height, width and "+
			"channels", in[0])
	}
	c := conv{height: in[0][0], width: in[0][1], channels: in[0][2], filters: l.Filters,
		kernel: l.Kernel, stride: max(l.Stride, 1), padding: l.Padding, groups: max(l.Groups, 1)}
	var known bool
	if c.act, known = activations[l.Activation]; !known {
		return nil, errActivation(l.Activation)
	}
	if err := CheckRange("filters", l.Filters, 1, MaxWidth); err != nil {
		return nil, err
	}
	if err := checkWindow(l, in[0]); err != nil {
		return nil, err
	}
	if l.Groups < 0 || c.channels%c.groups != 0 || c.filters%c.groups != 0 {
		return nil, setting.Errorf("groups",
			" is %d, but must divide both the %d channels and the %d filters",
			l.Groups, c.channels, c.filters)
	}
	if err := c.checkMemory(); err != nil {
		return nil, err
	}
	c.rows, c.columns = windowCount(c.height, l.Kernel, c.stride, l.Padding),
		windowCount(c.width, l.Kernel, c.stride, l.Padding)
	c.perRow = windowsPerRow(&c)
	if c.groups == c.channels && c.groups == c.filters && c.groups > 1 {
		return &depthwise{c}, nil
	}
	return &c, nil
}

// checkMemory returns an error if the layer would need too many weights or too much temporary
// memory.
func (c *conv) checkMemory() error {
	taps := int64(c.kernel * c.kernel)
	if depth := taps * int64(c.channels/c.groups); depth > MaxWidth {
		return setting.Errorf("kernel",
			" is %d, so with %d channels each filter reads %d values; the maximum is 2^17",
			c.kernel, c.channels/c.groups, depth)
	}
	padded := int64(c.height+2*c.padding) * int64(c.width+2*c.padding)
	if taps*int64(c.channels/c.groups)*int64(c.filters) > MaxParameters ||
		taps*padded*int64(max(c.channels, c.filters)) > maxWindows {
		return setting.Errorf("kernel",
			" is %d, which is too large for %d×%d pixels with %d channels and %d filters",
			c.kernel, c.height, c.width, c.channels, c.filters)
	}
	return nil
}

// checkWindow returns an error if the window does not fit the image.
func checkWindow(l LayerSpec, image []int) error {
	if err := CheckRange("kernel", l.Kernel, 1, 64); err != nil {
		return err
	}
	if err := CheckRange("stride", l.Stride, 0, 64); err != nil {
		return err
	}
	if err := CheckRange("padding", l.Padding, 0, l.Kernel-1); err != nil {
		return err
	}
	if side := min(image[0], image[1]) + 2*l.Padding; l.Kernel > side {
		return setting.Errorf("kernel", " is %d, which exceeds the padded image's shorter side of %d",
			l.Kernel, side)
	}
	return nil
}

// windowCount returns the number of window positions along an axis.
func windowCount(axis, kernel, stride, padding int) int {
	return (axis+2*padding-kernel)/stride + 1
}

func (c *conv) output() []int { return []int{c.rows, c.columns, c.filters} }

// patchSize returns the number of values that one filter reads.
func (c *conv) patchSize() int { return c.kernel * c.kernel * c.channels / c.groups }

func (c *conv) weights() int    { return c.patchSize() * c.filters }
func (c *conv) size() int       { return c.weights() + c.filters }
func (c *conv) scratch(int) int { return 0 }
func (c *conv) flops() int64    { return 2 * int64(c.rows) * int64(c.columns) * int64(c.weights()) }

func (c *conv) tensors() []flat.Tensor {
	return []flat.Tensor{
		{Name: "weight", Shape: []int{c.kernel, c.kernel, c.channels / c.groups, c.filters},
			Weight: true},
		{Name: "bias", Shape: []int{c.filters}, Offset: c.weights()},
	}
}

func (c *conv) init(params []float32, rng *rand.Rand) {
	glorot(params[:c.weights()], c.patchSize(), c.kernel*c.kernel*c.filters/c.groups, c.filters, rng)
	clear(params[c.weights():])
}

// input returns the geometry of the windows that a group's filters read from the input.
func (c *conv) input(group int) patchGrid {
	seen := c.channels / c.groups
	return patchGrid{c.height, c.width, c.channels, group * seen, seen, c.kernel, c.stride, c.padding,
		c.perRow}
}

// productRepeats describes how the convolution of n images is split into matrix products. The
// number of products is `images` × `lines`, and each computes `positions` output positions.
// Normally there is one product per output row of each image. A 1×1 kernel with stride 1 needs only
// one product for the whole batch.
func (c *conv) productRepeats(n int) (images, lines, positions int) {
	if c.kernel == 1 && c.stride == 1 {
		return 1, 1, n * c.rows * c.columns
	}
	return n, c.rows, c.columns
}

// work returns the size of the temporary buffer. The buffer holds, in order:
//
//   - the transposed weights;
//   - the weights repeated for adjacent windows (see conv_wide.go);
//   - a column-major copy of one image or its gradient;
//   - the memory for backwardSparse.
func (c *conv) work(int) int { return c.denseWork() + c.sparseWork() }

func (c *conv) denseWork() int { return c.weights() + c.wideSize() + c.input(0).size() }

// sparseWork returns the temporary memory that backwardSparse needs for output gradients that are
// mostly zero. The memory holds the transposed weight gradient and scratch space. The result is 0
// if the layer never uses backwardSparse.
func (c *conv) sparseWork() int {
	if v := c.input(0); c.groups > 1 || c.perRow > 1 || v.isPointwise() || !kernel.SparseBlock(v.block()) {
		return 0
	}
	return c.weights() + kernel.SparseScratch(c.rows*c.columns, c.filters)
}

func (c *conv) forward(p *pass) {
	params, work := p.params, p.work[c.wideSize():]
	if c.perRow > 1 {
		params = p.work[:c.wideSize()]
		c.widen(params, p.params)
	}
	images, lines, positions := c.productRepeats(p.n)
	filters, depth, stride := c.wideFilters(), c.wideDepth(), c.filters*c.perRow
	for g := range c.groups {
		v, at := c.input(g), g*filters
		weights := kernel.Matrix{Data: params[at:], Stride: stride}
		e := kernel.Epilogue{Bias: params[depth*stride+at:][:filters], Activation: c.act}
		for i := range images {
			out := kernel.Matrix{Data: p.out[i*c.rows*c.columns*c.filters+at:], Stride: stride}
			t := v.toColumnMajor(work, c.image(p.in[0], i))
			down := kernel.Repeat{Times: lines, Dst: positions * c.filters, A: c.stride * t.row}
			kernel.Products(down, out, v.rows(t), weights, positions/c.perRow, filters, depth, 1, e)
		}
	}
}

// image returns the part of the batch x that starts at the given example.
func (c *conv) image(x []float32, example int) []float32 {
	return x[example*c.height*c.width*c.channels:]
}

// backward processes one image at a time, so that values are still in the cache when they are read
// again.
func (c *conv) backward(p *pass) {
	// Transpose the weights now: the input gradient needs their values from before this step's
	// update.
	transposed, work := p.work[:c.weights()], p.work[c.weights()+c.wideSize():]
	if p.din[0] != nil {
		kernel.Transpose(matrix(transposed, c.patchSize()), matrix(p.params, c.filters), c.patchSize(),
			c.filters)
	}
	if p.frozen {
		c.backwardInputs(p, transposed, work)
		return
	}
	weights, alpha, beta := p.gradTarget(0, c.size())
	if beta == 0 {
		clear(weights)
	}
	wide := weights
	if c.perRow > 1 {
		wide = p.work[c.weights():][:c.wideSize()]
		clear(wide)
	}
	in, out := c.height*c.width*c.channels, c.rows*c.columns*c.filters
	// This buffer accumulates the transposed weight gradient from backwardSparse, which handles the
	// images whose output gradient is mostly zero.
	var sparse []float32
	for i := range p.n {
		dout := p.dout[i*out:][:out]
		kernel.ActivationGrad(dout, p.out[i*out:][:out], c.act)
		kernel.AddColumnSums(weights[c.weights():], dout, c.rows*c.columns, c.filters, alpha)
		if c.sparseWork() > 0 && kernel.MostlyZero(dout) {
			if sparse == nil {
				sparse = p.work[c.denseWork():][:c.weights()]
				clear(sparse)
			}
			c.backwardSparse(p, i, sparse, transposed, work)
			continue
		}
		for g := range c.groups {
			if p.din[0] != nil {
				c.backwardInput(p.din[0][i*in:][:in], dout, transposed, work, g, p.accumulate[0])
			}
			c.backwardWeights(wide, p.in[0][i*in:][:in], dout, work, g, alpha)
		}
	}
	if c.perRow > 1 {
		c.addWide(weights, wide)
	}
	if sparse != nil {
		// The transposed weights are no longer needed, so reuse their buffer for the gradient.
		grad := transposed
		kernel.Transpose(matrix(grad, c.filters), matrix(sparse, c.patchSize()), c.filters, c.patchSize())
		kernel.Axpy(weights[:c.weights()], alpha, grad)
	}
}

// backwardSparse runs the backward pass for an image whose output gradient is mostly zero. Such
// gradients occur when the next layer is max pooling. It adds the transposed weight gradient to
// grad.
func (c *conv) backwardSparse(p *pass, image int, grad, transposed, work []float32) {
	v, scratch := c.input(0), p.work[c.denseWork()+c.weights():]
	dout := matrix(p.dout[image*c.rows*c.columns*c.filters:], c.filters)
	if p.din[0] != nil {
		t := v.view(work, nil)
		clear(t.data)
		kernel.SparseToWindows(v.all(t, c.rows, c.columns), dout, matrix(transposed, c.patchSize()),
			c.filters, scratch)
		v.fromColumnMajor(c.image(p.din[0], image), t, p.accumulate[0])
	}
	t := v.toColumnMajor(work, c.image(p.in[0], image))
	kernel.SparseFromWindows(matrix(grad, c.patchSize()), dout, v.all(t, c.rows, c.columns), c.filters,
		scratch)
}

// backwardInputs runs the backward pass for the inputs only, skipping the parameter gradient.
func (c *conv) backwardInputs(p *pass, transposed, work []float32) {
	in, out := c.height*c.width*c.channels, c.rows*c.columns*c.filters
	for i := range p.n {
		dout := p.dout[i*out:][:out]
		kernel.ActivationGrad(dout, p.out[i*out:][:out], c.act)
		for g := 0; g < c.groups && p.din[0] != nil; g++ {
			c.backwardInput(p.din[0][i*in:][:in], dout, transposed, work, g, p.accumulate[0])
		}
	}
}

// backwardInput adds one group's contribution to the input gradient of an image. It handles one
// kernel column at a time, for all windows of an output row. A pixel may belong to several windows,
// so the contributions are accumulated.
func (c *conv) backwardInput(din, dout, transposed, work []float32, group int, add bool) {
	v, filters := c.input(group), c.filters/c.groups
	_, lines, positions := c.productRepeats(1)
	t, beta := v.view(work, din), float32(1)
	switch {
	case !v.isPointwise():
		clear(t.data)
	case c.stride == 1 && !add:
		// Each pixel belongs to exactly one window, so overwrite its gradient instead of adding to
		// it.
		beta = 0
	case c.stride > 1 && !add && group == 0:
		clear(din)
	}
	down := kernel.Repeat{Times: lines, Dst: c.stride * t.row, A: positions * c.filters}
	from := kernel.Strided{Data: dout[group*filters:], Row: c.filters, Column: 1, Block: filters}
	for k := range c.kernel {
		to := kernel.Matrix{Data: t.data[k*t.column:], Stride: c.stride * t.column}
		w := kernel.Matrix{Data: transposed[group*filters*c.patchSize()+k*v.block():],
			Stride: c.patchSize()}
		kernel.Products(down, to, from, w, positions, v.block(), filters, 1, kernel.Epilogue{Beta: beta})
	}
	if !v.isPointwise() {
		v.fromColumnMajor(din, t, add)
	}
}

// backwardWeights adds one image's weight gradient for a group to dst. It multiplies the windows by
// the output gradient, one kernel column at a time.
func (c *conv) backwardWeights(dst, image, dout, work []float32, group int, alpha float32) {
	v, filters, stride := c.input(group), c.wideFilters(), c.filters*c.perRow
	from := kernel.Matrix{Data: dout[group*filters:], Stride: stride}
	t := v.toColumnMajor(work, image)
	positions := c.rows * c.columns / c.perRow
	for k := range c.span() {
		w := kernel.Matrix{Data: dst[k*v.block()*stride+group*filters:], Stride: stride}
		kernel.Products(kernel.Repeat{Times: 1}, w, v.values(t, k, c.columns/c.perRow), from, v.block(),
			filters, positions, alpha, kernel.Epilogue{Beta: 1})
	}
}

// onnx exports the layer. In an int8 graph, each input image is quantised with a single scale, as
// in convInt8.
func (c *conv) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	v := in[0]
	v.Name = g.FakeQuantise(v.Name, flat.NumElements(v.Shape))
	return c.convolve(g, v)
}

// convolve adds an ONNX Conv node to the graph. It transposes the weights from the shape (filters,
// kernel columns, kernel rows, channels) to ONNX's (filters, channels, kernel rows, kernel
// columns).
func (c *conv) convolve(g *onnx.Graph, v onnx.Value) onnx.Value {
	weights := g.AddWeight(g.LayerWeights[0].Transposed(0, 3, 2, 1))
	y := g.Op("Conv", []string{g.ToChannelsFirst(v), weights, g.AddWeight(g.LayerWeights[1])},
		append(windowAttributes(c.kernel, c.stride),
			onnx.IntAttribute("group", c.groups),
			onnx.IntsAttribute("pads", c.padding, c.padding, c.padding, c.padding))...)
	return imageValue(g.Activate(y, c.act), c.output())
}
