package nn

import "choir.example/model/kernel"

// Each row of the matrix product holds one value per filter, so a layer with fewer filters than
// SIMD lanes would leave lanes idle. In that case several neighbouring windows share a row. They
// are treated as one wide window that covers all their columns. The "wide weights" hold one copy of
// the filters per window, with zeros in the columns that this window does not cover. The memory
// layout of the output is unchanged.

// windowsPerRow returns the number of windows that share a row of the matrix product. It is the
// largest number that fits in a SIMD vector and divides the output width.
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

// span returns the number of image columns that are covered by the adjacent windows in one row of
// the matrix product.
func (c *conv) span() int { return c.kernel + (c.perRow-1)*c.stride }

// wideDepth and wideFilters return the number of rows and columns of the widened weight matrix,
// which holds a copy of the filters for each of perRow adjacent windows.
func (c *conv) wideDepth() int   { return c.span() * c.kernel * c.channels / c.groups }
func (c *conv) wideFilters() int { return c.filters / c.groups * c.perRow }

// wideSize returns the number of weights and biases after they have been repeated for perRow
// adjacent windows. It returns 0 if perRow is 1, because no copy is needed then.
func (c *conv) wideSize() int {
	if c.perRow == 1 {
		return 0
	}
	return (c.wideDepth() + 1) * c.wideFilters()
}

// widen copies the weights and biases in params to the first argument, once for each of the perRow
// adjacent windows that are computed together.
func (c *conv) widen(wide, params []float32) {
	clear(wide)
	depth, biases := c.wideDepth(), params[c.weights():]
	for i := range c.perRow {
		own, at := c.narrowWeights(params, wide, i)
		kernel.Move(at, own, c.patchSize(), 1, c.filters, false)
		copy(wide[depth*c.wideFilters()+i*c.filters:][:c.filters], biases)
	}
}

// addWide folds the gradient of the widened weight matrix back into grad. That matrix holds perRow
// copies of the layer's weights, so the gradients of all copies are added up.
func (c *conv) addWide(grad, wide []float32) {
	for i := range c.perRow {
		own, at := c.narrowWeights(grad, wide, i)
		kernel.Move(own, at, c.patchSize(), 1, c.filters, true)
	}
}

// narrowWeights returns a view of the layer's weights, and a view of their i-th copy in the widened
// weight matrix. That matrix has one copy for each of perRow adjacent windows.
func (c *conv) narrowWeights(weights, wide []float32, i int) (own, at kernel.Grid) {
	first := i * c.stride * c.kernel * c.channels // index of the first value that window i covers
	return kernel.Grid{Data: weights, Row: c.filters},
		kernel.Grid{Data: wide[first*c.wideFilters()+i*c.filters:], Row: c.wideFilters()}
}
