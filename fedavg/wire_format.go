package fedavg

import (
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/entropy"
)

// wireFormat describes how a payload encodes its integers. The zero value writes every integer in
// whole bytes. See proto/wire.md for each format.
type wireFormat struct {
	sparse bool // zeros are omitted
	bits   int  // bits per coordinate; 0 means whole bytes
	coded  bool // integers are entropy-coded and padded; `sparse` and `bits` must then be unset
	tiled  bool // the update has tiles; `sparse` and `bits` must then be unset
}

// format returns the wire format that the update's fields select. It uses bit packing only if all
// coordinates fit in u.Bits bits and the result is shorter than whole bytes.
func (u *Update) format() wireFormat {
	if u.Support != nil {
		return wireFormat{sparse: true}
	}
	if u.Tiles != nil {
		return wireFormat{coded: u.Coded, tiled: true}
	}
	if u.Coded {
		return wireFormat{coded: true}
	}
	f := wireFormat{sparse: u.Sparse}
	if u.Bits < minBits || u.Bits > maxBits || u.Bits%8 == 0 {
		return f
	}
	saved := 0
	for _, v := range u.Vectors {
		width := entropy.Width(v)
		if width > u.Bits {
			return f
		}
		saved += len(v) * ((width+7)&^7 - u.Bits)
	}
	if saved > 0 {
		f.bits = u.Bits
	}
	return f
}

// Minimum and maximum width, in bits, of bit-packed coordinates.
const (
	minBits = 2
	maxBits = 23
)

// write writes the format markers that precede a payload's version.
func (f wireFormat) write(w *canon.Writer) {
	switch {
	case f.tiled && f.coded:
		w.Uint(versionCodedTiles)
	case f.tiled:
		w.Uint(versionTiles)
	case f.coded:
		w.Uint(versionCoded)
	}
	if f.bits > 0 {
		w.Uint(versionPacked)
		w.Uint(uint64(f.bits))
	}
	if f.sparse {
		w.Uint(versionSparse)
	}
}

// readFormat reads the format markers written by wireFormat.write.
func readFormat(r *canon.Reader) (f wireFormat) {
	takes := func(version byte) bool {
		next := r.Peek(1)
		return len(next) == 1 && next[0] == version && r.Next(1) != nil
	}
	switch {
	case takes(versionCodedTiles):
		return wireFormat{tiled: true, coded: true}
	case takes(versionTiles):
		return wireFormat{tiled: true}
	case takes(versionCoded):
		return wireFormat{coded: true}
	}
	if takes(versionPacked) {
		if bits := r.Uint(); bits < minBits || bits > maxBits {
			r.Fail("coordinates have %d bits; expected %d to %d", bits, minBits, maxBits)
		} else {
			f.bits = int(bits)
		}
	}
	f.sparse = takes(versionSparse)
	return f
}

func (f wireFormat) writeVectors(w *canon.Writer, u *Update) {
	if f.tiled {
		writeTiles(w, u.Tiles)
		return
	}
	vs := u.Vectors
	if f == (wireFormat{}) {
		writeVectors(w, vs)
		return
	}
	w.Uint(uint64(len(vs)))
	for i, v := range vs {
		if f.sparse {
			f.writeSparse(w, u, i)
		} else {
			f.writeValues(w, v)
		}
	}
}

// readVectors reads vectors written by writeVectors. In the sparse, bit-packed and entropy-coded
// formats, it accepts at most maxN coordinates in total.
// If `compact` is true, a single sparse vector is not expanded; see Update.Support.
func (f wireFormat) readVectors(r *canon.Reader, u *Update, maxN int, compact bool) {
	for n := readParts(r); len(u.Vectors) < n && r.Err() == nil; {
		var v []int32
		switch {
		case !f.sparse:
			v = f.readValues(r, maxN)
		case compact && n == 1 && f.bits == 0:
			v, u.Support = f.readSupport(r, maxN)
		default:
			v = f.readSparse(r, maxN)
		}
		u.Vectors, maxN = append(u.Vectors, v), max(0, maxN-len(v))
	}
}

