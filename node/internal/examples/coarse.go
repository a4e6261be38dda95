package examples

import (
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/node/store"
)

// Coarse makes the reader round the boundaries of windows, age bands and row limits to cells, which
// are fixed-size runs of consecutive rows. Two sums over the same table then cover either the same
// rows or differ by whole cells, so subtracting them does not isolate a single row.
//
// Cells are counted from the oldest row, so their boundaries do not move as rows arrive. The newest
// cell also includes any remaining rows.
func (r *Reader) Coarse() { r.coarse = true }

// cellRows is the number of rows per cell in each split. Larger cells would hide recent changes in
// the data of small nodes.
var cellRows = map[store.Part]int{store.Train: 40, store.Validation: 10, trainAndValidation: 50}

// inCells rounds wanted, a number of newest rows out of all, to a cell boundary. If no boundary
// lies between minRows and maxRows, it returns maxRows regardless of wanted.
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

// coarseBandEnd returns how many of all rows are in the given age band or a newer one. The sizes of
// the older bands depend only on the number of cells, so the band totals of a fixed set do not
// reveal its members' exact row counts.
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

// coarseAges returns the Ages of a table with all rows, of which recent are new. New rows are
// counted in whole cells; otherwise, windows with different start times would reveal when each row
// arrived.
func coarseAges(all, recent int) (a Ages) {
	newer, cell := 0, cellRows[trainAndValidation]
	for band := range a.Bands {
		end := coarseBandEnd(trainAndValidation, all, band)
		a.Bands[band], newer = int64(end-newer), end
	}
	a.New = int64((all/cell - (all-recent)/cell) * cell)
	return a
}
