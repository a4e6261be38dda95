package secagg

import "math/bits"

// Numbers are packed without gaps, lowest bit first, into little-endian words of 64 bits. Masked
// inputs are added as they lie, a word at a time, so a sum takes no more memory than one input.

// topBits returns words in which the top bit of every number is set.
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

// topsByWidth keeps the results of topBits.
type topsByWidth [65][]uint64

func (t *topsByWidth) of(c chunk) []uint64 {
	words := c.size() / 8
	if len(t[c.Bits]) < words {
		t[c.Bits] = topBits(c.Bits, words)
	}
	return t[c.Bits][:words]
}

// addPacked adds src to dst. With their top bits cleared, no number carries into the next. The top
// bits are then added without carry (Warren, Hacker's Delight, section 2-18).
func addPacked(dst, src []byte, tops []uint64) {
	var carry uint64
	for i, top := range tops {
		d := dst[8*i : 8*i+8 : 8*i+8]
		a, b := le.Uint64(d), le.Uint64(src[8*i:8*i+8:8*i+8])
		// Each word holds a top bit, so a carry that comes in cannot go out again.
		low, out := bits.Add64(a&^top, b&^top, 0)
		le.PutUint64(d, (low+carry)^(a^b)&top)
		carry = out
	}
}

// subPacked subtracts src from dst. With its top bit set, no number borrows from the next.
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

// padding returns the bits of a section's last word that belong to no number. They are zero.
func (s Section) padding() uint64 {
	used := uint(s.Length%64*s.Bits) % 64
	if used == 0 {
		return 0
	}
	return ^uint64(0) << used
}

// trim clears the padding of a packed section that is not empty.
func (s Section) trim(packed []byte) {
	last := packed[len(packed)-8:]
	le.PutUint64(last, le.Uint64(last)&^s.padding())
}

// signExtend returns the number whose low bits are those of v.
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

// pack writes the low bits of numbers to dst.
func (s Section) pack(dst []byte, numbers []int64) {
	var word uint64
	width, used := uint(s.Bits), uint(0)
	low := uint64(1)<<width - 1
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

// unpack reads numbers from an offset on.
func (s Section) unpack(dst []int64, packed []byte, offset int) {
	width := uint64(s.Bits)
	at := uint64(offset) * width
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
