package nn

import "choir.example/model/kernel"

// A row of a product holds one value for each filter, so fewer filters than vector lanes leave
// lanes idle. In this case several neighbouring windows share a row. They are treated as one wide
// window over all their columns, with a copy of the filters for each of them, whose weights are
// zero in the columns that the window does not cover. The output has the same layout in memory.

// windowsPerRow is the number of windows that share a row: as many as fill a vector and divide a
// row of the output.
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

// span is the number of columns that the windows of a row cover.
func (c *conv) span() int { return c.kernel + (c.perRow-1)*c.stride }

// wideDepth and wideFilters are the shape of the wide weights.
func (c *conv) wideDepth() int   { return c.span() * c.kernel * c.channels / c.groups }
func (c *conv) wideFilters() int { return c.filters / c.groups * c.perRow }

// wideSize is the number of wide weights and biases; 0 if each window has its own row.
func (c *conv) wideSize() int {
	if c.perRow == 1 {
		return 0
	}
	return (c.wideDepth() + 1) * c.wideFilters()
}

// widen writes the wide weights and biases.
func (c *conv) widen(wide, params []float32) {
	clear(wide)
	depth, biases := c.wideDepth(), params[c.weights():]
	for i := range c.perRow {
		own, at := c.narrowWeights(params, wide, i)
		kernel.Move(at, own, c.patchSize(), 1, c.filters, false)
		copy(wide[depth*c.wideFilters()+i*c.filters:][:c.filters], biases)
	}
}

// addWide adds the gradient of wide weights to that of the layer's weights.
func (c *conv) addWide(grad, wide []float32) {
	for i := range c.perRow {
		own, at := c.narrowWeights(grad, wide, i)
		kernel.Move(own, at, c.patchSize(), 1, c.filters, true)
	}
}

// narrowWeights returns the layer's weights, and their place among the wide ones for window i.
func (c *conv) narrowWeights(weights, wide []float32, i int) (own, at kernel.Grid) {
	first := i * c.stride * c.kernel * c.channels // first value that the window covers
	return kernel.Grid{Data: weights, Row: c.filters},
		kernel.Grid{Data: wide[first*c.wideFilters()+i*c.filters:], Row: c.wideFilters()}
}
