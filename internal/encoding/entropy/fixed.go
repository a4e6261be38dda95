package entropy

import (
	"math/bits"
	"slices"
)

// Width returns the fewest bits that hold each of v in two's complement.
func Width(v []int32) int {
	var union uint32 // of the places where a bit differs from the one below it
	for ; len(v) >= 4; v = v[4:] {
		union |= uint32((v[0] ^ v[0]<<1) | (v[1] ^ v[1]<<1) | (v[2] ^ v[2]<<1) | (v[3] ^ v[3]<<1))
	}
	for _, x := range v {
		union |= uint32(x ^ x<<1)
	}
	return bits.Len32(union | 1)
}

// FixedSize is the number of bytes that n integers of a width take.
func FixedSize(n, width int) int { return int((int64(n)*int64(width) + 7) / 8) }

// AppendFixed appends the integers in two's complement at a width from Width(v) to 32 bits, and
// fills the last byte with zeros. A vector may be written and read in pieces, if all but the last
// have a multiple of 8 integers.
func AppendFixed(dst []byte, v []int32, width int) []byte {
	dst = slices.Grow(dst, FixedSize(len(v), width)+8)
	w, mask := writer{buf: dst[:cap(dst)], offset: len(dst)}, uint64(1)<<width-1
	for _, x := range v {
		w.writeBits(uint64(x)&mask, uint(width))
	}
	return w.close()
}

// DecodeFixed fills dst from all of b, which AppendFixed wrote.
func DecodeFixed(dst []int32, b []byte, width int) error {
	r, shift := reader{buf: b}, uint(64-width)&63
	for i := range dst {
		dst[i] = int32(int64(r.peek()<<shift) >> shift)
		r.bitOffset += uint(width)
	}
	if size, ok := r.close(); !ok || size != len(b) {
		return ErrCorrupt
	}
	return nil
}
