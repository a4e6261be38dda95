package kernel

import "fmt"

// Grid is a grid of short vectors, such as the pixels of an image: the one at (i, j) begins at
// Data[i*Row+j*Column].
type Grid struct {
	Data        []float32
	Row, Column int
}

// Move is dst = src, or dst += src with add, for grids of rows × cols vectors of length n. The
// vectors of dst must not overlap.
func Move(dst, src Grid, rows, cols, n int, add bool) {
	if rows == 0 || cols == 0 || n == 0 {
		return
	}
	dst.checkLength("dst", rows, cols, n)
	src.checkLength("src", rows, cols, n)
	limit := max(1, block/(cols*n)) // rows in a call, as assembly is not preempted
	for i := 0; i < rows; i += limit {
		active.move(Grid{dst.Data[i*dst.Row:], dst.Row, dst.Column},
			Grid{src.Data[i*src.Row:], src.Row, src.Column}, min(limit, rows-i), cols, n, add)
	}
}

// checkLength panics if the data are too short for rows × cols vectors of length n.
func (g Grid) checkLength(name string, rows, cols, n int) {
	if min(rows, cols, n, g.Row, g.Column) < 0 || len(g.Data) < (rows-1)*g.Row+(cols-1)*g.Column+n {
		panic(fmt.Sprintf("kernel: %s of %d floats, rows %d and columns %d apart, is not %d×%d vectors of %d",
			name, len(g.Data), g.Row, g.Column, rows, cols, n))
	}
}
