package kernel

import "math"

var boostingGo = boostingKernels{
	logisticGradients: logisticGradientsGo,
	packGradients:     packGradientsGo,
	groupBins:         groupBinsGo,
	addMultiples:      addMultiplesGo,
	addInt64:          addInt64Go,
}

// PortableExp returns e^x, accurate to five digits. x is clamped to ±30, and NaN counts as -30.
// Unlike math.Exp, it is bit-identical on every processor, because the explicit conversions stop
// the compiler from emitting fused multiply-add instructions.
func PortableExp(x float64) float64 {
	if x > 30 {
		x = 30
	} else if !(x > -30) {
		x = -30
	}
	n := int(float64(x*math.Log2E)+64.5) - 64
	r := x - float64(float64(n)*math.Ln2)
	r2 := float64(r * r)
	high := float64(r*(1./120)) + 1./24
	middle := float64(r*(1./6)) + .5
	series := float64(r2*(float64(r2*high)+middle)) + (r + 1)
	return float64(series * math.Float64frombits(uint64(n+1023)<<52))
}

// CrossEntropyGradient returns the derivatives of the cross-entropy with respect to a logit, for
// the predicted probability p and the label y. The Hessian is at least one unit.
func CrossEntropyGradient(p, y float64) GradPair {
	return GradPair{int32((p - y) * GradientOne), int32(p*(1-p)*GradientOne) + 1}
}

func logisticGradientsGo(d []GradPair, logits, y []float32) {
	logits, y = logits[:len(d)], y[:len(d)]
	for i, z := range logits {
		d[i] = CrossEntropyGradient(1/(1+PortableExp(-float64(z))), float64(y[i]))
	}
}

func packGradientsGo(dst []int64, d []GradPair, p Packing) (fractions, wholes int64) {
	for i, pair := range d[:len(dst)] {
		g := (pair.G + p.Offset.G) >> (p.Dropped.G & 31)
		h := (pair.H + p.Offset.H) >> (p.Dropped.H & 31)
		dst[i] = int64(g)<<(p.HessianBits%64) + int64(h)
		square := uint64(int64(pair.G)*int64(pair.G)) / GradientOne
		fractions += int64(square % GradientOne)
		wholes += int64(square / GradientOne)
	}
	return fractions, wholes
}

// Cell returns the histogram cell of a bin.
func (g BinGroups) Cell(bin uint16) uint16 {
	switch {
	case bin < g.First:
		return bin
	case bin > math.MaxUint8-g.Tails:
		return g.Last - (math.MaxUint8 - bin)
	}
	return min(g.First+(bin-g.First+g.Shift)/g.Stride, g.Last-g.Tails)
}

func groupBinsGo(cells, bins []uint16, g BinGroups) {
	const numBins = math.MaxUint8 + 1
	bins = bins[:len(cells)]
	if len(bins) < numBins { // too few to pay for the table
		for i, bin := range bins {
			cells[i] = g.Cell(bin)
		}
		return
	}
	var cellOf [numBins]uint16
	for bin := range cellOf {
		cellOf[bin] = g.Cell(uint16(bin))
	}
	for i, bin := range bins {
		cells[i] = cellOf[uint8(bin)]
	}
}

func addMultiplesGo(dst, x []uint16, y []uint8, factor uint16) {
	x, y = x[:len(dst)], y[:len(dst)]
	for i, v := range y {
		dst[i] = x[i] + factor*uint16(v)
	}
}

func addInt64Go(dst, x []int64) {
	for i, v := range x[:len(dst)] {
		dst[i] += v
	}
}
