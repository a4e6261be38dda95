package examples

import (
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/node/store"
)

// Coarse makes the reader select rows in whole cells. A cell is a fixed number of consecutive rows.
// The reader rounds the boundaries of windows, row limits and age bands (groups of rows of similar
// age) to cell boundaries. Two sums over the same table then cover either the same rows or differ
// by whole cells, so subtracting them does not isolate a single row.
//
// Cells are counted from the oldest row, so their boundaries do not move as rows arrive. The newest
// cell also includes any remaining rows.
func (r *Reader) Coarse() { r.coarse = true }

// cellRows is the number of rows per cell in each split. Larger cells would hide recent changes in
// the data of small nodes.
var cellRows = map[store.Part]int{store.Train: 40, store.Validation: 10, trainAndValidation: 50}

// inCells rounds a number of newest rows (wanted) so that the selection starts at a cell boundary.
// The all argument is the total number of rows. If no boundary lies between minRows and maxRows,
// inCells returns maxRows.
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

// inCells returns the selection that a coarse reader uses instead of s: the newest rows of the same
// split, rounded to a cell boundary.
func (s *rows) inCells(minRows, maxRows int) (*rows, error) {
	f := filter{part: s.part, from: earliest, until: noDeadline}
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

// coarseBandEnd returns the number of rows in the given age band and all newer bands. The all
// argument is the total number of rows. The sizes of the older bands depend only on the number of
// cells. The totals per band of a fixed set of nodes therefore do not reveal each node's exact row
// count.
func coarseBandEnd(part store.Part, all, band int) int {
	cells := all / cellRows[part]
	return all - (cells-shareOf(cells, review.BandEnd(band)))*cellRows[part]
}

// coarseBandStarts is like bandStarts, for the validation rows of a coarse reader. Its result is
// always exact rather than estimated from a sample.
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

// coarseAges returns the Ages of a table, given its total number of rows (all) and its number of
// new rows (recent). New rows are counted in whole cells. Otherwise, windows with different start
// times would reveal when each row arrived.
func coarseAges(all, recent int) (a Ages) {
	newer, cell := 0, cellRows[trainAndValidation]
	for band := range a.Bands {
		end := coarseBandEnd(trainAndValidation, all, band)
		a.Bands[band], newer = int64(end-newer), end
	}
	a.New = int64((all/cell - (all-recent)/cell) * cell)
	return a
}
