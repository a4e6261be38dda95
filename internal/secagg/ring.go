package secagg

import (
	"math/bits"
	"slices"
)

// Values are packed without gaps, lowest bit first, into little-endian 64-bit words. Masked inputs
// are added in packed form, one word at a time, so a sum needs no more memory than one input.

// topBits returns a bit mask that selects the top bit of every packed value. `width` is the number
// of bits per value, and `words` is the length of the mask in 64-bit words.
func topBits(width, words int) []uint64 {
	tops := make([]uint64, words)
	for at := width - 1; at < 64*min(words, width); at += width {
		tops[at/64] |= 1 << (at % 64)
	}
	for i := width; i < words; i++ {
		tops[i] = tops[i-width]
	}
	return tops
}

// topsByWidth caches the results of topBits by bit width.
type topsByWidth [65][]uint64

func (t *topsByWidth) of(c chunk) []uint64 {
	words := c.size() / 8
	if len(t[c.Bits]) < words {
		t[c.Bits] = topBits(c.Bits, words)
	}
	return t[c.Bits][:words]
}

// addPacked adds the packed values in src to those in dst. It first adds them with their top bits
// cleared, so that no value carries into the next. It then adds the top bits without carry (Warren,
// Hacker's Delight, section 2-18).
func addPacked(dst, src []byte, tops []uint64) {
	var carry uint64
	for i, top := range tops {
		d := dst[8*i : 8*i+8 : 8*i+8]
		a, b := le.Uint64(d), le.Uint64(src[8*i:8*i+8:8*i+8])
		// Adding the carry from the previous word afterwards cannot overflow this word. Every word
		// contains the top bit of at least one packed value. That bit is cleared in both operands,
		// so the carry stops there.
		low, out := bits.Add64(a&^top, b&^top, 0)
		le.PutUint64(d, (low+carry)^(a^b)&top)
		carry = out
	}
}

// subPacked subtracts the packed values in src from those in dst. It temporarily sets the top bit
// of each value in dst, so that no value borrows from its neighbour.
func subPacked(dst, src []byte, tops []uint64) {
	var borrow uint64
	for i, top := range tops {
		d := dst[8*i : 8*i+8 : 8*i+8]
		a, b := le.Uint64(d), le.Uint64(src[8*i:8*i+8:8*i+8])
		low, out := bits.Sub64(a|top, b&^top, 0)
		le.PutUint64(d, (low-borrow)^(a^^b)&top)
		borrow = out
	}
}

// padding returns a bit mask that selects the unused bits in the last 64-bit word of a packed
// section. These bits must be zero.
func (s Section) padding() uint64 {
	used := uint(s.Length%64*s.Bits) % 64
	if used == 0 {
		return 0
	}
	return ^uint64(0) << used
}

// trim clears the padding bits of a packed section, which must not be empty.
func (s Section) trim(packed []byte) {
	last := packed[len(packed)-8:]
	le.PutUint64(last, le.Uint64(last)&^s.padding())
}

// signExtend converts the low s.Bits bits of v to an int64, extending the sign if the section is
// signed.
func (s Section) signExtend(v uint64) int64 {
	spare := uint(64-s.Bits) & 63
	if s.Signed {
		return int64(v<<spare) >> spare
	}
	return int64(v << spare >> spare)
}

// fits reports whether all numbers fit in the section's bits.
func (s Section) fits(numbers []int64) bool {
	var lost int64
	for _, x := range numbers {
		lost |= x ^ s.signExtend(uint64(x))
	}
	return lost == 0
}

// pack packs the low s.Bits bits of each number into dst.
func (s Section) pack(dst []byte, numbers []int64) {
	var word uint64
	width, used := uint(s.Bits), uint(0)
	low := uint64(1)<<width - 1
	// Eight narrow values fill whole bytes, and four of them fit into a word at any offset in a byte.
	for width <= maxNarrow && len(numbers) >= 64 && len(dst) >= 8*int(width)+8 {
		for eight := range slices.Chunk(numbers[:64], 8) {
			first := packFour(eight[:4], width)
			second := packFour(eight[4:], width)
			le.PutUint64(dst, first)
			le.PutUint64(dst[width/2:], second<<(4*(width&1))|first>>(8*(width/2)&63))
			dst = dst[width:]
		}
		numbers = numbers[64:]
	}
	for _, x := range numbers {
		v := uint64(x) & low
		word |= v << (used & 63)
		if used += width; used >= 64 {
			le.PutUint64(dst, word)
			dst, used = dst[8:], used-64
			word = v >> (width - used)
		}
	}
	if used > 0 {
		le.PutUint64(dst, word)
	}
}

// maxNarrow is the greatest width that pack and unpack handle four values at a time.
const maxNarrow = 15

func packFour(x []int64, width uint) uint64 {
	width &= 15
	low := uint64(1)<<width - 1
	four := x[:4]
	return uint64(four[0])&low | uint64(four[1])&low<<width | uint64(four[2])&low<<(2*width) |
		uint64(four[3])&low<<(3*width)
}

// unpack fills dst with the values of a packed section, starting at index offset.
func (s Section) unpack(dst []int64, packed []byte, offset int) {
	width := uint64(s.Bits)
	at := uint64(offset) * width
	if s.Signed && width <= maxNarrow {
		w := width & 15
		spare := (64 - w) & 63
		for ; len(dst) >= 4 && at/8+8 <= uint64(len(packed)) && at%8 <= 4; dst = dst[4:] {
			four := le.Uint64(packed[at/8:]) >> (at % 8)
			dst[0] = int64(four<<spare) >> spare
			dst[1] = int64(four>>w<<spare) >> spare
			dst[2] = int64(four>>(2*w)<<spare) >> spare
			dst[3] = int64(four>>(3*w)<<spare) >> spare
			at += 4 * w
		}
	}
	for i := range dst {
		word, shift := at/64*8, at%64
		v := le.Uint64(packed[word:]) >> shift
		if shift+width > 64 {
			v |= le.Uint64(packed[word+8:]) << (64 - shift)
		}
		dst[i] = s.signExtend(v)
		at += width
	}
}
