package kernel

import (
	"encoding/binary"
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

// quantiseRowGo needs no clamping, because a row's own scale keeps its values within ±127.
func quantiseRowGo(q []int8, x []float32) float32 {
	const magic = 0x1.8p23 // like roundingMagic, for float32
	scale := maxAbsGo(x) / 127
	q, inverse := q[:len(x)], 1/scale
	for i, v := range x {
		q[i] = int8(math.Float32bits(float32(v*inverse) + magic))
	}
	return scale
}

func axpyInt8Go(dst []float32, q []int8, a float32) {
	q = q[:len(dst)]
	i := 0
	for ; i < len(q)-3; i += 4 {
		d, v := dst[i:i+4:i+4], q[i:i+4:i+4]
		d[0] += float32(a * float32(v[0]))
		d[1] += float32(a * float32(v[1]))
		d[2] += float32(a * float32(v[2]))
		d[3] += float32(a * float32(v[3]))
	}
	q = q[i:]
	dst = dst[i:][:len(q)]
	for j, v := range q {
		dst[j] += float32(a * float32(v))
	}
}

func productInt8Go(p int8Product) {
	stride := Int8Stride(p.k)
	for j := 0; j < p.n; j += panelOutputs {
		weights, n := panelWeights(p.panel(j)), min(panelOutputs, p.n-j)
		i := 0
		// addThreeRows computes a whole panel, which is wasteful for one or two outputs.
		for ; i+3 <= p.m && n > 2 && bits.UintSize == 64; i += 3 {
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
			rowInt8Go(p.dst[i*p.dstStride+j:][:n], p.a[i*stride:][:stride], p.panel(j))
		}
	}
}

// panelWeights returns the weights of a panel (see PackInt8), without its correction terms.
func panelWeights(panel []int32) []int8 {
	words := panel[panelOutputs:]
	return unsafe.Slice((*int8)(unsafe.Pointer(unsafe.SliceData(words))), 4*len(words))
}

func rowInt8Go(dst []int32, x []int8, packed []int32) {
	for words := panelWords(len(x)); len(dst) > 0; packed = packed[words:] {
		weights, n := panelWeights(packed[:words]), min(panelOutputs, len(dst))
		if n > panelOutputs/2 && bits.UintSize == 64 {
			rowByPairs(dst[:n], x, weights)
		} else {
			for j := range n {
				dst[j] = dotColumn(x, weights[4*j:])
			}
		}
		dst = dst[n:]
	}
}

// dotColumn multiplies a row by the weights of one output of a panel, which start at weights[0].
func dotColumn(x, weights []int8) (sum int32) {
	for l := 0; l < len(x)-3; l += 4 {
		v, w := x[l:l+4:l+4], weights[l*panelOutputs:l*panelOutputs+4:l*panelOutputs+4]
		sum += int32(v[0])*int32(w[0]) + int32(v[1])*int32(w[1]) + int32(v[2])*int32(w[2]) +
			int32(v[3])*int32(w[3])
	}
	return sum
}

// rowByPairs multiplies a row by the weights of a panel. It keeps the sums of two outputs in the
// halves of an int64, so that one multiplication serves both.
func rowByPairs(dst []int32, x, weights []int8) {
	var pairs [panelOutputs / 2]int64
	var total int64
	for l := 0; l < len(x)-3; l += 4 {
		x0, x1, x2, x3 := int64(x[l]), int64(x[l+1]), int64(x[l+2]), int64(x[l+3])
		if x0|x1|x2|x3 != 0 { // one-hot inputs are mostly zeros
			w := unsafe.Pointer((*[4 * panelOutputs]int8)(weights[l*panelOutputs:]))
			total += x0 + x1 + x2 + x3
			addToPairs(&pairs, (*[panelOutputs / 2][8]byte)(w), x0, x1, x2, x3)
		}
	}
	var sums [panelOutputs]int32
	for j := range pairs {
		v := pairs[j] - total*(128+128<<32)
		// A negative lower half has borrowed from the upper half.
		sums[2*j], sums[2*j+1] = int32(v), int32((v+1<<31)>>32)
	}
	copy(dst, sums[:])
}

// addToPairs multiplies four inputs by their weights, and adds the products to the sums of each
// pair of outputs. It adds 128 to the weights, so that a mask can extract them. The function is not
// inlined, so that its values stay in registers.
//
//go:noinline
func addToPairs(sums *[panelOutputs / 2]int64, w *[panelOutputs / 2][8]byte, x0, x1, x2, x3 int64) {
	products := func(w *[8]byte) int64 {
		const mask = 0xff<<32 | 0xff
		v := int64(binary.LittleEndian.Uint64(w[:]) ^ 0x8080808080808080)
		return x0*(v&mask) + x1*(v>>8&mask) + x2*(v>>16&mask) + x3*(v>>24&mask)
	}
	for j := 0; j < len(sums)-3; j += 4 {
		sums[j] += products(&w[j])
		sums[j+1] += products(&w[j+1])
		sums[j+2] += products(&w[j+2])
		sums[j+3] += products(&w[j+3])
	}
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
