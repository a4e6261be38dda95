// Package entropy losslessly compresses vectors of integers that are mostly zero or small. choir
// uses it for quantised updates, differences between models, counts and histograms.
//
//	b := entropy.Append(nil, v)
//	rest, err := entropy.Decode(w, b) // len(w) == len(v): the length is not in b
//
// A vector is split into independent, byte-aligned blocks. It can therefore be written and read in
// chunks, provided that the length of every chunk except the last is a multiple of Block. A block
// stores the number of its non-zero integers, the length of the run of zeros before each, their
// signs and their magnitudes. The list of runs and the list of magnitudes each use the code that
// suits them best. See proto/wire.md for the format.
//
// Append produces the same bytes for the same integers on every processor, for both int32 and
// int64. However, the encoding is not canonical: Decode also accepts a list in a code that Append
// would not choose. To identify a vector, use its integers or the bytes that were signed.
package entropy

import (
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"

	"choir.example/internal/encoding/raw"
)

// Block is the number of integers in each block of a vector. The last block may be shorter.
const Block = 2048

// ErrCorrupt is returned if the input does not start with a valid encoding of a vector of the
// requested length and type.
var ErrCorrupt = errors.New("the encoded integers are corrupt or truncated")

// MaxEncodedLen returns the maximum number of bytes that Append writes, and that Decode reads, for
// n integers of type T.
func MaxEncodedLen[T int32 | int64](n int) int {
	// An integer takes at most its own width, plus 11 bits for the run of zeros before it.
	return n*(bitsOf[T]()/8+2) + 8*((n+Block-1)/Block)
}

func bitsOf[T int32 | int64]() int {
	if T(1)<<31 < 0 {
		return 32
	}
	return 64
}

// scratch holds the temporary lists for one block. It is allocated on the stack.
type scratch struct {
	runs, values [Block]uint64
	// `nested` is working space for encoding a sparse list. Such a list is encoded recursively as
	// two shorter lists, each at most a third as long as the original.
	nested [Block + 32]uint64
}

// Append appends the encoding of v to dst.
func Append[T int32 | int64](dst []byte, v []T) []byte {
	var s scratch
	for ; len(v) > 0; v = v[min(Block, len(v)):] {
		dst = appendBlock(dst, v[:min(Block, len(v))], &s)
	}
	return dst
}

// Size returns len(Append(nil, v)), but needs memory for only one block.
func Size[T int32 | int64](v []T) (n int) {
	var s scratch
	var b []byte
	for ; len(v) > 0; v = v[min(Block, len(v)):] {
		b = appendBlock(b[:0], v[:min(Block, len(v))], &s)
		n += len(b)
	}
	return n
}

func appendBlock[T int32 | int64](dst []byte, v []T, s *scratch) []byte {
	if raw.IsZero(v) {
		return append(dst, 0)
	}
	n := splitRuns(v, s.runs[:], s.values[:])
	dst = binary.AppendUvarint(dst, uint64(n))
	dst = slices.Grow(dst, MaxEncodedLen[T](len(v))+8)
	w := writer{buf: dst[:cap(dst)], offset: len(dst)}
	w.list(s.runs[:n], s.nested[:])
	w.signs(s.values[:n])
	w.list(s.values[:n], s.nested[:])
	return w.close()
}

// splitRuns run-length encodes the zeros in v, and returns n, the number of non-zero integers. It
// stores the i-th non-zero integer in values[i], and the number of zeros directly before that
// integer in runs[i]. If v contains a zero, runs[n] may be overwritten too.
func splitRuns[T int32 | int64 | uint64](v []T, runs, values []uint64) (n int) {
	i := 0
	// Record the positions of the non-zero integers, examining four integers at a time. The loop
	// does not branch on whether an integer is zero, because the processor could not predict such a
	// branch.
	for ; i+4 <= len(v) && n+4 <= len(runs); i += 4 {
		four, places, at := v[i:i+4:i+4], runs[n:n+4:n+4], uint64(i)
		a := boolToInt(four[0] != 0)
		b := a + boolToInt(four[1] != 0)
		c := b + boolToInt(four[2] != 0)
		places[0], places[a&3], places[b&3], places[c&3] = at, at+1, at+2, at+3
		n += c + boolToInt(four[3] != 0)
	}
	for ; i < len(v); i++ {
		runs[n] = uint64(i)
		n += boolToInt(v[i] != 0)
	}
	next := uint64(0)
	for i, at := range runs[:n] {
		runs[i], values[i], next = at-next, uint64(v[at]), at+1
	}
	return n
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Decode fills dst from the start of b, and returns the rest of b. It does not allocate, and runs
// in time proportional to len(dst). After an error, the contents of dst are undefined.
func Decode[T int32 | int64](dst []T, b []byte) (rest []byte, err error) {
	var s scratch
	for ; len(dst) > 0; dst = dst[min(Block, len(dst)):] {
		block := dst[:min(Block, len(dst))]
		size, ok := decodeBlock(block, b[:min(len(b), MaxEncodedLen[T](len(block)))], &s)
		if !ok {
			return nil, ErrCorrupt
		}
		b = b[size:]
	}
	return b, nil
}

func decodeBlock[T int32 | int64](dst []T, b []byte, s *scratch) (size int, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(dst)) {
		return 0, false
	}
	clear(dst)
	if n == 0 {
		return size, true
	}
	r := reader{buf: b, bitOffset: 8 * uint(size)}
	runs, values := s.runs[:n], s.values[:n]
	r.list(runs, s.nested[:])
	var signs [Block / 32]uint32
	r.signs(signs[:], len(values))
	r.list(values, s.nested[:])
	size, ok = r.close()
	return size, ok && joinRuns(dst, runs, values, &signs)
}

// joinRuns is the inverse of splitRuns: it writes the non-zero integers to their positions in dst.
// It reports whether all positions are within dst and all values fit in T.
func joinRuns[T int32 | int64](dst []T, runs, values []uint64, signs *[Block / 32]uint32) bool {
	var at, union uint64
	values = values[:len(runs)]
	for i, run := range runs {
		// The addition cannot overflow, because reader.list returns run lengths far below 2^64.
		if at += run; at >= uint64(len(dst)) {
			return false
		}
		minus := uint64(signs[uint(i)/32%(Block/32)] >> (uint(i) % 32) & 1)
		// values[i] is the magnitude of the decoded integer, minus one. If the integer is positive,
		// x is the integer itself. If it is negative, x is its bitwise complement.
		x := values[i] + 1 - minus
		union |= x
		dst[at] = T(x ^ -minus)
		at++
	}
	return bits.Len64(union) < bitsOf[T]()
}

// PaddedSize returns the size class to which n bytes are padded: n rounded up to four significant
// bits, and to a multiple of 32. There are eight classes between consecutive powers of two. Above
// 256 bytes, padding adds 4% on average and at most one eighth.
func PaddedSize(n int) int {
	unit := 1 << max(5, bits.Len(uint(n))-4)
	return (n + unit - 1) &^ (unit - 1)
}
