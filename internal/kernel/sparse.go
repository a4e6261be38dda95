package kernel

import (
	"fmt"
	"math"
)

// If a convolution is followed by max pooling, at least three quarters of its output gradient is
// zero. The sparse products in this file speed up its backward pass by skipping those zeros. Unlike
// the dense products, they do not turn zero times infinity into NaN.

// Windows is a matrix view whose rows are the sliding windows of an image, in row-major order. Each
// window consists of several blocks of contiguous values. For the window in line y and column x,
// value j of block l is Data[y*Down+x*Right+l*Jump+j].
type Windows struct {
	Data                []float32
	Lines, Columns      int
	Down, Right         int
	Blocks, Block, Jump int
}

// strip is an assembly kernel that multiplies a sparse matrix by a fixed number of columns of the
// dense matrix b, and adds the result to dst. It keeps the sums for one row in registers.
//
// `list` encodes the sparse matrix as a sequence of pairs. Each row starts with the pair (offset in
// dst, number of non-zero values). One pair (offset in b, value) follows for each non-zero value.
// Offsets and counts are integers stored as float32 bit patterns.
type strip struct {
	columns int
	add     func(dst, b, list *float32, rows int)
}

// SparseScratch returns the length of the scratch buffer that SparseToWindows and SparseFromWindows
// need.
func SparseScratch(windows, filters int) int { return 2 * (windows + 1) * (filters + 1) }

// SparseBlock reports whether SparseToWindows and SparseFromWindows have a fast implementation for
// windows whose blocks hold n values (see Windows.Block).
func SparseBlock(n int) bool { return len(active.strips) > 0 && n >= 64 && n%active.width == 0 }

// MostlyZero reports whether x has enough zeros for the sparse products to be faster than the dense
// ones.
func MostlyZero(x []float32) bool {
	others := 0
	for _, v := range x {
		others += nonzero(v)
	}
	return 3*others <= len(x)
}

// nonzero returns 0 for ±0 and 1 otherwise. It avoids a branch, which would be unpredictable.
func nonzero(v float32) int { return int((math.Float32bits(v)&(1<<31-1) + (1<<31 - 1)) >> 31) }

// SparseToWindows computes dst += d·w, where d is windows × filters and w is filters × window size.
// This is the gradient of a convolution's input image. Windows may overlap.
func SparseToWindows(dst Windows, d, w Matrix, filters int, scratch []float32) {
	if !dst.check(d, w, filters) {
		return
	}
	list, at := scratch[:SparseScratch(dst.Lines*dst.Columns, filters)], 0
	for y := range dst.Lines {
		for x := range dst.Columns {
			row := d.Data[(y*dst.Columns+x)*d.Stride:]
			end := appendTerms(list, at+2, row, 1, filters, 0, w.Stride)
			at = closeRow(list, at, end, y*dst.Down+x*dst.Right)
		}
	}
	for l := range dst.Blocks {
		addSparse(dst.Data[l*dst.Jump:], w.Data[l*dst.Block:], list, dst.Lines*dst.Columns, dst.Block)
	}
}

// SparseFromWindows computes the transposed gradient of a convolution's weights: dst += dᵀ·src. The
// matrix d has one row per window and one column per filter. The matrix dst has one row per filter
// and one column per value in a window.
func SparseFromWindows(dst, d Matrix, src Windows, filters int, scratch []float32) {
	if !src.check(d, dst, filters) {
		return
	}
	list, at := scratch[:SparseScratch(src.Lines*src.Columns, filters)], 0
	for f := range filters {
		end := at + 2
		for y := range src.Lines {
			line := d.Data[y*src.Columns*d.Stride+f:]
			end = appendTerms(list, end, line, d.Stride, src.Columns, y*src.Down, src.Right)
		}
		at = closeRow(list, at, end, f*dst.Stride)
	}
	for l := range src.Blocks {
		addSparse(dst.Data[l*src.Block:], src.Data[l*src.Jump:], list, filters, src.Block)
	}
}

// appendTerms adds values to a row of a sparse matrix, which is encoded as a list of (offset,
// value) pairs. It reads n values from x with the given stride, and writes the non-zero ones to
// list[at:]. The offset of value i is first+i·step. It returns the new end of the list.
func appendTerms(list []float32, at int, x []float32, stride, n, first, step int) int {
	for i := range n {
		v := x[i*stride]
		list[at+1], list[at] = v, math.Float32frombits(uint32(first+i*step))
		at += 2 * nonzero(v)
	}
	return at
}

// closeRow finishes the row of a sparse matrix that occupies list[at:end]. It writes the row's
// header, which holds the row's offset in the output and its number of non-zero values. It returns
// end.
func closeRow(list []float32, at, end, offset int) int {
	list[at] = math.Float32frombits(uint32(offset))
	list[at+1] = math.Float32frombits(uint32(end-at-2) / 2)
	return end
}

// addSparse multiplies the sparse matrix that is encoded in list by n columns of matrix b, and adds
// the result to dst. Assembly kernels handle as many columns as possible, widest kernel first. A Go
// loop handles the remaining columns.
func addSparse(dst, b, list []float32, rows, n int) {
	j := 0
	for _, s := range active.strips {
		for ; j+s.columns <= n; j += s.columns {
			s.add(&dst[j], &b[j], &list[0], rows)
		}
	}
	for ; j < n && rows > 0; rows-- {
		to, terms := dst[math.Float32bits(list[0]):][j:n], math.Float32bits(list[1])
		for list = list[2:]; terms > 0; terms, list = terms-1, list[2:] {
			Axpy(to, list[1], b[math.Float32bits(list[0]):][j:n])
		}
	}
}

// check validates the operands of a sparse product: the image windows v, the output gradients d and
// the weights w. It panics if a slice is too short, or if an offset would not fit in 32 bits. It
// returns false if a dimension is 0, because there is then nothing to compute.
func (v Windows) check(d, w Matrix, filters int) bool {
	sizes := min(v.Lines, v.Columns, v.Blocks, v.Block, filters)
	if sizes == 0 {
		return false
	}
	last := (v.Lines-1)*v.Down + (v.Columns-1)*v.Right
	if min(sizes, v.Down, v.Right, v.Jump) < 0 || max(last, filters*w.Stride) > math.MaxInt32 ||
		len(v.Data) < last+(v.Blocks-1)*v.Jump+v.Block {
		panic(fmt.Sprintf("kernel: %d floats cannot hold %d×%d windows with %d blocks of length %d",
			len(v.Data), v.Lines, v.Columns, v.Blocks, v.Block))
	}
	d.checkLength("d", v.Lines*v.Columns, filters)
	w.checkWritable("w", filters, v.Blocks*v.Block)
	return true
}
