package entropy

import (
	"math/bits"
	"slices"

	"choir.example/internal/encoding/raw"
)

// Width returns the minimum number of bits that holds every value of v in two's complement.
func Width(v []int32) int {
	// Bit i of `union` is set if any value has different bits at positions i and i-1. The highest
	// set bit of `union` is therefore at the position of the widest value's sign bit.
	var union uint32
	for part := range slices.Chunk(v, 1024) {
		if raw.IsZero(part) { // common in histograms
			continue
		}
		for ; len(part) >= 4; part = part[4:] {
			a, b, c, d := part[0], part[1], part[2], part[3]
			union |= uint32((a ^ a<<1) | (b ^ b<<1) | (c ^ c<<1) | (d ^ d<<1))
		}
		for _, x := range part {
			union |= uint32(x ^ x<<1)
		}
	}
	return bits.Len32(union | 1)
}

// FixedSize returns the number of bytes needed for n integers of width bits each.
func FixedSize(n, width int) int { return int((int64(n)*int64(width) + 7) / 8) }

// AppendFixed appends the integers in two's complement, using width bits for each, and pads the
// last byte with zeros. width must be between Width(v) and 32. A vector can be written and read in
// chunks, provided that the length of every chunk except the last is a multiple of 8.
func AppendFixed(dst []byte, v []int32, width int) []byte {
	dst = slices.Grow(dst, FixedSize(len(v), width)+8)
	w, mask := writer{buf: dst[:cap(dst)], offset: len(dst)}, uint64(1)<<width-1
	for _, x := range v {
		w.writeBits(uint64(x)&mask, uint(width))
	}
	return w.close()
}

// DecodeFixed fills dst with integers written by AppendFixed. It returns ErrCorrupt unless b holds
// exactly len(dst) integers.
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
