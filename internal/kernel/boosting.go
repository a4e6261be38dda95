package kernel

// This file holds the kernels that train gradient-boosted trees. Their results are bit-identical on
// every path.

// boostingKernels is one implementation of these kernels. The lengths of the slices must be equal,
// and a multiple of boostingLanes; for addInt64, a multiple of sumLanes.
type boostingKernels struct {
	logisticGradients func(d []GradPair, logits, y []float32)
	packGradients     func(dst []int64, d []GradPair, p Packing) (fractions, wholes int64)
	groupBins         func(cells, bins []uint16, g BinGroups)
	addMultiples      func(dst, x []uint16, y []uint8, factor uint16)
	addInt64          func(dst, x []int64)
	// branch is optional. It moves the rows of one node to its children; see Descend.
	branch func(places []uint8, bins []uint16, right *[32]uint64, node uint8)
}

const (
	boostingLanes = 32
	sumLanes      = 8
)

// GradientOne is the fixed-point representation of a gradient of 1.
const GradientOne = 1 << 16

// GradPair holds a gradient and a Hessian as fixed-point numbers. The Hessian is not negative.
type GradPair struct{ G, H int32 }

// LogisticGradients computes d = CrossEntropyGradient(1/(1+PortableExp(-logit)), y). The labels y
// must be between 0 and 1.
func LogisticGradients(d []GradPair, logits, y []float32) {
	logits, y = logits[:len(d)], y[:len(d)]
	whole := len(d) &^ (boostingLanes - 1)
	for lo, hi := range blocks(whole) {
		active.boosting.logisticGradients(d[lo:hi], logits[lo:hi], y[lo:hi])
	}
	logisticGradientsGo(d[whole:], logits[whole:], y[whole:])
}

// Packing describes how a GradPair becomes one int64, so that one addition sums both of its parts.
// Each part is increased by its Offset and shifted right by its Dropped bits, of which there are
// fewer than 32. The Hessian then takes the lowest HessianBits bits, and the gradient the others.
type Packing struct {
	Offset, Dropped GradPair
	HessianBits     uint64
}

// PackGradients packs each element of d into dst. It also squares each gradient in fixed point, and
// returns the sums of the squares' fractional parts and integer parts.
func PackGradients(dst []int64, d []GradPair, p Packing) (fractions, wholes int64) {
	d = d[:len(dst)]
	whole := len(dst) &^ (boostingLanes - 1)
	fractions, wholes = packGradientsGo(dst[whole:], d[whole:], p)
	for lo, hi := range blocks(whole) {
		f, w := active.boosting.packGradients(dst[lo:hi], d[lo:hi], p)
		fractions += f
		wholes += w
	}
	return fractions, wholes
}

// BinGroups maps the bins 0 to 255 to fewer histogram cells. Each bin below First, and each of the
// Tails highest bins, has its own cell. The bins between them share one cell per Stride bins, but
// the first such group lacks Shift bins, and the last one takes all that remain. Last is the
// highest cell. First and Stride are at most 128, Tails is below First, and Shift is below Stride.
type BinGroups struct{ First, Stride, Shift, Tails, Last uint16 }

// GroupBins writes the cell of each bin to `cells`.
func GroupBins(cells, bins []uint16, g BinGroups) {
	bins = bins[:len(cells)]
	whole := len(cells) &^ (boostingLanes - 1)
	for lo, hi := range blocks(whole) {
		active.boosting.groupBins(cells[lo:hi], bins[lo:hi], g)
	}
	groupBinsGo(cells[whole:], bins[whole:], g)
}

// AddMultiples computes dst = x + factor·y, modulo 2^16.
func AddMultiples(dst, x []uint16, y []uint8, factor uint16) {
	x, y = x[:len(dst)], y[:len(dst)]
	whole := len(dst) &^ (boostingLanes - 1)
	for lo, hi := range blocks(whole) {
		active.boosting.addMultiples(dst[lo:hi], x[lo:hi], y[lo:hi], factor)
	}
	addMultiplesGo(dst[whole:], x[whole:], y[whole:], factor)
}

// AddInt64 computes dst += x, modulo 2^64.
func AddInt64(dst, x []int64) {
	x = x[:len(dst)]
	whole := len(dst) &^ (sumLanes - 1)
	for lo, hi := range blocks(whole) {
		active.boosting.addInt64(dst[lo:hi], x[lo:hi])
	}
	addInt64Go(dst[whole:], x[whole:])
}

// HistogramCells is the number of cells that AddToHistogram can address.
const HistogramCells = 1 << 16

// AddToHistogram adds values[i] to histogram[cells[i]], for each i. All paths share this code,
// because vector instructions cannot add to scattered cells any faster.
//
//go:noinline
func AddToHistogram(histogram *[HistogramCells]int64, cells []uint16, values []int64) {
	h := histogram[:]
	values = values[:len(cells)]
	i := 0
	for ; i < len(cells)-7; i += 8 {
		c, v := (*[8]uint16)(cells[i:i+8]), (*[8]int64)(values[i:i+8])
		h[c[0]] += v[0]
		h[c[1]] += v[1]
		h[c[2]] += v[2]
		h[c[3]] += v[3]
		h[c[4]] += v[4]
		h[c[5]] += v[5]
		h[c[6]] += v[6]
		h[c[7]] += v[7]
	}
	for ; i < len(cells); i++ {
		h[cells[i]] += values[i]
	}
}
