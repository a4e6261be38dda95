package kernel

import "math"

// DotColumns is the maximum row length for AddDots. The assembly implementation computes in
// float64. Up to this length, its dot products of quantised integers are exact.
const DotColumns = 512

// Each row in the scratch buffer of AddDots is padded to a multiple of dotPadding elements. Rows
// are also separated by a gap of this size, which keeps them from competing for the same cache
// lines.
const dotPadding = 8

// DotScratch returns the length of the scratch buffer that AddDots needs for the given number of
// rows.
func DotScratch(rows int) int { return rows * (DotColumns + dotPadding) }

// AddDots adds the exact dot product of x[i] and x[j] to dst[i·len(x)+j], for all j ≤ i. dst is a
// len(x)×len(x) matrix, whose elements above the diagonal are not modified. The rows of x must have
// the same length, which must not exceed DotColumns. Their elements must be within ±2^23. The
// scratch buffer is overwritten.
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
			panic("kernel: rows have different lengths")
		}
	}
	active.addDots(dst, x, scratch)
}

// AddScaled computes acc += w·q, modulo 2^64.
func AddScaled(acc []int64, q []int32, w int32) {
	q = q[:len(acc)]
	for lo, hi := range blocks(len(acc)) {
		active.addScaled(acc[lo:hi], q[lo:hi], w)
	}
}

// AddFixed computes acc += w·round(x·inverse), where x·inverse is clamped to ±limit and ties round
// to even. It returns the number of elements that were clamped. NaN counts as clamped and adds
// nothing.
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

// AddScaledDouble computes acc += w·q in float64. It rounds the product and the sum separately (no
// fused multiply-add), so all implementations give bit-identical results.
func AddScaledDouble(acc []float64, q []int32, w float64) {
	q = q[:len(acc)]
	for lo, hi := range blocks(len(acc)) {
		active.addScaledDouble(acc[lo:hi], q[lo:hi], w)
	}
}
