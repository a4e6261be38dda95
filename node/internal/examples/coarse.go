package examples

import (
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/node/store"
)

// Coarse makes windows, bands and limits cut the rows only between cells. So two sums over the
// same table have the same rows, or differ by whole cells.
//
// Cells count from the oldest row, so they stay as rows arrive. The newest takes the remainder.
func (r *Reader) Coarse() { r.coarse = true }

// cellRows are the rows in a cell. Larger cells would blur a change that small shops saw yesterday.
var cellRows = map[store.Part]int{store.Train: 40, store.Validation: 10, trainAndValidation: 50}

// inCells returns how many of all rows a coarse reader takes, if it wants so many of the newest.
// If no cut lies between minRows and maxRows, it takes maxRows, whatever it wants.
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

// inCells returns the newest rows of a part that a coarse reader takes in place of s.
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

// coarseBandEnd returns how many of all rows are in a band or a newer one. The older ones follow
// from the number of cells alone, so the bands of a set do not tell its members' exact sizes.
func coarseBandEnd(part store.Part, all, band int) int {
	cells := all / cellRows[part]
	return all - (cells-shareOf(cells, review.BandEnd(band)))*cellRows[part]
}

// coarseBandStarts is bandStarts for the validation rows of a coarse reader. It is always exact.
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

// coarseAges returns the ages of so many rows, of which some are new. Rows count as new by whole
// cells, or else the times of windows would tell when each row arrived.
func coarseAges(all, recent int) (a Ages) {
	newer, cell := 0, cellRows[trainAndValidation]
	for band := range a.Bands {
		end := coarseBandEnd(trainAndValidation, all, band)
		a.Bands[band], newer = int64(end-newer), end
	}
	a.New = int64((all/cell - (all-recent)/cell) * cell)
	return a
}
