package kernel

import (
	"math"
	"math/bits"
	"unsafe"
)

// clamped returns s within ±limit, and 0 for NaN, and whether it was outside.
func clamped(s, limit float64) (clamped float64, outside bool) {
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
		s, outside := clamped(float64(float64(v)*inverse), limit)
		if outside {
			saturated++
		}
		q[i] = int32(math.Float64bits(s + nearest))
	}
	return saturated
}

func toFixedRandomlyGo(
	q []int32, x []float32, random []uint32, inverse, limit float64,
) (saturated int) {
	x, random = x[:len(q)], random[:len(q)]
	for i, v := range x {
		s, outside := clamped(float64(float64(v)*inverse), limit)
		if outside {
			saturated++
		}
		whole := float64(s+nearest) - nearest
		below := negative(s - whole)
		fraction := s - (whole - float64(below))
		up := negative(float64(float64(random[i])*0x1p-32) - fraction)
		q[i] = int32(whole) - below + up
	}
	return saturated
}

// nearest is a float64 whose neighbours are whole numbers. Adding it rounds half to even, and
// leaves the result in its lower bits.
const nearest = 0x1.8p52

// negative is 1 for a negative number and 0 otherwise, without a jump.
func negative(x float64) int32 { return int32(math.Float64bits(x) >> 63) }

func fromFixedGo(dst []float32, q []int32, step float64) {
	q = q[:len(dst)]
	for i, v := range q {
		dst[i] = float32(step * float64(v))
	}
}

func quantiseGo(q []int8, x []float32, inverse float32) {
	x = x[:len(q)]
	for i, v := range x {
		s, _ := clamped(float64(v*inverse), 127)
		q[i] = int8(math.Float64bits(s + nearest))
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
		for i := 0; i < p.m; i++ {
			dst, x := p.dst[i*p.dstStride+j:], p.a[i*stride:]
			if i+1 == p.m || bits.UintSize < 64 {
				rowInt8Go(dst[:n], x[:stride], weights)
				continue
			}
			twoRowsInt8Go(dst[:n], dst[p.dstStride:][:n], x[:stride], x[stride:], weights)
			i++
		}
	}
}

// rowInt8Go multiplies one row by the weights of a panel.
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

// twoRowsInt8Go does the same for x and y. They share the halves of an int64, and so each
// multiplication.
func twoRowsInt8Go(ofX, ofY []int32, x, y, weights []int8) {
	var sums [panelOutputs]int64
	for len(x) >= 4 && len(y) >= 4 && len(weights) >= 4*panelOutputs {
		x0, x1 := int64(x[0])+int64(y[0])<<32, int64(x[1])+int64(y[1])<<32
		x2, x3 := int64(x[2])+int64(y[2])<<32, int64(x[3])+int64(y[3])<<32
		w := (*[panelOutputs][4]int8)(unsafe.Pointer(&weights[0]))
		for j := range sums {
			sums[j] += x0*int64(w[j][0]) + x1*int64(w[j][1]) + x2*int64(w[j][2]) + x3*int64(w[j][3])
		}
		x, y, weights = x[4:], y[4:], weights[4*panelOutputs:]
	}
	for j := 0; j < panelOutputs && j < len(ofX) && j < len(ofY); j++ {
		ofX[j], ofY[j] = int32(sums[j]), int32((sums[j]+1<<31)>>32)
	}
}

func rescaleGo(dst []float32, q []int32, scales, bias []float32, scale float32) {
	q, scales, bias = q[:len(dst)], scales[:len(dst)], bias[:len(dst)]
	for i, v := range q {
		dst[i] = float32(float32(scale*scales[i])*float32(v)) + bias[i]
	}
}
