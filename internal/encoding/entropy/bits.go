package entropy

import (
	"encoding/binary"
	"math/bits"
)

// maxBitsPerCall is the maximum number of bits that are written or read at once.
const maxBitsPerCall = 56

// writer writes a bit stream, least significant bit first. buf must have eight spare bytes at its
// end.
type writer struct {
	buf     []byte
	offset  int    // number of complete bytes
	pending uint64 // bits of the incomplete last byte
	n       uint   // number of pending bits
}

// writeBits writes x in n bits. x must fit in n bits, and n must be at most maxBitsPerCall.
func (w *writer) writeBits(x uint64, n uint) {
	x, n = w.pending|x<<(w.n&7), w.n+n
	binary.LittleEndian.PutUint64(w.buf[w.offset:], x)
	w.offset, w.pending, w.n = w.offset+int(n/8), x>>(n&56), n%8
}

// unary writes n zeros and a one.
func (w *writer) unary(n uint64) {
	for ; n >= maxBitsPerCall; n -= maxBitsPerCall {
		w.writeBits(0, maxBitsPerCall)
	}
	w.writeBits(1<<n, uint(n)+1)
}

// signs writes the signs of the given non-zero values. It first writes one bit that is 1 if any
// value is negative. Only in that case does it also write a sign bit for each value. As a side
// effect, it replaces each value in the slice with its magnitude minus one.
func (w *writer) signs(values []uint64) {
	var signs [Block / 32]uint64
	var union uint64
	for from := 0; from < len(values); from += 32 {
		var set uint64
		part := values[from:min(from+32, len(values))]
		for i := len(part) - 1; i >= 0; i-- {
			minus := part[i] >> 63
			set, part[i] = set*2+minus, part[i]^-minus+minus-1
		}
		signs[from/32], union = set, union|set
	}
	w.writeBits(min(union, 1), 1)
	for from := 0; from < len(values) && union != 0; from += 32 {
		w.writeBits(signs[from/32], uint(min(32, len(values)-from)))
	}
}

// close pads the last byte with zeros and returns all bytes written.
func (w *writer) close() []byte { return w.buf[:w.offset+int(w.n+7)/8] }

// reader reads a bit stream written by writer. Reading past the end yields zeros, and makes close
// report a failure.
type reader struct {
	buf       []byte
	bitOffset uint // position of the next bit
	corrupt   bool
}

// peek returns at least the next maxBitsPerCall bits without consuming them.
func (r *reader) peek() uint64 {
	if i := r.bitOffset / 8; i+8 <= uint(len(r.buf)) {
		return binary.LittleEndian.Uint64(r.buf[i:]) >> (r.bitOffset % 8)
	}
	var last [8]byte
	copy(last[:], r.buf[min(r.bitOffset/8, uint(len(r.buf))):])
	return binary.LittleEndian.Uint64(last[:]) >> (r.bitOffset % 8)
}

// readBits reads n bits, where n is at most maxBitsPerCall.
func (r *reader) readBits(n uint) uint64 {
	x := r.peek() & (1<<(n&63) - 1)
	r.bitOffset += n
	return x
}

func (r *reader) unary() (n uint64) {
	for r.bitOffset < 8*uint(len(r.buf)) {
		if zeros := uint(bits.TrailingZeros64(r.peek())); zeros < maxBitsPerCall {
			r.bitOffset += zeros + 1
			return n + uint64(zeros)
		}
		r.bitOffset, n = r.bitOffset+maxBitsPerCall, n+maxBitsPerCall
	}
	r.corrupt = true
	return 0
}

// signs reads the sign bits of n integers into dst, which must be zeroed.
func (r *reader) signs(dst []uint32, n int) {
	if r.readBits(1) == 0 {
		return
	}
	for from := 0; from < n; from += 32 {
		dst[from/32] = uint32(r.readBits(uint(min(32, n-from))))
	}
}

// close returns the number of bytes read. ok is false if the input was corrupt or truncated, or if
// its padding bits were not zero.
func (r *reader) close() (size int, ok bool) {
	ok = r.readBits(-r.bitOffset%8) == 0
	return int(r.bitOffset / 8), ok && !r.corrupt && r.bitOffset <= 8*uint(len(r.buf))
}
