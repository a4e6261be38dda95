package nn

import "choir.example/internal/kernel"

// A convolution is computed as a matrix product. Normally, each row of the product holds one
// window's outputs, one per filter. If a layer has fewer filters than SIMD lanes, some lanes would
// be idle.
//
// This file avoids that by computing several neighbouring windows in one row, as a single wide
// window. The widened weight matrix holds one copy of the filters per window, with zeros in the
// image columns outside that window. The memory layout of the output is unchanged.

// windowsPerRow returns how many neighbouring convolution windows to compute in one row of the
// matrix product. It picks the largest number of windows whose outputs fit in one SIMD vector. That
// number must also be a divisor of the output width.
func windowsPerRow(c *conv) int {
	if c.groups > 1 || c.kernel <= c.stride {
		return 1
	}
	limit := max(1, min(kernel.Width()/c.filters, c.columns))
	for c.columns%limit != 0 {
		limit--
	}
	return limit
}

// span returns the combined width, in image columns, of the neighbouring convolution windows that
// are computed together.
func (c *conv) span() int { return c.kernel + (c.perRow-1)*c.stride }

// wideDepth and wideFilters return the number of rows and columns of the widened weight matrix.
// That matrix holds one copy of the filters for each of the neighbouring windows that are computed
// together.
func (c *conv) wideDepth() int   { return c.span() * c.kernel * c.channels / c.groups }
func (c *conv) wideFilters() int { return c.filters / c.groups * c.perRow }

// wideSize returns the number of weights and biases in the widened weight matrix, which is used to
// compute several convolution windows at once. It returns 0 if the layer computes one window at a
// time.
func (c *conv) wideSize() int {
	if c.perRow == 1 {
		return 0
	}
	return (c.wideDepth() + 1) * c.wideFilters()
}

// widen builds the widened weight matrix in `wide`. It copies the weights and biases from `params`
// once for each of the neighbouring windows that are computed together.
func (c *conv) widen(wide, params []float32) {
	clear(wide)
	depth, biases := c.wideDepth(), params[c.weights():]
	for i := range c.perRow {
		own, at := c.narrowWeights(params, wide, i)
		kernel.Move(at, own, c.patchSize(), 1, c.filters, false)
		copy(wide[depth*c.wideFilters()+i*c.filters:][:c.filters], biases)
	}
}

// addWide adds the gradient of the widened weight matrix (`wide`) to the layer's gradient (`grad`).
// The widened matrix holds several copies of the layer's weights, so addWide sums over all copies.
func (c *conv) addWide(grad, wide []float32) {
	for i := range c.perRow {
		own, at := c.narrowWeights(grad, wide, i)
		kernel.Move(own, at, c.patchSize(), 1, c.filters, true)
	}
}

// narrowWeights returns two views: the layer's weights, and the i-th copy of those weights in the
// widened weight matrix.
func (c *conv) narrowWeights(weights, wide []float32, i int) (own, at kernel.Grid) {
	first := i * c.stride * c.kernel * c.channels // index of the first value that window i covers
	return kernel.Grid{Data: weights, Row: c.filters},
		kernel.Grid{Data: wide[first*c.wideFilters()+i*c.filters:], Row: c.wideFilters()}
}
