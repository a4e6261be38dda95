package overlap

import "math/bits"

const (
	stretch = 64 // rows
	// A stretch tells something if so many of its rows differ from the one before. There are 2^57
	// ways to choose them.
	varied = 24
	base   = 0x9e3779b97f4a7c15
)

// window hashes the last rows of a file (Karp and Rabin, 1987).
type window struct {
	rows    [stretch]uint64
	n       uint64
	hash    uint64
	leaving uint64 // factor of the row that leaves next
	changes uint64 // a bit for each row that differs from the one before
}

// add moves the window on by a row, and returns its hash. That is telling for one in four of the
// varied stretches, and for the same ones in every file.
func (w *window) add(row uint64) (hash uint64, telling bool) {
	if w.n == 0 {
		w.leaving = 1
	}
	if w.n < stretch {
		w.leaving *= base
	}
	w.changes <<= 1
	if row != w.rows[(w.n+stretch-1)%stretch] {
		w.changes |= 1
	}
	at := &w.rows[w.n%stretch]
	w.hash, *at = w.hash*base+row-*at*w.leaving, row
	w.n++
	return w.hash, w.n >= stretch && w.hash>>62 == 0 && bits.OnesCount64(w.changes<<1) >= varied
}
