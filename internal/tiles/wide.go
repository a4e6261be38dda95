package tiles

import (
	"math"
	"math/bits"
)

// wide is a 192-bit integer in two's complement, lowest word first. It counts multiples of
// 2^finestExponent. A weighted sum needs 90 bits for the fraction, 64 for the range and 36 for the
// total weight.
type wide [3]uint64

// add adds m × weight × 2^exponent, where the exponent is at least finestExponent.
func (w *wide) add(m int64, weight uint64, exponent int) {
	high, low := bits.Mul64(magnitude(m), weight)
	shift := uint(exponent - finestExponent)
	part := shift % 64
	term := wide{low << part, high<<part | low>>(64-part), high >> (64 - part)}
	for range shift / 64 {
		term = wide{0, term[0], term[1]}
	}
	if m < 0 {
		term = term.negated()
	}
	w.merge(term)
}

func (w *wide) merge(o wide) {
	var carry uint64
	w[0], carry = bits.Add64(w[0], o[0], 0)
	w[1], carry = bits.Add64(w[1], o[1], carry)
	w[2], _ = bits.Add64(w[2], o[2], carry)
}

func (w wide) negated() wide {
	inverse := wide{^w[0], ^w[1], ^w[2]}
	inverse.merge(wide{1})
	return inverse
}

// abs returns the magnitude, and the sign as 1 or -1.
func (w wide) abs() (_ wide, sign int64) {
	if int64(w[2]) < 0 {
		return w.negated(), -1
	}
	return w, 1
}

// span returns the number of zeros below the lowest set bit, and the position above the highest.
// Both are 0 for the value 0.
func (w wide) span() (zeros, length int) {
	for i, word := range w {
		if word == 0 {
			continue
		}
		if length == 0 {
			zeros = 64*i + bits.TrailingZeros64(word)
		}
		length = 64*i + bits.Len64(word)
	}
	return zeros, length
}

// from returns the 64 bits that start at the given position.
func (w wide) from(position int) uint64 {
	word := position / 64
	part := uint(position % 64)
	x := w[word] >> part
	if word < len(w)-1 {
		x |= w[word+1] << (64 - part)
	}
	return x
}

// float returns the nearest float64.
func (w wide) float() float64 {
	abs, sign := w.abs()
	zeros, length := abs.span()
	dropped := max(length-63, 0)
	kept := abs.from(dropped)
	if zeros < dropped {
		kept |= 1 // breaks a tie as the dropped bits would
	}
	return math.Ldexp(float64(sign*int64(kept)), dropped+finestExponent)
}
