package fedavg

import (
	"slices"

	"choir.example/internal/encoding/canon"
)

// A sparse vector is encoded as its length, the lengths of its runs, and its values without the
// zeros. Runs of zeros and of other values take turns, zeros first. Only the first run may be
// empty, and zeros at the end have no run. So each vector has one encoding.

// maxCoordinates bounds the sparse and coded vectors of a payload whose shape is not known.
const maxCoordinates = 1 << 28

// encodeRuns returns the lengths of a vector's runs, and its values without the zeros.
func encodeRuns(v []int32) (runs, values []int32) {
	for {
		zeros := slices.IndexFunc(v, func(q int32) bool { return q != 0 })
		if zeros < 0 {
			return runs, values
		}
		v = v[zeros:]
		n := slices.Index(v, 0)
		if n < 0 {
			n = len(v)
		}
		runs, values, v = append(runs, int32(zeros), int32(n)), append(values, v[:n]...), v[n:]
	}
}

func (f wireFormat) writeSparse(w *canon.Writer, v []int32) {
	runs, values := encodeRuns(v)
	w.Uint(uint64(len(v)))
	writeInts(w, runs)
	f.writeValues(w, values)
}

// readSparse reads what writeSparse wrote, up to maxN coordinates.
func (f wireFormat) readSparse(r *canon.Reader, maxN int) []int32 {
	length := r.Uint()
	if length > uint64(maxN) {
		r.Fail("a sparse vector of %d coordinates, want at most %d", length, maxN)
	}
	runs, values := readInts[int32](r), f.readValues(r, maxN)
	if !validRuns(int64(length), runs, values) {
		r.Fail("the runs of a sparse vector do not fit its length and values")
	}
	if r.Err() != nil {
		return nil
	}
	v := make([]int32, length)
	for rest := v; len(runs) > 0; runs = runs[2:] {
		copy(rest[runs[0]:], values[:runs[1]])
		rest, values = rest[runs[0]+runs[1]:], values[runs[1]:]
	}
	return v
}

// validRuns reports whether encodeRuns returns these runs and values for a vector of the length.
func validRuns(length int64, runs, values []int32) bool {
	var sums [2]int64
	for i, n := range runs {
		if n < 0 || n == 0 && i > 0 {
			return false
		}
		sums[i%2] += int64(n)
	}
	return len(runs)%2 == 0 && sums[0]+sums[1] <= length && sums[1] == int64(len(values)) &&
		!slices.Contains(values, 0)
}

// A sparse update without vectors, such as histograms, has sparse scalars: their number, and then
// a varint for each. A 0 stands for a whole run of zeros, whose length follows it.

// maxScalars bounds sparse and coded scalars. The histograms of the widest schema have half as
// many.
const maxScalars = 1 << 24

func writeSparseScalars(w *canon.Writer, v []int64) {
	w.Uint(uint64(len(v)))
	for len(v) > 0 {
		w.Int(v[0])
		n := 1
		if v[0] == 0 {
			for n < len(v) && v[n] == 0 {
				n++
			}
			w.Uint(uint64(n))
		}
		v = v[n:]
	}
}

// readSparseScalars reads what writeSparseScalars wrote, up to maxN scalars.
func readSparseScalars(r *canon.Reader, maxN int) []int64 {
	length := r.Uint()
	if maxN = min(maxN, maxScalars); length > uint64(maxN) {
		r.Fail("%d sparse scalars, want at most %d", length, maxN)
	}
	if length == 0 || r.Err() != nil {
		return nil
	}
	v := make([]int64, length)
	for at := uint64(0); at < length && r.Err() == nil; {
		n := uint64(1)
		if v[at] = r.Int(); v[at] == 0 {
			if n = r.Uint(); n == 0 || n > length-at || at > 0 && v[at-1] == 0 {
				r.Fail("a run of zeros is empty, too long or split")
			}
		}
		at += n
	}
	return v
}
