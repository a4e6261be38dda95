package examples

import (
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/node/store"
)

// Coarse makes the reader select rows in fixed-size groups of consecutive rows, called cells. The
// boundaries of windows, row limits and age bands (groups of rows of similar age) are rounded to
// cell boundaries. This protects privacy: two sums over the same table differ only by whole cells,
// so subtracting them does not isolate a single row.
//
// Cells are counted from the oldest row, so their boundaries do not move as rows arrive. The newest
// cell also includes any remaining rows.
func (r *Reader) Coarse() { r.coarse = true }

// cellRows is the number of rows per cell in each split. A cell is a group of consecutive rows that
// are always selected together (see Reader.Coarse). Larger cells would hide recent changes in the
// data of small nodes.
var cellRows = map[store.Part]int{store.Train: 40, store.Validation: 10, trainAndValidation: 50}

// inCells returns how many of the newest rows to select, so that the selection consists of whole
// cells. A cell is a fixed-size group of rows (see Reader.Coarse). `wanted` is the number before
// rounding, and `all` is the total number of rows. If no rounded number lies between minRows and
// maxRows, the result is maxRows.
func inCells(part store.Part, all, wanted, minRows, maxRows int) int {
	cell := cellRows[part]
	minRows = max(minRows, cell)
	n := all - max(all-max(wanted, minRows), 0)/cell*cell
	if n <= maxRows {
		return n
	}
	if n -= (n - maxRows + cell - 1) / cell * cell; n < minRows {
		return maxRows
	}
	return n
}

// inCells rounds the selection s, which consists of the newest rows, to whole cells and returns the
// new selection. A cell is a fixed-size group of rows (see Reader.Coarse).
func (s *rows) inCells(minRows, maxRows int) (*rows, error) {
	f := filter{part: s.part, from: earliest, to: s.to, until: noDeadline}
	all, err := s.count(f)
	if err != nil {
		return nil, err
	}
	n := inCells(s.part, all.n, s.n, minRows, maxRows)
	if n == all.n {
		return all, nil
	}
	if f.from, err = all.nth(n); err != nil {
		return nil, err
	}
	return s.count(f)
}

// coarseBandEnd returns the total number of rows in the given age band and in all newer age bands.
// `all` is the number of rows of any age.
//
// The result is rounded to fixed-size groups of rows (see Reader.Coarse). Exact band sizes could
// reveal each node's row count, even when summed over a fixed set of nodes.
func coarseBandEnd(part store.Part, all, band int) int {
	cells := all / cellRows[part]
	return all - (cells-shareOf(cells, review.BandEnd(band)))*cellRows[part]
}

// coarseBandStarts divides the validation rows into age bands (groups of rows of similar age), and
// returns the timestamp at which each band starts. Unlike bandStarts, it never estimates the
// boundaries from a sample, and it rounds them to fixed-size groups of rows (see Reader.Coarse).
func (r *Reader) coarseBandStarts() ([]stamp, error) {
	all, err := r.count(filter{part: store.Validation, from: earliest, until: noDeadline})
	if err != nil {
		return nil, err
	}
	m, err := all.sample(earliest, latest)
	starts := slices.Repeat([]stamp{earliest}, review.Bands)
	for band := 0; band < review.Bands && err == nil; band++ {
		switch n := coarseBandEnd(store.Validation, all.n, band); {
		case n == all.n:
		case len(m.stamps) == all.n:
			starts[band] = m.stamps[n-1]
		default:
			starts[band], err = all.nth(n)
		}
	}
	return starts, err
}

// coarseAges returns the number of rows in each age band of a table, and the number of new rows.
// `all` is the exact total, and `recent` is the exact number of new rows.
//
// The results are rounded to fixed-size groups of rows (see Reader.Coarse). Without rounding, the
// coordinators could learn when each row arrived by repeatedly asking for the number of rows since
// different times.
func coarseAges(all, recent int) (a Ages) {
	newer, cell := 0, cellRows[trainAndValidation]
	for band := range a.Bands {
		end := coarseBandEnd(trainAndValidation, all, band)
		a.Bands[band], newer = int64(end-newer), end
	}
	a.New = int64((all/cell - (all-recent)/cell) * cell)
	return a
}