// writeValues writes a count and the coordinates, which are entropy-coded, bit-packed or in whole
// bytes, depending on the format.
func (f wireFormat) writeValues(w *canon.Writer, v []int32) {
	switch {
	case f.coded:
		writeCoded(w, v)
	case f.bits > 0:
		w.Uint(uint64(len(v)))
		w.Buf = slices.Grow(w.Buf, entropy.FixedSize(len(v), f.bits)+suffixBytes)
		w.Buf = entropy.AppendFixed(w.Buf, v, f.bits)
	default:
		writeInts(w, v)
	}
}

// openValues returns a reader for coordinates written by writeValues. Two restrictions apply if the
// format is bit-packed or entropy-coded. The list may have at most maxN coordinates, and every read
// except the last must be for exactly blockLength coordinates.
func (f wireFormat) openValues(r *canon.Reader, maxN int) *intReader[int32] {
	if !f.coded && f.bits == 0 {
		return newIntReader[int32](r)
	}
	return &intReader[int32]{r: r, length: f.readCount(r, maxN), decode: func(block []int32) uint64 {
		if f.coded {
			readBlocks(r, block)
		} else if body := r.Next(entropy.FixedSize(len(block), f.bits)); body != nil {
			if err := entropy.DecodeFixed(block, body, f.bits); err != nil {
				r.Fail("%v", err)
			}
		}
		return 1<<(entropy.Width(block)-1) - 1
	}}
}

// readValues reads all coordinates written by writeValues. It returns nil for an empty list.
func (f wireFormat) readValues(r *canon.Reader, maxN int) []int32 {
	from := f.openValues(r, maxN)
	if from.length == 0 {
		return nil
	}
	v := make([]int32, from.length)
	for block := range slices.Chunk(v, blockLength) {
		from.next(block)
	}
	return v
}

// readCount reads the length of a bit-packed or entropy-coded list. It rejects a length that
// exceeds maxN or that the remaining input cannot hold.
func (f wireFormat) readCount(r *canon.Reader, maxN int) int {
	n := r.Uint()
	if n > uint64(maxN) {
		r.Fail("got %d integers; expected at most %d", n, maxN)
	} else if max(int(n)/entropy.Block, entropy.FixedSize(int(n), f.bits)) > r.Left() {
		r.Fail("count %d is too large for the remaining input", n)
	}
	if r.Err() != nil {
		return 0
	}
	return int(n)
}

func (f wireFormat) writeScalars(w *canon.Writer, u *Update) {
	if f.sparse && len(u.Vectors) == 0 {
		writeSparseScalars(w, u.Scalars)
	} else {
		f.writeCounts(w, u.Scalars)
	}
}

// readScalars reads scalars written by writeScalars. `vectors` is the number of vectors in the
// payload. The scalars use the sparse encoding if the format is sparse and the payload has no
// vectors.
func (f wireFormat) readScalars(r *canon.Reader, vectors, maxN int) []int64 {
	if f.sparse && vectors == 0 {
		return readSparseScalars(r, maxN)
	}
	return f.countsReader(min(maxN, maxScalars))(r)
}

// writeCounts writes a list of 64-bit integers, entropy-coded if the format requires it. It is used
// for an update's scalars, and for the histograms and metric sums of its evaluations.
func (f wireFormat) writeCounts(w *canon.Writer, v []int64) {
	if f.coded {
		writeCoded(w, v)
	} else {
		writeInts(w, v)
	}
}

// countsReader returns a function that reads a list written by writeCounts. The function decodes at
// most maxN entropy-coded integers in total, across all calls.
func (f wireFormat) countsReader(maxN int) func(*canon.Reader) []int64 {
	if !f.coded {
		return readInts[int64]
	}
	return func(r *canon.Reader) []int64 {
		v := readCoded(r, maxN)
		maxN -= len(v)
		return v
	}
}
