package kernel

import "math"

// DotColumns is the largest number of columns for AddDots. Up to here, sums of products of integers
// on the grid are exact in float64, which the assembly uses.
const DotColumns = 512

// dotPadding is the unit to which rows in scratch are filled up. As much space lies between them,
// so that they do not all compete for the same cache lines.
const dotPadding = 8

// DotScratch is the length of scratch that AddDots needs for a number of rows.
func DotScratch(rows int) int { return rows * (DotColumns + dotPadding) }

// AddDots adds the exact dot product of every two rows i and j ≤ i to dst[i·len(x)+j]. dst has
// len(x)×len(x) elements, and those above the diagonal are not touched. All rows have the same
// length, at most DotColumns, and elements in ±2^23. scratch is overwritten.
func AddDots(dst []int64, x [][]int32, scratch []float64) {
	n := len(x)
	dst, scratch = dst[:n*n], scratch[:DotScratch(n)]
	if n == 0 || len(x[0]) == 0 {
		return
	}
	if len(x[0]) > DotColumns {
		panic("kernel: too many columns")
	}
	for _, row := range x {
		if len(row) != len(x[0]) {
			panic("kernel: rows of several lengths")
		}
	}
	active.addDots(dst, x, scratch)
}

// AddScaled is acc += w·q, modulo 2^64.
func AddScaled(acc []int64, q []int32, w int32) {
	q = q[:len(acc)]
	for lo, hi := range blocks(len(acc)) {
		active.addScaled(acc[lo:hi], q[lo:hi], w)
	}
}

// AddFixed is acc += w·round(x·inverse), half to even, clamped to ±limit. It returns the number of
// elements outside the limit. NaN counts as outside and adds nothing.
func AddFixed(acc []int64, x []float32, inverse, limit float64, w int32) (saturated int) {
	x = x[:len(acc)]
	for i, v := range x {
		s, outside := clampFinite(float64(v)*inverse, limit)
		if outside {
			saturated++
		}
		acc[i] += int64(w) * int64(math.RoundToEven(s))
	}
	return saturated
}

// AddScaledDouble is acc += w·q in float64. It rounds the product and then the sum, for the same
// bits on every path.
func AddScaledDouble(acc []float64, q []int32, w float64) {
	q = q[:len(acc)]
	for lo, hi := range blocks(len(acc)) {
		active.addScaledDouble(acc[lo:hi], q[lo:hi], w)
	}
}
