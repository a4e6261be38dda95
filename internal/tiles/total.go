package tiles

import (
	"math"
	"math/bits"

	"choir.example/internal/kernel"
)

// total is the exact weighted sum of one tile.
//
// Terms with like steps fit into one int64 per value. The first term that does not fit converts
// the tile to wide integers. The form depends on the order of the terms, but the value does not.
type total struct {
	length int // 0 until the first term arrives
	// Unless wides is set, the values are ints × 2^exponent. No integer's magnitude exceeds top. If
	// top is 0, ints may be nil.
	ints     []int64
	exponent int
	top      uint64
	wides    []wide
}

// makeRoom prepares the tile for adding integers of at most top × 2^exponent. It returns the shift
// that converts them to the tile's unit. If fits is false, they must be added to t.wides.
func (t *total) makeRoom(top, factor uint64, exponent int) (shift uint, fits bool) {
	if t.top == 0 {
		t.exponent = exponent
	}
	common := min(t.exponent, exponent)
	carry, top := bits.Mul64(top, factor)
	if t.wides != nil || carry != 0 || bits.Len64(top)+exponent-common > 62 ||
		bits.Len64(t.top)+t.exponent-common > 62 {
		t.widen()
		return 0, false
	}
	if t.ints == nil {
		t.ints = make([]int64, t.length)
	}
	if own := uint(t.exponent - common); own > 0 {
		for k := range t.ints {
			t.ints[k] <<= own
		}
		t.top <<= own
		t.exponent = common
	}
	shift = uint(exponent - common)
	t.top += top << shift
	return shift, true
}

func (t *total) widen() {
	if t.wides != nil {
		return
	}
	t.wides = make([]wide, t.length)
	for k, x := range t.ints {
		t.wides[k].add(x, 1, t.exponent)
	}
	t.ints = nil
	t.top = 0
}

// addInts adds q × factor × 2^exponent. No integer's magnitude may exceed top.
func addInts[T int32 | int64](t *total, q []T, top, factor uint64, exponent int) {
	if top == 0 {
		return
	}
	shift, fits := t.makeRoom(top, factor, exponent)
	short, isShort := any(q).([]int32)
	switch {
	case !fits:
		for k, x := range q {
			t.wides[k].add(int64(x), factor, exponent)
		}
	case isShort && factor<<shift <= math.MaxInt32:
		kernel.AddScaled(t.ints, short, int32(factor<<shift))
	default:
		scaled := int64(factor << shift)
		sum := t.ints[:len(q)]
		for k, x := range q {
			sum[k] += int64(x) * scaled
		}
	}
}

// addExact adds mantissas[k] × 2^exponents[k] × weight. It overwrites the mantissas.
func (t *total) addExact(mantissas []int64, exponents []int32, weight uint64) {
	lowest := int32(math.MaxInt32)
	highest := int32(math.MinInt32)
	for k, m := range mantissas {
		if m != 0 {
			lowest = min(lowest, exponents[k])
			highest = max(highest, exponents[k]+int32(bits.Len64(magnitude(m))))
		}
	}
	switch {
	case highest < lowest: // all are zero
	case highest-lowest < 62:
		for k := range mantissas {
			mantissas[k] <<= uint32(exponents[k] - lowest)
		}
		addInts(t, mantissas, 1<<(highest-lowest), weight, int(lowest))
	default:
		t.widen()
		for k, m := range mantissas {
			t.wides[k].add(m, weight, int(exponents[k]))
		}
	}
}

func (t *total) merge(o *total) {
	if o.wides == nil {
		addInts(t, o.ints, o.top, 1, o.exponent)
		return
	}
	t.widen()
	for k, w := range o.wides {
		t.wides[k].merge(w)
	}
}

// mean writes the values divided by weight to dst. It rounds each value before it divides, so the
// result does not depend on the tile's form.
func (t *total) mean(weight float64, dst []float64) {
	switch {
	case t.wides != nil:
		for k, w := range t.wides {
			dst[k] = w.float() / weight
		}
	case t.top == 0:
		clear(dst)
	default:
		divisor := math.Ldexp(weight, -t.exponent)
		dst = dst[:len(t.ints)]
		for k, x := range t.ints {
			dst[k] = float64(x) / divisor
		}
	}
}

// reduced writes the values to dst as multiples of the largest possible power of two. fits is
// false if they need more than 63 bits. If all are zero, it returns nil.
func (t *total) reduced(dst []int64) (q []int64, exponent int, fits bool) {
	// Negation keeps a number's lowest set bit, and t.ints always fit.
	var low int64
	for _, x := range t.ints {
		low |= x
	}
	union := wide{uint64(low & -low)}
	for _, w := range t.wides {
		abs, _ := w.abs()
		union = wide{union[0] | abs[0], union[1] | abs[1], union[2] | abs[2]}
	}
	zeros, length := union.span()
	switch {
	case length == 0:
		return nil, 0, true
	case length-zeros > 63:
		return nil, 0, false
	case t.wides != nil:
		for k, w := range t.wides {
			abs, sign := w.abs()
			dst[k] = sign * int64(abs.from(zeros))
		}
		return dst[:t.length], finestExponent + zeros, true
	case zeros == 0:
		return t.ints, t.exponent, true
	}
	for k, x := range t.ints {
		dst[k] = x >> uint(zeros)
	}
	return dst[:t.length], t.exponent + zeros, true
}
