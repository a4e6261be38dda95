// Package packed rearranges weights for fast prediction. [Matrix] stores a large matrix in
// cache-friendly panels, and [Winograd] stores convolution filters after the Winograd transform.
// Package nn uses both in Predictor.Pack. Packing makes a copy of the weights, so it is only
// worthwhile for weights that no longer change.
package packed

import "choir.example/internal/kernel"

const (
	// smallMatrix is the maximum number of weights in a matrix that is left unpacked. A matrix of
	// this size fits in the CPU cache in any layout.
	smallMatrix = 1 << 15
	// Input rows are processed in groups called bands. Each band is multiplied by all weight panels
	// before the next band starts. A band's inputs and outputs should fit in the L2 cache
	// (bandValues). A band also has a minimum number of rows (bandRows), because every band reads
	// all the weights again.
	bandValues, bandRows = 1 << 15, 96
)

// Matrix is a weight matrix, stored either in row-major order or packed into panels.
type Matrix struct {
	depth, columns int
	unpacked       []float32 // row-major weights; nil if they are packed into panels
	panels         kernel.Panels
}

// NewMatrix packs a row-major weight matrix of shape depth × columns. It does not pack a small
// matrix. Nor does it pack for the pure Go kernels, which read whole rows. In both cases it keeps a
// reference to the weights instead.
func NewMatrix(weights []float32, depth, columns int) Matrix {
	if depth*columns <= smallMatrix || kernel.Width() == 1 {
		return Matrix{depth: depth, columns: columns, unpacked: weights}
	}
	return Matrix{depth: depth, columns: columns,
		panels: kernel.PanelsOf(make([]float32, depth*columns),
			kernel.Matrix{Data: weights, Stride: columns}, depth, columns)}
}

// MultiplyRows computes dst = act(x·W + bias). The rows of x and dst must be contiguous.
func (w *Matrix) MultiplyRows(dst, x []float32, rows int, e kernel.Epilogue) {
	for bands := max(1, rows/w.band()); bands > 0; bands-- {
		n := rows / bands
		w.multiply(dst, kernel.Strided{Data: x, Row: w.depth, Column: 1, Block: w.depth}, n, 1, 0, e)
		dst, x, rows = dst[n*w.columns:], x[n*w.depth:], rows-n
	}
}

// MultiplyWindows computes the convolution dst = act(x·W + bias), where each row of x is one window
// of the input image. The output image has height `lines` and width `rows`. The argument `a` holds
// the windows for the first output line. For each further line, the windows move forward in the
// input by `down` elements.
func (w *Matrix) MultiplyWindows(
	dst []float32, a kernel.Strided, rows, lines, down int, e kernel.Epilogue,
) {
	maxRows, first := max(1, w.band()/rows), a.Data
	for y := 0; y < lines; y += maxRows {
		a.Data = first[y*down:]
		w.multiply(dst[y*rows*w.columns:], a, rows, min(maxRows, lines-y), down, e)
	}
}

func (w *Matrix) band() int { return max(bandRows, bandValues/(w.depth+w.columns)) }

// multiply multiplies one group of input rows by the weights, and applies the bias and the
// activation. Callers choose the size of the group to suit the CPU cache.
func (w *Matrix) multiply(
	dst []float32, a kernel.Strided, rows, lines, down int, e kernel.Epilogue,
) {
	each := kernel.Epilogue{Bias: e.Bias}
	// The matrix product kernel can apply ReLU at no extra cost. Any other activation is applied in
	// a separate pass below.
	if e.Activation == kernel.ReLU {
		each.Activation = kernel.ReLU
	}
	repeat := kernel.Repeat{Times: lines, Dst: rows * w.columns, A: down}
	to := (kernel.Matrix{Data: dst, Stride: w.columns})
	if w.unpacked == nil {
		w.panels.Products(repeat, to, a, rows, each)
	} else {
		kernel.Products(repeat, to, a, kernel.Matrix{Data: w.unpacked, Stride: w.columns}, rows,
			w.columns, w.depth, 1, each)
	}
	all := dst[:lines*rows*w.columns]
	if e.Activation != each.Activation {
		kernel.Activate(all, all, e.Activation)
	}
}
