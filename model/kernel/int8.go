package kernel

import (
	"math"
	"slices"
	"unsafe"
)

// panelOutputs is the number of outputs in a panel of int8 weights. A word for each fills a cache
// line.
const panelOutputs = 16

// panelWords is the size of a panel for k inputs.
func panelWords(k int) int { return panelOutputs * (1 + (k+3)/4) }

// PackedInt8 is the length of the result of PackInt8 for n outputs and k inputs.
func PackedInt8(n, k int) int { return (n + panelOutputs - 1) / panelOutputs * panelWords(k) }

// PackInt8 arranges weights of n outputs × k inputs in the order in which products read them.
// It is the same on all paths, so files may hold it.
//
// The weights form panels of 16 outputs, and zeros fill the last one. A word holds four inputs of
// one output, the first in its low byte, and a panel has a row of 16 words for every four inputs.
// Before these comes a row with -128·Σ weights for each output: the correction for instructions
// that need unsigned inputs, to which 128 was added. The very first correction is odd if any
// weight is -128, which only the plainest loop multiplies exactly.
func PackInt8(packed []int32, weights []int8, n, k int) {
	clear(packed[:PackedInt8(n, k)])
	for j := range n {
		column := packed[j/panelOutputs*panelWords(k)+j%panelOutputs:]
		for l, w := range weights[j*k:][:k] {
			column[0] -= 128 * int32(w)
			column[(1+l/4)*panelOutputs] |= int32(uint32(uint8(w)) << (l % 4 * 8))
		}
	}
	if slices.Contains(weights[:n*k], -128) {
		packed[0] |= 1
	}
}

// Int8Stride is the distance between two rows of k inputs for ProductInt8.
func Int8Stride(k int) int { return (k + 3) &^ 3 }

// ProductInt8 is the exact product dst = a·weightsᵀ for dst of m×n, a of m rows with k inputs,
// Int8Stride(k) apart, and packed weights of n×k. k is at most 2^16. Values between the rows of a
// are ignored.
func ProductInt8(dst []int32, a []int8, packed []int32, m, n, k int) {
	if m == 0 || n == 0 || k == 0 {
		clear(dst[:m*n])
		return
	}
	p := int8Product{dst: dst, dstStride: n, a: a, packed: packed, m: m, n: n, k: k}
	if packed[0]&1 == 0 {
		p.inBands(Identity)
		return
	}
	for i := range m { // plain Go shares multiplications only among several rows
		p.dst, p.a, p.m = dst[i*n:], a[i*Int8Stride(k):], 1
		productInt8Go(p)
	}
}

// Int8Layer is a dense layer with int8 weights within ±127, and from 1 to 2^16 inputs.
type Int8Layer struct {
	Inputs, Outputs int
	Packed          []int32   // from PackInt8
	Scales, Bias    []float32 // of each output
	Narrow          bool      // whether QuantiseNarrow made the weights
}

// Apply is ProductInt8 and Rescale in one, with the same bits. a has a row for each of the scales.
// A Narrow layer may overwrite a.
func (l *Int8Layer) Apply(dst Matrix, a []int8, scales []float32, act Activation) {
	if len(scales) == 0 || l.Outputs == 0 {
		return
	}
	sums := unsafe.Slice((*int32)(unsafe.Pointer(unsafe.SliceData(dst.Data))), len(dst.Data))
	int8Product{dst: sums, dstStride: dst.Stride, a: a, packed: l.Packed, narrow: l.Narrow,
		m: len(scales), n: l.Outputs, k: l.Inputs,
		rowScales: scales, scales: l.Scales[:l.Outputs], bias: l.Bias[:l.Outputs]}.inBands(act)
}

// QuantiseNarrow is QuantiseRow for the weights of one output, with a scale that is about half as
// large again. AVX2 can then add four products in 16 bits, which makes it a third faster.
//
// The four weights are 0, 1, 4 and 5 of each eight, or 2, 3, 6 and 7. Their positive ones add up to
// at most 128, and so do the negative ones: 255·128 is below 2^15.
func QuantiseNarrow(q []int8, x []float32) float32 {
	var top float64
	for at := 0; at < len(x); at += 8 {
		var sums [4]float64 // of two groups, by sign
		for i, v := range x[at:min(at+8, len(x))] {
			sums[i&2|int(math.Float32bits(v)>>31)] += math.Abs(float64(v))
		}
		top = max(top, sums[0], sums[1], sums[2], sums[3])
	}
	return quantiseBy(q, x, float32(top/126)) // rounding adds up to 2
}

// int8Product is one call of a path. A path that rescales, and finds scales, writes the bits of
// float32s to dst, clamped to the range from low to high.
type int8Product struct {
	dst       []int32
	dstStride int
	a         []int8
	packed    []int32
	m, n, k   int
	narrow    bool

	rowScales, scales, bias []float32
	low, high               float32
}

// A band is the rows that pass over all panels together. Their inputs and outputs should stay in
// the second-level cache, but each band reads all weights again.
const (
	bandBytes = 1 << 17
	bandRows  = 64 // at least, unless their inputs alone exceed 4·bandBytes
)

// inBands checks the lengths of the slices, and computes the product.
func (p int8Product) inBands(act Activation) {
	stride, m := Int8Stride(p.k), p.m
	_, _, _ = p.dst[(m-1)*p.dstStride+p.n-1], p.a[m*stride-1], p.packed[PackedInt8(p.n, p.k)-1]
	if active.rescalesInt8 {
		p.low, p.high, act = asClamp(act)
	}
	limit := max(bandBytes/(stride+4*p.n), min(bandRows, 4*bandBytes/stride)) &^ 3
	for first, band := 0, p; first < m; first += limit {
		band.m = min(limit, m-first)
		band.dst, band.a = p.dst[first*p.dstStride:], p.a[first*stride:][:band.m*stride]
		if p.scales != nil {
			band.rowScales = p.rowScales[first:]
		}
		active.productInt8(band)
		if p.scales != nil && (!active.rescalesInt8 || act != Identity) {
			band.finish(act)
		}
	}
}

// finish does what the path has left to do, in place.
func (p *int8Product) finish(act Activation) {
	for i := range p.m {
		sums := p.dst[i*p.dstStride:][:p.n]
		row := unsafe.Slice((*float32)(unsafe.Pointer(&sums[0])), p.n)
		if active.rescalesInt8 {
			Activate(row, row, act)
		} else {
			Rescale(row, sums, p.scales, p.bias, p.rowScales[i], act)
		}
	}
}

// panel returns the panel that begins with output j.
func (p *int8Product) panel(j int) []int32 {
	return p.packed[j/panelOutputs*panelWords(p.k):][:panelWords(p.k)]
}
