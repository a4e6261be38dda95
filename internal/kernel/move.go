package kernel

import "fmt"

// Grid is a two-dimensional array of short vectors, such as the pixels of an image. The vector at
// (i, j) starts at Data[i*Row+j*Column].
type Grid struct {
	Data        []float32
	Row, Column int
}

// Move copies src to dst, or adds src to dst if add is true. Both grids have rows × cols vectors of
// length n. The vectors of dst must not overlap.
func Move(dst, src Grid, rows, cols, n int, add bool) {
	if rows == 0 || cols == 0 || n == 0 {
		return
	}
	dst.checkLength("dst", rows, cols, n)
	src.checkLength("src", rows, cols, n)
	// Limit the number of rows per call, because the Go scheduler cannot preempt assembly code.
	limit := max(1, block/(cols*n))
	for i := 0; i < rows; i += limit {
		active.move(Grid{dst.Data[i*dst.Row:], dst.Row, dst.Column},
			Grid{src.Data[i*src.Row:], src.Row, src.Column}, min(limit, rows-i), cols, n, add)
	}
}

// checkLength panics if the data are too short for rows × cols vectors of length n.
func (g Grid) checkLength(name string, rows, cols, n int) {
	if min(rows, cols, n, g.Row, g.Column) < 0 || len(g.Data) < (rows-1)*g.Row+(cols-1)*g.Column+n {
		panic(fmt.Sprintf("kernel: %s (%d floats, row stride %d, column stride %d) cannot hold %d×%d "+
			"vectors of length %d",
			name, len(g.Data), g.Row, g.Column, rows, cols, n))
	}
}
