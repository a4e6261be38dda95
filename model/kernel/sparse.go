package kernel

import (
	"fmt"
	"math"
)

// Behind max pooling, at least three quarters of a convolution's output have no gradient. The two
// products of its backward pass then take less time if they skip the zeros. Unlike the other
// products, they make no NaN of zero times infinity.

// Windows is a matrix whose rows are the windows of an image, line by line. Value j of block l of
// the window in line y and column x is Data[y*Down+x*Right+l*Jump+j].
type Windows struct {
	Data                []float32
	Lines, Columns      int
	Down, Right         int
	Blocks, Block, Jump int
}

// strip adds sparse rows times some columns of b to dst, and keeps the sums of a row in registers.
// For each row, list has its offset in dst and its number of terms, and then each term's offset in
// b and its factor. Offsets and numbers are the bits of integers.
type strip struct {
	columns int
	add     func(dst, b, list *float32, rows int)
}

// SparseScratch is the number of float32s of scratch that the sparse products need.
func SparseScratch(windows, filters int) int { return 2 * (windows + 1) * (filters + 1) }

// SparseBlock reports whether the sparse products can be fast for blocks of this length.
func SparseBlock(n int) bool { return len(active.strips) > 0 && n >= 64 && n%active.width == 0 }

// MostlyZero reports whether x has enough zeros for the sparse products to be the faster ones.
func MostlyZero(x []float32) bool {
	others := 0
	for _, v := range x {
		others += nonzero(v)
	}
	return 3*others <= len(x)
}

// nonzero is 0 for ±0, and otherwise 1. It has no branch, which no processor could predict.
func nonzero(v float32) int { return int((math.Float32bits(v)&(1<<31-1) + (1<<31 - 1)) >> 31) }

// SparseToWindows is dst += d·w for d of windows × filters and w of filters × values of a window:
// the gradient of an image. Windows may overlap.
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

// SparseFromWindows is dst += dᵀ·src for d of windows × filters and dst of filters × values of a
// window: the transposed gradient of the weights.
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

// appendTerms writes those of n values of x that are not zero to the list, from at on, and returns
// its new end. The values lie stride apart, and value i has the offset first+i·step.
func appendTerms(list []float32, at int, x []float32, stride, n, first, step int) int {
	for i := range n {
		v := x[i*stride]
		list[at+1], list[at] = v, math.Float32frombits(uint32(first+i*step))
		at += 2 * nonzero(v)
	}
	return at
}

// closeRow writes the head of the row that begins at at, and returns its end.
func closeRow(list []float32, at, end, offset int) int {
	list[at] = math.Float32frombits(uint32(offset))
	list[at+1] = math.Float32frombits(uint32(end-at-2) / 2)
	return end
}

// addSparse adds the rows of a list for n columns: by the widest strips, and the rest in plain Go.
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

// check panics unless the windows, their gradients d and the weights w are complete, with offsets
// that fit a list. It reports whether there is anything to compute.
func (v Windows) check(d, w Matrix, filters int) bool {
	sizes := min(v.Lines, v.Columns, v.Blocks, v.Block, filters)
	if sizes == 0 {
		return false
	}
	last := (v.Lines-1)*v.Down + (v.Columns-1)*v.Right
	if min(sizes, v.Down, v.Right, v.Jump) < 0 || max(last, filters*w.Stride) > math.MaxInt32 ||
		len(v.Data) < last+(v.Blocks-1)*v.Jump+v.Block {
		panic(fmt.Sprintf("kernel: %d floats are not %d×%d windows of %d blocks of %d",
			len(v.Data), v.Lines, v.Columns, v.Blocks, v.Block))
	}
	d.checkLength("d", v.Lines*v.Columns, filters)
	w.checkWritable("w", filters, v.Blocks*v.Block)
	return true
}
