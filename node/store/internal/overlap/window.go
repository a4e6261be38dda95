package overlap

import "math/bits"

const (
	stretch = 64 // window length in rows
	// A window (a sequence of consecutive rows) is informative if at least this many of its rows
	// differ from the row before them. There are about 2^57 ways to arrange that many changes in a
	// window, so two informative windows are unlikely to be equal by coincidence.
	varied = 24
	base   = 0x9e3779b97f4a7c15
)

// window is a rolling hash of the most recent rows of a file (Karp and Rabin, 1987).
type window struct {
	rows    [stretch]uint64
	n       uint64
	hash    uint64
	leaving uint64 // multiplier of the oldest row in the hash
	changes uint64 // one bit per row; set if it differs from the preceding row
}

// add advances the window by one row and returns the window's hash. The second result is true if
// this window should be compared with the windows of other files.
//
// A window qualifies only if its rows differ enough (see the constant `varied`). A quarter of those
// windows are then selected by their hash, so that equal windows are selected in every file.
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
