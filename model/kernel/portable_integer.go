package kernel

import (
	"math"
	"math/bits"
	"unsafe"
)

// clampFinite clamps s to ±limit and reports whether it was outside that range. NaN becomes 0 and
// counts as outside.
func clampFinite(s, limit float64) (clamped float64, outside bool) {
	switch {
	case s > limit:
		return limit, true
	case s < -limit:
		return -limit, true
	case s != s:
		return 0, true
	}
	return s, false
}

func toFixedGo(q []int32, x []float32, inverse, limit float64) (saturated int) {
	x = x[:len(q)]
	for i, v := range x {
		s, outside := clampFinite(float64(float64(v)*inverse), limit)
		if outside {
			saturated++
		}
		q[i] = int32(math.Float64bits(s + roundingMagic))
	}
	return saturated
}

func toFixedRandomlyGo(
	q []int32, x []float32, random []uint32, inverse, limit float64,
) (saturated int) {
	x, random = x[:len(q)], random[:len(q)]
	for i, v := range x {
		s, outside := clampFinite(float64(float64(v)*inverse), limit)
		if outside {
			saturated++
		}
		whole := float64(s+roundingMagic) - roundingMagic
		below := signBit(s - whole)
		fraction := s - (whole - float64(below))
		up := signBit(float64(float64(random[i])*0x1p-32) - fraction)
		q[i] = int32(whole) - below + up
	}
	return saturated
}

// roundingMagic is a float64 so large that adjacent values differ by 1. Adding it rounds a number
// to an integer (ties to even) and leaves that integer in the low bits.
const roundingMagic = 0x1.8p52

// signBit returns 1 for a negative number and 0 otherwise, without branching.
func signBit(x float64) int32 { return int32(math.Float64bits(x) >> 63) }

func fromFixedGo(dst []float32, q []int32, step float64) {
	q = q[:len(dst)]
	for i, v := range q {
		dst[i] = float32(step * float64(v))
	}
}

func quantiseGo(q []int8, x []float32, inverse float32) {
	x = x[:len(q)]
	for i, v := range x {
		s, _ := clampFinite(float64(v*inverse), 127)
		q[i] = int8(math.Float64bits(s + roundingMagic))
	}
}

func axpyInt8Go(dst []float32, q []int8, a float32) {
	q = q[:len(dst)]
	for i, v := range q {
		dst[i] += float32(a * float32(v))
	}
}

func productInt8Go(p int8Product) {
	stride := Int8Stride(p.k)
	for j := 0; j < p.n; j += panelOutputs {
		words, n := p.panel(j)[panelOutputs:], min(panelOutputs, p.n-j)
		weights := unsafe.Slice((*int8)(unsafe.Pointer(unsafe.SliceData(words))), 4*len(words))
		i := 0
		for ; i+3 <= p.m && bits.UintSize == 64; i += 3 {
			var sums [3][panelOutputs]int32
			for l := 0; l < stride; l += sharedDepth {
				x := p.a[i*stride+l:]
				addThreeRows(&sums, x[:min(sharedDepth, stride-l)], x[stride:], x[2*stride:],
					weights[l*panelOutputs:])
			}
			for r := range sums {
				copy(p.dst[(i+r)*p.dstStride+j:][:n], sums[r][:])
			}
		}
		for ; i < p.m; i++ {
			rowInt8Go(p.dst[i*p.dstStride+j:][:n], p.a[i*stride:][:stride], weights)
		}
	}
}

// rowInt8Go multiplies one input row by a panel of int8 weights. A panel holds the weights of
// panelOutputs adjacent outputs.
func rowInt8Go(dst []int32, x, weights []int8) {
	var sums [panelOutputs]int32
	for len(x) >= 4 && len(weights) >= 4*panelOutputs {
		x0, x1, x2, x3 := int32(x[0]), int32(x[1]), int32(x[2]), int32(x[3])
		w := (*[panelOutputs][4]int8)(unsafe.Pointer(&weights[0]))
		for j := 0; j < panelOutputs && j < len(dst); j++ {
			sums[j] += x0*int32(w[j][0]) + x1*int32(w[j][1]) + x2*int32(w[j][2]) + x3*int32(w[j][3])
		}
		x, weights = x[4:], weights[4*panelOutputs:]
	}
	copy(dst, sums[:])
}

// sharedDepth is the number of int8 products that addThreeRows can sum without overflow. That
// function keeps each sum in a signed 21-bit field of an int64, and 64·128·127 is below 2^20.
const sharedDepth = 64

// addThreeRows multiplies the three input rows x, y and z by the int8 weights of panelOutputs
// outputs, and adds the results to sums. It packs one value from each row into the 21-bit fields of
// an int64, so that one multiplication serves all three rows.
func addThreeRows(sums *[3][panelOutputs]int32, x, y, z, weights []int8) {
	var shared [panelOutputs]int64
	join := func(x, y, z int8) int64 { return int64(x) + int64(y)<<21 + int64(z)<<42 }
	for len(x) >= 4 && len(y) >= 4 && len(z) >= 4 && len(weights) >= 4*panelOutputs {
		addToPanel(&shared, (*[panelOutputs][4]int8)(unsafe.Pointer(&weights[0])),
			join(x[0], y[0], z[0]), join(x[1], y[1], z[1]), join(x[2], y[2], z[2]), join(x[3], y[3], z[3]))
		x, y, z, weights = x[4:], y[4:], z[4:], weights[4*panelOutputs:]
	}
	const half, mask = 1 << 20, 1<<21 - 1
	for j := range shared {
		// Each int64 holds three signed sums in 21-bit fields. Add an offset that makes the lower
		// two non-negative, because a negative field borrows from the field above it.
		v := shared[j] + half + half<<21
		sums[0][j] += int32(v&mask) - half
		sums[1][j] += int32(v>>21&mask) - half
		sums[2][j] += int32(v >> 42)
	}
}

// addToPanel multiplies the inputs x0 to x3 by each output's four weights, and adds the products to
// that output's sum. Each input packs the values of three rows into one int64. The function is not
// inlined, so that its values stay in registers.
//
//go:noinline
func addToPanel(sums *[panelOutputs]int64, w *[panelOutputs][4]int8, x0, x1, x2, x3 int64) {
	for j := 0; j < panelOutputs-1; j += 2 {
		a, b := &w[j], &w[j+1]
		sums[j] += x0*int64(a[0]) + x1*int64(a[1]) + x2*int64(a[2]) + x3*int64(a[3])
		sums[j+1] += x0*int64(b[0]) + x1*int64(b[1]) + x2*int64(b[2]) + x3*int64(b[3])
	}
}

func rescaleGo(dst []float32, q []int32, scales, bias []float32, scale float32) {
	q, scales, bias = q[:len(dst)], scales[:len(dst)], bias[:len(dst)]
	for i, v := range q {
		dst[i] = float32(float32(scale*scales[i])*float32(v)) + bias[i]
	}
}
