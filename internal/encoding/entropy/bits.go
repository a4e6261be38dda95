package entropy

import (
	"encoding/binary"
	"math/bits"
)

// maxBitsPerCall is the most bits that are written or read at once.
const maxBitsPerCall = 56

// writer writes bits, the lowest of each byte first. Its buffer has eight bytes to spare.
type writer struct {
	buf     []byte
	offset  int    // bytes that are complete
	pending uint64 // bits of the next byte
	n       uint   // their number
}

// writeBits writes x, which has at most n ≤ word bits.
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

// signs writes whether any of the non-zero integers is negative, and if so a bit for each. It
// leaves their magnitudes, less one.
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

// close fills the last byte with zeros, and returns all bytes.
func (w *writer) close() []byte { return w.buf[:w.offset+int(w.n+7)/8] }

// reader reads what a writer wrote. Beyond the end it reads zeros, and close reports that.
type reader struct {
	buf       []byte
	bitOffset uint // in bits
	corrupt   bool
}

// peek returns at least the next word bits.
func (r *reader) peek() uint64 {
	if i := r.bitOffset / 8; i+8 <= uint(len(r.buf)) {
		return binary.LittleEndian.Uint64(r.buf[i:]) >> (r.bitOffset % 8)
	}
	var last [8]byte
	copy(last[:], r.buf[min(r.bitOffset/8, uint(len(r.buf))):])
	return binary.LittleEndian.Uint64(last[:]) >> (r.bitOffset % 8)
}

// readBits reads n ≤ word bits.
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

// signs reads the signs of n integers into dst, which is zero.
func (r *reader) signs(dst []uint32, n int) {
	if r.readBits(1) == 0 {
		return
	}
	for from := 0; from < n; from += 32 {
		dst[from/32] = uint32(r.readBits(uint(min(32, n-from))))
	}
}

// close returns the number of bytes that were read, and whether they were there and in order.
func (r *reader) close() (size int, ok bool) {
	ok = r.readBits(-r.bitOffset%8) == 0
	return int(r.bitOffset / 8), ok && !r.corrupt && r.bitOffset <= 8*uint(len(r.buf))
}
