package kernel

import (
	"math"
	"slices"
	"unsafe"
)

// panelOutputs is the number of outputs whose int8 weights are packed together in one block, called
// a panel. A row of a panel has one 32-bit word per output, so it fills exactly one cache line.
const panelOutputs = 16

// panelWords returns the size, in 32-bit words, of a panel for k inputs.
func panelWords(k int) int { return panelOutputs * (1 + (k+3)/4) }

// PackedInt8 returns the length of the slice that PackInt8 fills for n outputs and k inputs.
func PackedInt8(n, k int) int { return (n + panelOutputs - 1) / panelOutputs * panelWords(k) }

// PackInt8 rearranges the weights of n outputs × k inputs into the order in which int8 products
// read them. The layout is the same for every implementation, so it can be stored in files.
//
// The weights are grouped into panels of 16 outputs; the last panel is padded with zeros. Each
// 32-bit word holds the weights of four inputs for one output, with the first in its low byte. A
// panel has one row of 16 words for every four inputs.
//
// Some instructions require unsigned inputs, so 128 is added to every input. To cancel this, each
// panel starts with an extra row that holds -128·Σ weights for each output.
//
// The lowest bit of packed[0] is set if any weight is -128. Such weights need the simplest pure Go
// loop, because no other implementation multiplies them exactly.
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

// Int8Stride returns the row stride that ProductInt8 requires for rows of k inputs.
func Int8Stride(k int) int { return (k + 3) &^ 3 }

// ProductInt8 computes the exact product dst = a·weightsᵀ, an m×n matrix. The matrix `a` has m rows
// of k inputs, with a stride of Int8Stride(k); the padding between rows is ignored. `packed` holds
// the n×k weights from PackInt8. k must be at most 2^16.
func ProductInt8(dst []int32, a []int8, packed []int32, m, n, k int) {
	if m == 0 || n == 0 || k == 0 {
		clear(dst[:m*n])
		return
	}
	stride := Int8Stride(k)
	switch {
	case packed[0]&1 != 0:
		// Some weight is -128. Only the pure Go loop for a single row multiplies it exactly.
		for i := range m {
			rowInt8Go(dst[i*n:][:n], a[i*stride:][:stride], packed)
		}
	case isSmallProduct(m, n, k):
		productOfRow(dst, a, packed, n, k)
	default:
		int8Product{dst: dst, dstStride: n, a: a, packed: packed, m: m, n: n, k: k}.inBands(Identity)
	}
}

// isSmallProduct reports whether a product has one row and so few weights that dividing it into
// bands and tiles would take longer than the arithmetic.
func isSmallProduct(m, n, k int) bool { return m == 1 && n*k <= 1<<13 }

// productOfRow checks the lengths of the slices and computes ProductInt8 for one row.
func productOfRow(dst []int32, a []int8, packed []int32, n, k int) {
	stride := Int8Stride(k)
	_, _, _ = dst[n-1], a[stride-1], packed[PackedInt8(n, k)-1]
	active.rowInt8(dst[:n], a[:stride], packed)
}

// Int8Layer is a dense layer with int8 weights in [-127, 127]. It has 1 to 2^16 inputs.
type Int8Layer struct {
	Inputs, Outputs int
	Packed          []int32   // the weights, in the layout that PackInt8 produces
	Scales, Bias    []float32 // one value per output
	Narrow          bool      // true if the weights come from QuantiseNarrow
}

// Apply gives exactly the same result as ProductInt8 followed by Rescale, but in one pass. The
// input matrix `a` has one row for each element of `scales`. If l.Narrow is true, Apply may
// overwrite that matrix.
func (l *Int8Layer) Apply(dst Matrix, a []int8, scales []float32, act Activation) {
	if len(scales) == 0 || l.Outputs == 0 {
		return
	}
	sums := unsafe.Slice((*int32)(unsafe.Pointer(unsafe.SliceData(dst.Data))), len(dst.Data))
	if n := l.Outputs; isSmallProduct(len(scales), n, l.Inputs) {
		productOfRow(sums, a, l.Packed, n, l.Inputs)
		row := dst.Data[:n]
		active.rescale(row, sums[:n], l.Scales[:n], l.Bias[:n], scales[0])
		if act != Identity {
			Activate(row, row, act)
		}
		return
	}
	int8Product{dst: sums, dstStride: dst.Stride, a: a, packed: l.Packed, narrow: l.Narrow,
		m: len(scales), n: l.Outputs, k: l.Inputs,
		rowScales: scales, scales: l.Scales[:l.Outputs], bias: l.Bias[:l.Outputs]}.inBands(act)
}

// QuantiseNarrow quantises the weights x of one output to int8, writes them to q and returns their
// scale. The scale is about 1.5 times as large as that of QuantiseRow, so the integers are smaller.
// AVX2 can then sum four products in 16 bits, which makes it a third faster.
//
// Within each block of eight weights, AVX2 sums the products at positions 0, 1, 4 and 5, and those
// at positions 2, 3, 6 and 7. The scale ensures that the positive weights of each such group sum to
// at most 128, and the negative weights to at least -128. The sum of products then fits, because
// 255·128 is below 2^15.
func QuantiseNarrow(q []int8, x []float32) float32 {
	var top float64
	for at := 0; at < len(x); at += 8 {
		// The eight weights form two groups of four. For each group, sum the magnitudes of the
		// positive weights and of the negative weights separately.
		var sums [4]float64
		for i, v := range x[at:min(at+8, len(x))] {
			sums[i&2|int(math.Float32bits(v)>>31)] += math.Abs(float64(v))
		}
		top = max(top, sums[0], sums[1], sums[2], sums[3])
	}
	// Each sum of four weights must be at most 128 after rounding. Rounding can add up to 2, so
	// scale the largest sum to 126.
	return quantiseBy(q, x, float32(top/126))
}

// int8Product holds the arguments of one int8 matrix product. Normally the product writes integer
// sums to dst. If the `scales` field is set and the implementation supports rescaling (see
// path.rescalesInt8), it writes rescaled float32 values instead. These are clamped to [low, high]
// and stored as bit patterns.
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

// The product is computed for one group of input rows (a band) at a time. A band's inputs and
// outputs should fit in the L2 cache. Bands should not be too small either, because each band reads
// all the weights again.
const (
	bandBytes = 1 << 17
	// bandRows is the minimum number of input rows that are multiplied as one group (a band). The
	// minimum is lowered if that many rows would occupy more than 4·bandBytes bytes.
	bandRows = 64
)

// inBands checks the lengths of the slices and computes the product. It processes the rows in
// groups (bands) that are sized to fit in the L2 cache.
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

// finish converts the product to its final float32 values, in place. If the kernel implementation
// has already rescaled the integer sums, finish only applies the activation. Otherwise it does
// both.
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

// panel returns the block of packed weights (see PackInt8) that contains the weights of output j.
func (p *int8Product) panel(j int) []int32 {
	return p.packed[j/panelOutputs*panelWords(p.k):][:panelWords(p.k)]
}
