package examples

import (
	"math"
	"slices"

	"choir.example/internal/data/holdout"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/node/store"
)

// BacktestStage says which rows of a backtest count as validation rows. The zero value means that
// there is no backtest.
type BacktestStage uint8

const (
	// BacktestTraining reads both splits without the held-out rows.
	BacktestTraining BacktestStage = iota + 1
	// BacktestEvaluation reads the held-out rows of both splits in place of the validation split.
	BacktestEvaluation
)

// HoldOut makes the reader hold out the table's newest rows, as package holdout chooses them. It
// takes precedence over SetWindows. A table with too few rows or dates holds nothing out, so it still
// trains, and has no rows to evaluate.
func (r *Reader) HoldOut(stage BacktestStage) { r.backtest = stage }

// division is the place at which a backtest divides a table. The earlier rows precede `end`, and the
// later rows begin at `start`. Rows in between are not read.
type division struct{ end, start stamp }

// backtestRows is rowsOf for a backtest.
func (r *Reader) backtestRows(part store.Part, minRows, maxRows int) (*rows, error) {
	d, err := r.divide()
	if err != nil {
		return nil, err
	}
	f := filter{part: part, from: earliest, until: noDeadline}
	later := part == store.Validation && r.backtest == BacktestEvaluation
	switch {
	case !later:
		f.to, err = r.cellStart(part, d.end)
	case r.coarse: // cells belong to one split
		f.from, err = r.cellStart(part, d.start)
	default:
		f = filter{part: trainAndValidation, from: d.start, until: noDeadline, dated: d.start != latest}
	}
	if err != nil {
		return nil, err
	}
	s, err := r.limited(f, minRows, maxRows)
	if err == nil && later {
		s.heldOutFrom = d.start.time
	}
	return s, err
}

// limited is like newest, but selects whole cells if the reader is Coarse.
func (r *Reader) limited(f filter, minRows, maxRows int) (*rows, error) {
	if !r.coarse {
		return r.newest(f, maxRows)
	}
	s, err := r.count(f)
	if err != nil || s.n <= maxRows {
		return s, err
	}
	return s.inCells(minRows, maxRows)
}

// divide returns the table's division. If nothing can be held out, all rows are earlier.
func (r *Reader) divide() (division, error) {
	none := division{latest, latest}
	cutoff, err := r.cutoff()
	if err != nil || math.IsNaN(cutoff) {
		return none, err
	}
	start := stamp{time: int64(cutoff)}
	d := division{start, start}
	// Totals need no gap, because their lead times can be shortened.
	if h := r.schema.History; h != nil && !h.Totals {
		horizon, step := schemas.HorizonAndStep(h)
		d.end.time = min(start.time, start.time-int64(holdout.LabelAge(r.schema, horizon, step))+1)
	}
	earlier, err := r.trainingRowsBefore(d.start)
	if err != nil {
		return none, err
	}
	kept, err := r.trainingRowsBefore(d.end)
	if err != nil || kept < max(r.minRows[store.Train], 1) || holdout.IsGapTooWide(earlier-kept, earlier) {
		return none, err
	}
	return d, nil
}

// cutoff returns the Unix time at which the later rows start, or NaN if there is none.
func (r *Reader) cutoff() (float64, error) {
	if r.order.column == "" {
		return math.NaN(), nil
	}
	all, err := r.count(filter{part: trainAndValidation, from: earliest, until: noDeadline, raw: true})
	if err != nil {
		return 0, err
	}
	all.dated = true
	m, err := all.sample(earliest, latest)
	if err != nil || 2*m.inside < all.n {
		return math.NaN(), err
	}
	var times []float64
	for _, at := range slices.Backward(m.stamps) {
		times = append(times, float64(at.time))
	}
	return holdout.Cutoff(times, series.Zone(r.DatedSchema().Zone())), nil
}

func (r *Reader) trainingRowsBefore(end stamp) (int, error) {
	to, err := r.cellStart(store.Train, end)
	if err != nil {
		return 0, err
	}
	s, err := r.count(filter{part: store.Train, from: earliest, to: to, until: noDeadline})
	if err != nil {
		return 0, err
	}
	return s.n, nil
}

// cellStart moves a boundary back to the start of its cell in a split, if the reader is Coarse.
func (r *Reader) cellStart(part store.Part, at stamp) (stamp, error) {
	if !r.coarse || at == latest {
		return at, nil
	}
	s, err := r.count(filter{part: part, from: at, until: noDeadline})
	if err == nil {
		s, err = s.inCells(0, allRows)
	}
	if err != nil {
		return at, err
	}
	return s.from, nil
}

// hasDate reports whether a stored row has a date of its own. Other rows are ordered by their
// arrival, which does not make them later.
func (o *timeOrder) hasDate(row schemas.Row) bool {
	t := schemas.StoredTime(row[o.offset])
	return !t.IsZero() && max(t.Unix(), -t.Unix()) > 366*day
}
