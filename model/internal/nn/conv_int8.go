package nn

import (
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
)

// convInt8 is a convolution layer with int8 weights. Each input image is quantised with a single
// scale. Its windows are then copied into the rows of a matrix (im2col), a limited number at a
// time. The copy is cheap because each value is one byte.
type convInt8 struct {
	*conv
	// groupWeights holds one weight matrix for each group of a grouped convolution. A matrix's
	// inputs are ordered by kernel row, column and channel, as in the image.
	groupWeights []int8Matrix
}

func (c *conv) int8(ts []flat.Int8Tensor) int8Layer {
	q := &convInt8{conv: c}
	filters, depth, seen := c.filters/c.groups, c.patchSize(), c.channels/c.groups
	turned, taps := make([]int8, filters*depth), c.kernel*c.kernel
	for g := range c.groups {
		weights := ts[0].Weights[g*len(turned):]
		for i := range filters * taps {
			tap := i % taps
			copy(turned[(i-tap+tap%c.kernel*c.kernel+tap/c.kernel)*seen:][:seen], weights[i*seen:])
		}
		q.groupWeights = append(q.groupWeights, newInt8Matrix(flat.Int8Tensor{
			Weights: turned, Scales: ts[0].Scales[g*filters:][:filters]},
			ts[1].Floats[g*filters:][:filters], depth, filters))
	}
	return q
}

// imageSize returns the number of values in one input image.
func (c *convInt8) imageSize() int { return c.height * c.width * c.channels }

// paddedSize returns the number of values in a padded image, counting only the channels of one
// convolution group.
func (c *convInt8) paddedSize() int {
	return (c.height + 2*c.padding) * (c.width + 2*c.padding) * (c.channels / c.groups)
}

// band returns the number of kernel windows that one matrix product processes. For small windows,
// it chooses as many as fit in the L1 cache. For large windows, it chooses enough to amortise the
// cost of reading the weights.
func (c *convInt8) band() int {
	stride := c.groupWeights[0].stride()
	return min(c.rows*c.columns, max(1<<14/stride, min(64, 1<<19/stride))&^3)
}

// work returns the number of temporary floats that the layer needs. There is one, a quantisation
// scale, for each image patch that a matrix product processes.
func (c *convInt8) work(int) int { return c.band() }

func (c *convInt8) intWork(int) (bytes, words int) {
	m := &c.groupWeights[0]
	return c.imageSize() + c.paddedSize() + c.band()*m.stride(), m.sumsLen(c.band())
}

func (c *convInt8) forward(p *pass) {
	size := c.imageSize()
	image, scales := p.int8Work[:size], p.work[:c.band()]
	for example := range p.n {
		scale := kernel.QuantiseRow(image, p.in[0][example*size:][:size])
		for i := range scales {
			scales[i] = scale
		}
		for g := range c.groups {
			c.convolveGroup(p.out[example*c.rows*c.columns*c.filters:], g, p)
		}
	}
}

// convolveGroup applies one group's filters to the quantised image. The image and its scales are in
// p's work buffers.
func (c *convInt8) convolveGroup(out []float32, group int, p *pass) {
	m, all, band := &c.groupWeights[group], c.rows*c.columns, c.band()
	image, spare := p.int8Work[:c.imageSize()], p.int8Work[c.imageSize():]
	if c.padding > 0 || c.groups > 1 {
		c.pad(spare[:c.paddedSize()], image, group)
		image, spare = spare[:c.paddedSize()], spare[c.paddedSize():]
	}
	for first := 0; first < all; first += band {
		n, windows := min(band, all-first), spare
		if c.kernel == 1 && c.stride == 1 && m.inputs == m.stride() {
			windows = image[first*m.inputs:]
		} else {
			c.windows(windows[:n*m.stride()], image, first)
		}
		m.multiply(out[first*c.filters+group*m.outputs:], c.filters, windows, p.work[:n],
			c.act, p.int32Work)
	}
}

// pad copies one group's channels of the image to dst and surrounds them with zeros.
func (c *convInt8) pad(dst, image []int8, group int) {
	seen, width := c.channels/c.groups, c.width+2*c.padding
	clear(dst)
	for y := range c.height {
		to := dst[((y+c.padding)*width+c.padding)*seen:][:c.width*seen]
		from := image[y*c.width*c.channels+group*seen:]
		if c.groups == 1 {
			copy(to, from)
			continue
		}
		for x := range c.width {
			copy(to[x*seen:][:seen], from[x*c.channels:])
		}
	}
}

// windows copies image patches (windows) from a padded image to the matrix dst, one per row. A
// window is the patch that the kernel covers at one output position. `first` is the index of the
// first window to copy.
func (c *convInt8) windows(dst, padded []int8, first int) {
	seen, stride := c.channels/c.groups, c.groupWeights[0].stride()
	run, line := c.kernel*seen, (c.width+2*c.padding)*seen
	for x, y := first%c.columns, first/c.columns; len(dst) > 0; dst = dst[stride:] {
		from := padded[(y*line+x*seen)*c.stride:]
		for k := range c.kernel {
			copy(dst[k*run:][:run], from[k*line:])
		}
		// Zero the unused bytes at the end of the matrix row. Leftover negative values there would
		// slow the int8 matrix product.
		clear(dst[c.kernel*run : stride])
		x++
		if x == c.columns {
			x, y = 0, y+1
		}
	}
}
