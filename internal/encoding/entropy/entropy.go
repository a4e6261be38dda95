// Package entropy codes vectors of integers without loss, in few bits when most are zero or small.
// Quantised updates, differences of models, counts and histograms are such vectors.
//
//	b := entropy.Append(nil, v)
//	rest, err := entropy.Decode(w, b) // len(w) == len(v): the length is not in b
//
// A vector is cut into blocks, which know nothing of each other and begin at whole bytes. So it may
// be written and read in pieces, if all but the last have a multiple of Block integers. A block has
// the number of its non-zero integers, the runs of zeros before them, their signs, and their
// magnitudes. Runs and magnitudes are lists, each in the code that suits it. docs/internals/wire.md
// has the format.
//
// Append gives the same bytes for the same integers, on every processor and for both types. The
// encoding is not canonical: Decode also accepts a list in a code that Append would not choose.
// Identify a vector by its integers, or by the bytes that were signed.
package entropy

import (
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"
)

// Block is the number of integers in each block of a vector but the last.
const Block = 2048

// ErrCorrupt is the error for bytes that do not begin with a vector of the length and type.
var ErrCorrupt = errors.New("coded integers are corrupt or truncated")

// MaxEncodedLen is the most bytes that Append writes, and that Decode reads, for n integers of type
// T.
func MaxEncodedLen[T int32 | int64](n int) int {
	// An integer costs at most its own bits, and 11 more for the run before it.
	return n*(bitsOf[T]()/8+2) + 8*((n+Block-1)/Block)
}

func bitsOf[T int32 | int64]() int {
	if T(1)<<31 < 0 {
		return 32
	}
	return 64
}

// scratch is the memory for the lists of one block. It lives on the stack.
type scratch struct {
	runs, values [Block]uint64
	nested       [Block + 32]uint64 // each level of sparse lists has a third of the one above
}

// Append appends the encoding of v to dst.
func Append[T int32 | int64](dst []byte, v []T) []byte {
	var s scratch
	for ; len(v) > 0; v = v[min(Block, len(v)):] {
		dst = appendBlock(dst, v[:min(Block, len(v))], &s)
	}
	return dst
}

// Size is len(Append(nil, v)), in the memory of one block.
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
	n := splitRuns(v, s.runs[:], s.values[:])
	dst = binary.AppendUvarint(dst, uint64(n))
	if n == 0 {
		return dst
	}
	dst = slices.Grow(dst, MaxEncodedLen[T](len(v))+8)
	w := writer{buf: dst[:cap(dst)], offset: len(dst)}
	w.list(s.runs[:n], s.nested[:])
	w.signs(s.values[:n])
	w.list(s.values[:n], s.nested[:])
	return w.close()
}

// splitRuns finds the non-zero integers of v and the run of zeros before each, and returns their
// number. It may write to one more place than that, if v has it.
func splitRuns[T int32 | int64 | uint64](v []T, runs, values []uint64) (n int) {
	i := 0
	for ; i+4 <= len(v) && n+4 <= len(runs); i += 4 { // no jumps, which could not be predicted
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

// Decode fills dst from the front of b, and returns the rest of b. It allocates nothing, and its
// time follows len(dst). After an error dst is undefined.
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

// joinRuns puts the non-zero integers in their places. It reports whether they fit dst and T.
func joinRuns[T int32 | int64](dst []T, runs, values []uint64, signs *[Block / 32]uint32) bool {
	var at, union uint64
	values = values[:len(runs)]
	for i, run := range runs {
		if at += run; at >= uint64(len(dst)) { // no number of a list is near 2^64
			return false
		}
		minus := uint64(signs[uint(i)/32%(Block/32)] >> (uint(i) % 32) & 1)
		x := values[i] + 1 - minus // a negative integer is the complement of this
		union |= x
		dst[at] = T(x ^ -minus)
		at++
	}
	return bits.Len64(union) < bitsOf[T]()
}

// PaddedSize returns the size class that n bytes are padded to: n rounded up to four significant
// bits, and to a multiple of 32. So there are eight classes to an octave, and padding adds 4 % on
// average and at most an eighth to more than 256 bytes.
func PaddedSize(n int) int {
	unit := 1 << max(5, bits.Len(uint(n))-4)
	return (n + unit - 1) &^ (unit - 1)
}
