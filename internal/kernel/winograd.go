package kernel

import "fmt"

// WinogradLanes is the granularity of the vectors passed to Winograd: their length must be a
// multiple of it.
const WinogradLanes = 16

// winogradMatrices holds the transform matrices of Winograd's convolution, indexed by their number
// of rows. Index 6 is the input transform Bᵀ. Indices 4 and 2 are the output transforms Aᵀ of F(4,
// 3) and F(2, 5). The interpolation points are 0, 1, -1, 2, -2 and infinity (Lavin and Gray 2016,
// "Fast Algorithms for Convolutional Neural Networks", §4.3).
var winogradMatrices = [7][]float32{
	6: {4, 0, -5, 0, 1, 0, 0, -4, -4, 1, 1, 0, 0, 4, -4, -1, 1, 0,
		0, -2, -1, 2, 1, 0, 0, 2, -1, -2, 1, 0, 0, 4, 0, -5, 0, 1},
	4: {1, 1, 1, 1, 1, 0, 0, 1, -1, 2, -2, 0, 0, 1, 1, 4, 4, 0, 0, 1, -1, 8, -8, 1},
	2: {1, 1, 1, 1, 1, 0, 0, 1, -1, 2, -2, 1},
}

// Winograd applies a transform of Winograd's convolution along one axis. It maps each row of src,
// which has six vectors of length n, to a row of dst. `outputs` is the number of vectors in a row
// of dst, and selects the transform:
//
//   - 6: the input transform
//   - 4: the output transform for kernel size 3
//   - 2: the output transform for kernel size 5
//
// A NaN or infinity at index i of an input vector may cause a NaN at index i of every output vector
// in that row.
func Winograd(dst, src Grid, rows, outputs, n int) {
	if rows < 1 || n < 1 || n%WinogradLanes != 0 || outputs != 6 && outputs != 4 && outputs != 2 {
		panic(fmt.Sprintf("kernel: invalid Winograd sizes: %d rows, %d output vectors, vector length %d",
			rows, outputs, n))
	}
	dst.checkLength("dst", rows, outputs, n)
	src.checkLength("src", rows, 6, n)
	transform := active.winograd
	if transform == nil {
		transform = winogradByProducts
	}
	for lo, hi := range blocks(n) {
		// Limit the number of rows per call, because the Go scheduler cannot preempt assembly.
		limit := block / (hi - lo)
		for i := 0; i < rows; i += limit {
			transform(Grid{dst.Data[i*dst.Row+lo:], dst.Row, dst.Column},
				Grid{src.Data[i*src.Row+lo:], src.Row, src.Column}, min(limit, rows-i), outputs, hi-lo)
		}
	}
}

func winogradByProducts(dst, src Grid, rows, outputs, n int) {
	for i := range rows {
		active.product(product{dst: dst.Data[i*dst.Row:], dstStride: dst.Column,
			a: winogradMatrices[outputs], aRow: 6, aCol: 1, b: src.Data[i*src.Row:],
			bStride: src.Column, m: outputs, n: n, k: 6, alpha: 1})
	}
}
