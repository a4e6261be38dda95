package kernel

// depthwiseOf wraps an assembly depthwise convolution, converting distances from elements to bytes.
func depthwiseOf(
	f func(dst, src, weights, bias *float32, windows, channels, rows, columns, step, width,
		weightColumn int, low, high float32),
) func(dst, src, weights, bias []float32, t Taps, low, high float32) {
	return func(dst, src, weights, bias []float32, t Taps, low, high float32) {
		f(&dst[0], &src[0], &weights[0], &bias[0], t.Windows, t.Channels, t.Rows, t.Columns,
			4*t.Step, 4*t.Width, 4*t.WeightColumn, low, high)
	}
}

// winogradOf wraps the three assembly Winograd transforms in one function. Pass the transforms that
// output 2, 4 and 6 vectors, in that order.
func winogradOf(
	f ...func(dst *float32, dstRow, dstColumn int, src *float32, srcRow, srcColumn, groups, n int),
) func(dst, src Grid, rows, outputs, n int) {
	return func(dst, src Grid, rows, outputs, n int) {
		f[outputs/2-1](&dst.Data[0], 4*dst.Row, 4*dst.Column, &src.Data[0], 4*src.Row, 4*src.Column,
			rows, n)
	}
}
