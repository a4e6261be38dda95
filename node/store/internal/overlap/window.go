package overlap

import "math/bits"

const (
	stretch = 64 // window length in rows
	// A window is a sequence of consecutive rows. It is compared with other files only if at least
	// `varied` of its rows differ from the preceding row. Those rows can be placed in about 2^57
	// ways, so two such windows are unlikely to be equal by coincidence.
	varied = 24
	base   = 0x9e3779b97f4a7c15
)

// window is a rolling hash of the most recent rows of a file (Karp and Rabin, 1987).
type window struct {
	rows    [stretch]uint64
	n       uint64
	hash    uint64
	leaving uint64 // factor by which the oldest row is multiplied when it is removed from the hash
	changes uint64 // one bit per row; set if it differs from the preceding row
}

// add advances the window by one row and returns the window's hash. The second result is true if
// this window should be compared with the windows of other files.
//
// Windows with too many repeated rows are never compared (see the constant `varied`). Of the rest,
// a quarter are sampled. The sampling depends only on the hash, so every file makes the same choice
// for the same rows.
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
