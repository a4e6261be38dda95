package kernel

// available lists the kernel implementations that this processor supports, with the fastest last.
// Every arm64 processor has NEON.
func available() []*path { return []*path{portable, neon} }

var neon = newNEON()

// newNEON returns the NEON implementation of the kernels. Operations that have no NEON assembly
// fall back to pure Go.
func newNEON() *path {
	p := *portable
	p.name, p.width = "neon", 4
	p.product = func(p product) { p.tiled(tilesNEON, 4) }
	p.transpose = transposeInSquares
	p.move = func(dst, src Grid, rows, cols, n int, add bool) {
		moveNEON(&dst.Data[0], 4*dst.Row, 4*dst.Column, &src.Data[0], 4*src.Row, 4*src.Column,
			rows, cols, n, boolToInt(add))
	}
	p.setLoopsNEON()
	return &p
}

// transposeInSquares transposes a matrix with the assembly kernel, which works on 4×4 blocks. It
// falls back to pure Go if there are fewer than 4 rows or columns.
func transposeInSquares(dst []float32, dstStride int, src []float32, srcStride, rows, cols int) {
	if min(rows, cols) < 4 {
		transposeGo(dst, dstStride, src, srcStride, rows, cols)
		return
	}
	transposeNEON(&dst[0], 4*dstStride, &src[0], 4*srcStride, rows, cols)
}
