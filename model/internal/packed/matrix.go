// Package packed holds weights in forms that predictions read fastest: large matrices in panels,
// and the filters of convolutions after Winograd's transform. Packing takes a pass over the weights
// and a copy of them, so it pays only for weights that no longer change.
package packed

import "choir.example/model/kernel"

const (
	// smallMatrix is the number of weights that stay in the cache however they are read.
	smallMatrix = 1 << 15
	// A band is the rows that pass over all panels together. Their inputs and outputs should stay in
	// the second-level cache, but each band reads all weights again.
	bandValues, bandRows = 1 << 15, 96
)

// Matrix is a matrix of weights, as it is or in panels.
type Matrix struct {
	depth, columns int
	unpacked       []float32 // nil if it is in panels
	panels         kernel.Panels
}

// NewMatrix packs row-major weights of depth × columns. It keeps them instead if they are few, or
// if products are plain Go, which reads whole rows.
func NewMatrix(weights []float32, depth, columns int) Matrix {
	if depth*columns <= smallMatrix || kernel.Width() == 1 {
		return Matrix{depth: depth, columns: columns, unpacked: weights}
	}
	return Matrix{depth: depth, columns: columns,
		panels: kernel.PanelsOf(make([]float32, depth*columns),
			kernel.Matrix{Data: weights, Stride: columns}, depth, columns)}
}

// MultiplyRows is dst = act(x·W + bias) for contiguous rows of x and dst.
func (w *Matrix) MultiplyRows(dst, x []float32, rows int, e kernel.Epilogue) {
	for bands := max(1, rows/w.band()); bands > 0; bands-- {
		n := rows / bands
		w.multiply(dst, kernel.Strided{Data: x, Row: w.depth, Column: 1, Block: w.depth}, n, 1, 0, e)
		dst, x, rows = dst[n*w.columns:], x[n*w.depth:], rows-n
	}
}

// MultiplyWindows is like MultiplyRows for the windows of an image. a has the rows of the first
// line of the output, and those of each further line begin down floats later.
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

// multiply computes a band.
func (w *Matrix) multiply(
	dst []float32, a kernel.Strided, rows, lines, down int, e kernel.Epilogue,
) {
	each := kernel.Epilogue{Bias: e.Bias}
	if e.Activation == kernel.ReLU { // the only one that costs a product nothing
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
