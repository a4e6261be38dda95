package fedavg

import (
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/sparse"
)

// A sparse vector is encoded as its length, its run lengths and its non-zero values. Runs of zeros
// alternate with runs of non-zero values, starting with zeros. Only the first run may be empty, and
// trailing zeros have no run. Each vector therefore has exactly one encoding.

// maxCoordinates limits the total length of the sparse or entropy-coded vectors of a payload whose
// shape is unknown.
const maxCoordinates = 1 << 28

// encodeRuns returns a vector's run lengths and its non-zero values.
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

// runs returns the run lengths and the non-zero values of vector i.
func (u *Update) runs(i int) (runs, values []int32) {
	if u.Support == nil {
		return encodeRuns(u.Vectors[i])
	}
	var end int32 // of the latest run
	for k, at := range u.Support.Indexes {
		x := u.Vectors[i][k]
		if x == 0 {
			continue
		}
		if at > end || runs == nil {
			runs = append(runs, at-end, 0)
		}
		runs[len(runs)-1]++
		values, end = append(values, x), at+1
	}
	return runs, values
}

func (f wireFormat) writeSparse(w *canon.Writer, u *Update, i int) {
	runs, values := u.runs(i)
	w.Uint(uint64(u.length(i)))
	writeInts(w, runs)
	f.writeValues(w, values)
}

// readRuns reads a vector of at most maxN coordinates written by writeSparse.
func (f wireFormat) readRuns(r *canon.Reader, maxN int) (_ int, runs, values []int32) {
	length := r.Uint()
	if length > uint64(maxN) {
		r.Fail("a sparse vector has %d coordinates; expected at most %d", length, maxN)
	}
	runs, values = readInts[int32](r), f.readValues(r, maxN)
	if !validRuns(int64(length), runs, values) {
		r.Fail("the run-length encoding of a sparse vector is inconsistent with the vector's length " +
			"and values")
	}
	if r.Err() != nil {
		return 0, nil, nil
	}
	return int(length), runs, values
}

// readSparse is like readRuns, but returns the whole vector.
func (f wireFormat) readSparse(r *canon.Reader, maxN int) []int32 {
	length, runs, values := f.readRuns(r, maxN)
	v := make([]int32, length)
	for rest := v; len(runs) > 0; runs = runs[2:] {
		copy(rest[runs[0]:], values[:runs[1]])
		rest, values = rest[runs[0]+runs[1]:], values[runs[1]:]
	}
	return v
}

// readSupport is like readRuns, but returns the non-zero values and their positions.
func (f wireFormat) readSupport(r *canon.Reader, maxN int) ([]int32, *sparse.Support) {
	length, runs, values := f.readRuns(r, maxN)
	indexes := make([]int32, 0, len(values))
	for at := int32(0); len(runs) > 0; runs = runs[2:] {
		at += runs[0]
		for range runs[1] {
			indexes, at = append(indexes, at), at+1
		}
	}
	return values, &sparse.Support{Len: length, Indexes: indexes}
}

// validRuns reports whether runs and values are a possible result of encodeRuns for a vector of the
// given length.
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

// If a sparse update has no vectors, its list of scalars is encoded sparsely. This applies to
// histograms, for example. The encoding starts with the number of scalars. Each non-zero scalar is
// then written as a varint, and each run of zeros as a single 0 followed by the run's length.

// maxScalars limits the number of sparse or entropy-coded scalars. It is twice the number needed
// for the histograms of the widest allowed schema.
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

// readSparseScalars reads at most maxN scalars written by writeSparseScalars.
func readSparseScalars(r *canon.Reader, maxN int) []int64 {
	length := r.Uint()
	if maxN = min(maxN, maxScalars); length > uint64(maxN) {
		r.Fail("got %d sparse scalars; expected at most %d", length, maxN)
	}
	if length == 0 || r.Err() != nil {
		return nil
	}
	v := make([]int64, length)
	for at := uint64(0); at < length && r.Err() == nil; {
		n := uint64(1)
		if v[at] = r.Int(); v[at] == 0 {
			if n = r.Uint(); n == 0 || n > length-at || at > 0 && v[at-1] == 0 {
				r.Fail("a run of zeros is empty, is too long or directly follows another run of zeros")
			}
		}
		at += n
	}
	return v
}
