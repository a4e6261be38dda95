package fedavg

import (
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/entropy"
)

// wireFormat says how a payload writes its integers. The zero format has all of them, in whole
// bytes. docs/internals/wire.md describes each.
type wireFormat struct {
	sparse bool // without zeros
	bits   int  // of each coordinate; 0 for whole bytes
	coded  bool // entropy-coded and padded; then neither of the above
}

// format returns the format that the update asks for. It packs bits only if that is shorter than
// whole bytes, and if they hold the vectors.
func (u *Update) format() wireFormat {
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

// The widths that a payload may pack coordinates at.
const (
	minBits = 2
	maxBits = 23
)

// write writes what comes before a payload's version.
func (f wireFormat) write(w *canon.Writer) {
	if f.coded {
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

// readFormat reads what wireFormat.write wrote.
func readFormat(r *canon.Reader) (f wireFormat) {
	takes := func(version byte) bool {
		next := r.Peek(1)
		return len(next) == 1 && next[0] == version && r.Next(1) != nil
	}
	if f.coded = takes(versionCoded); f.coded {
		return f
	}
	if takes(versionPacked) {
		if bits := r.Uint(); bits < minBits || bits > maxBits {
			r.Fail("coordinates of %d bits, want %d to %d", bits, minBits, maxBits)
		} else {
			f.bits = int(bits)
		}
	}
	f.sparse = takes(versionSparse)
	return f
}

func (f wireFormat) writeVectors(w *canon.Writer, vs [][]int32) {
	if f == (wireFormat{}) {
		writeVectors(w, vs)
		return
	}
	w.Uint(uint64(len(vs)))
	for _, v := range vs {
		if f.sparse {
			f.writeSparse(w, v)
		} else {
			f.writeValues(w, v)
		}
	}
}

// readVectors reads what writeVectors wrote. Those with more coordinates than bytes have at most
// maxN coordinates in all.
func (f wireFormat) readVectors(r *canon.Reader, maxN int) (vs [][]int32) {
	for n := readParts(r); len(vs) < n && r.Err() == nil; {
		read := f.readValues
		if f.sparse {
			read = f.readSparse
		}
		v := read(r, maxN)
		vs, maxN = append(vs, v), max(0, maxN-len(v))
	}
	return vs
}

// writeValues writes a count, and coordinates: coded, in the format's bits, or in whole bytes.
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

// openValues begins to read what writeValues wrote. Unless they are in whole bytes, there are at
// most maxN coordinates, and each block but the last must have blockLength of them.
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

// readValues reads all that writeValues wrote. An empty slice comes back as nil.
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

// readCount reads the number of packed or coded integers. It refuses more than maxN, and more than
// the input holds.
func (f wireFormat) readCount(r *canon.Reader, maxN int) int {
	n := r.Uint()
	if n > uint64(maxN) {
		r.Fail("%d integers, want at most %d", n, maxN)
	} else if max(int(n)/entropy.Block, entropy.FixedSize(int(n), f.bits)) > r.Left() {
		r.Fail("count %d is more than the input holds", n)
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

// readScalars reads what writeScalars wrote after a number of vectors.
func (f wireFormat) readScalars(r *canon.Reader, vectors, maxN int) []int64 {
	if f.sparse && vectors == 0 {
		return readSparseScalars(r, maxN)
	}
	return f.countsReader(min(maxN, maxScalars))(r)
}

// writeCounts writes scalars, or a histogram or the further sums of an evaluation.
func (f wireFormat) writeCounts(w *canon.Writer, v []int64) {
	if f.coded {
		writeCoded(w, v)
	} else {
		writeInts(w, v)
	}
}

// countsReader returns a reader of what writeCounts wrote. It decodes at most maxN entropy-coded
// integers in all its calls.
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
