package fedavg

import (
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/entropy"
)

// In a coded payload, all integer lists are entropy-coded. The exact length would leak information
// about the node's data, so the payload is padded with zeros to one of a limited set of lengths,
// called size classes. The node's signature covers the padding.

// writeCoded writes a count and the entropy-coded integers.
func writeCoded[T int32 | int64](w *canon.Writer, v []T) {
	w.Uint(uint64(len(v)))
	w.Buf = entropy.Append(w.Buf, v)
}

// readCoded reads a list of at most maxN integers written by writeCoded. It returns nil for an
// empty list.
func readCoded(r *canon.Reader, maxN int) []int64 {
	n := wireFormat{coded: true}.readCount(r, maxN)
	if n == 0 {
		return nil
	}
	v := make([]int64, n)
	for block := range slices.Chunk(v, blockLength) {
		readBlocks(r, block)
	}
	return v
}

// readBlocks fills dst with the next integers of an entropy-coded list. The list is coded in
// fixed-size blocks, so dst must either hold a whole number of blocks or reach the end of the list.
func readBlocks[T int32 | int64](r *canon.Reader, dst []T) {
	b := r.Peek(entropy.MaxEncodedLen[T](len(dst)))
	if rest, err := entropy.Decode(dst, b); err != nil {
		r.Fail("%v", err)
	} else {
		r.Next(len(b) - len(rest))
	}
}

// writePadding pads a payload with zeros to the next allowed length (see entropy.PaddedSize).
func writePadding(w *canon.Writer) {
	w.Buf = append(w.Buf, make([]byte, entropy.PaddedSize(len(w.Buf))-len(w.Buf))...)
}

// readPadding reads and checks the padding that follows the first size bytes of a payload.
func readPadding(r *canon.Reader, size int) {
	for left := entropy.PaddedSize(size) - size; left > 0 && r.Err() == nil; left -= 4096 {
		if slices.ContainsFunc(r.Next(min(left, 4096)), func(b byte) bool { return b != 0 }) {
			r.Fail("the padding contains non-zero bytes")
		}
	}
}
