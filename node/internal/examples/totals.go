package examples

import (
	"reflect"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
)

// useTotals makes a new reader see totals instead of lines, if the schema has them.
func (r *Reader) useTotals(schema *schemas.Schema) error {
	if schema.Problem() != schemas.Totals || r.snapshot.Schema().Problem() != schemas.Totals {
		return nil
	}
	r.schema, r.history = schema, r.pool.Histories.Lookup(r.table, schemas.WithHistoryColumns(schema))
	if err := r.findTotals(&Reader{}); err != nil {
		return err
	}
	r.snapshot = r.snapshot.WithTotals(r.totals.Table, r.totals.Version, schema.LabelColumn())
	return nil
}

// findTotals sets r.totals, if possible to those of another reader of the same snapshot.
func (r *Reader) findTotals(other *Reader) (err error) {
	switch {
	case r.history == nil || r.history.OfTotals == nil:
	case other.totals.Table != nil && reflect.DeepEqual(other.schema.History, r.schema.History):
		r.totals = other.totals
	default:
		if r.totals, err = r.history.Totals(); err != nil {
			return &ReadError{err}
		}
	}
	return nil
}

// Totals returns the totals behind the reader's rows, or nil if the schema has none.
func (r *Reader) Totals() *totals.Table { return r.totals.Table }

// fillHistory sets the history features of a row.
func (s *rows) fillHistory(row schemas.Row) error {
	switch {
	case s.totals.Table == nil:
		return s.history.With(func(x *history.Index) { s.history.Fill(x, row) })
	case s.heldOutFrom != 0:
		s.history.OfTotals.FillHeldOut(s.totals.Table, row, float64(s.heldOutFrom))
	default:
		s.history.OfTotals.Fill(s.totals.Table, row)
	}
	return nil
}

// naive returns the baselines' forecasts for a row of a series.
func (r *Reader) naive(row schemas.Row) (n history.Naive, err error) {
	if r.totals.Table != nil {
		return r.history.OfTotals.Naive(r.totals.Table, row), nil
	}
	// Prediction requests share the index, so hold it only briefly.
	err = r.history.With(func(x *history.Index) { n = r.history.Naive(x, row) })
	return n, err
}
