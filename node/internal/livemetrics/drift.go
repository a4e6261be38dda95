package livemetrics

import (
	"context"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/drift"
	"choir.example/internal/eval/livequality"
	"choir.example/model"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

const (
	// maxSampleRows limits the number of rows or prediction requests that one drift check samples.
	maxSampleRows      = 1024
	driftRetentionDays = 30 // how long a day's drift results are kept
	// BorrowedDays is how many days back a drift check may look for additional rows. The check uses
	// earlier rows only if too few rows arrived on the day being checked.
	BorrowedDays = 14
)

// Columns holds the result of one drift check, column by column. The check compares one day's new
// rows, or its prediction requests, with the rows that the release was trained on.
type Columns struct {
	Day      time.Time `json:"day"` // start of the day in UTC
	Requests bool      `json:"requests,omitempty"`
	// Rows is the number of rows that the result is based on. If fewer than 50 new rows arrived on
	// Day, rows from earlier days are included where possible.
	Rows int `json:"rows"`
	// Enough is true if the check had enough data to report drift. A check of new rows needs 50
	// rows. A check of prediction requests needs 50 requests, however many rows each request
	// contains.
	Enough  bool           `json:"enough"`
	Columns []drift.Column `json:"columns"`
}

// setColumns stores the result of a day's drift check. It replaces any results for the same day or
// a later day. Results for new rows and results for prediction requests never replace each other.
func (h *history) setColumns(c Columns) {
	h.Columns = append(slices.DeleteFunc(slices.Clone(h.Columns), func(old Columns) bool {
		return old.Requests == c.Requests && !old.Day.Before(c.Day)
	}), c)
}

// newestColumns returns the latest drift result for new rows and the latest one for prediction
// requests. It omits results that are more than livequality.RecentDays days old.
func (h history) newestColumns(now time.Time) (all []Columns) {
	for _, requests := range []bool{false, true} {
		for _, c := range slices.Backward(h.Columns) {
			if c.Requests == requests && now.Sub(c.Day) <= livequality.RecentDays*day {
				all = append(all, c)
				break
			}
		}
	}
	return all
}

// reference caches the column distributions against which a release's drift is measured. It becomes
// invalid when rows are erased or expire.
type reference struct {
	*drift.Reference
	release *model.Model
	// `from` is the table snapshot from which the reference distributions were computed, or nil if
	// the node has no table. The snapshot is already closed. It is kept only to detect whether any
	// of its rows have been removed.
	from *store.Snapshot
}

func (r reference) validFor(m *model.Model, hasTable bool) bool {
	return r.release == m && (r.from != nil) == hasTable && (r.from == nil || r.from.Err() == nil)
}

// projection takes a row of a table and extracts the values of the columns that are checked for
// drift.
type projection struct {
	schema  *schemas.Schema
	terms   *schemas.Terms
	watched []int
	// `from` and `to` locate the columns that are checked for drift. `from` holds each column's
	// offset in a stored row, or -1 if the table lacks the column. `to` holds its offset after the
	// row is converted to the release's schema.
	from, to  []int
	converted schemas.Row
	values    []float64
	item      int // the offset of an event log's item in a stored row, or -1
}

func newProjection(table, release *schemas.Schema) *projection {
	p := &projection{schema: release, terms: schemas.NewTerms(table, release),
		watched: drift.Watched(release), to: watchedOffsets(release),
		converted: make(schemas.Row, release.Values()), item: -1}
	if table.Problem() == schemas.Events {
		p.item = table.LabelPlace()
	}
	for _, i := range p.watched {
		from, end := table.Place(release.Columns[i].Name)
		if from == end {
			from = -1
		}
		p.from = append(p.from, from)
	}
	p.values = make([]float64, len(p.watched))
	return p
}

// isSearch reports whether a stored row is an event without an item. Drift checks skip those.
func (p *projection) isSearch(row schemas.Row) bool {
	return p.item >= 0 && math.IsNaN(row[p.item])
}

func watchedOffsets(s *schemas.Schema) (places []int) {
	for _, i := range drift.Watched(s) {
		at, _ := s.Place(s.Columns[i].Name)
		places = append(places, at)
	}
	return places
}

// project returns a row's values for the columns that are checked for drift. The next call
// overwrites the result.
//
// The `invalid` slice is either nil or holds one counter per column. project increments a column's
// counter if the value is out of range or is not listed in the release's schema.
func (p *projection) project(row schemas.Row, invalid []float64) []float64 {
	// Convert the row to the release's schema. The row is checked for drift even if that schema
	// would exclude it.
	p.terms.Into(p.converted, row)
	for k, i := range p.watched {
		c, x, stored := &p.schema.Columns[i], p.converted[p.to[k]], math.NaN()
		if p.from[k] >= 0 {
			stored = row[p.from[k]]
		}
		replaced := math.IsNaN(x) && !math.IsNaN(stored)
		if c.Kind == schemas.Numeric {
			x, replaced = min(max(stored, c.Min), c.Max), stored < c.Min || stored > c.Max
		}
		if replaced && invalid != nil {
			invalid[k]++
		}
		p.values[k] = x
	}
	return p.values
}

// referenceOf returns the distributions against which a release's drift is measured. `rows` is nil
// if the node has no table for the release.
func (w *Monitor) referenceOf(
	ctx context.Context, m *model.Model, rows *examples.Reader, releaseMark examples.Mark,
) (*drift.Reference, error) {
	l := w.stateOf(m.Name)
	if l.reference.validFor(m, rows != nil) {
		return l.reference.Reference, nil
	}
	if rows == nil {
		l.reference = reference{drift.NewBuilder(m.Statistics, 0).Reference(), m, nil}
		return l.reference.Reference, nil
	}
	basis := w.Evaluator.Basis(m.Name)
	rows.SetWindows(basis.Train, basis.Validation)
	stored, err := rows.StoredUntil(releaseMark)
	if err != nil {
		return nil, err
	}
	b := drift.NewBuilder(m.Statistics, stored.Len())
	p := newProjection(rows.Snapshot().Schema(), m.Schema)
	if err := stored.Each(w.pause(ctx), func(row schemas.Row) {
		if !p.isSearch(row) && b.Wants() {
			b.Add(p.project(row, nil))
		}
	}); err != nil {
		return nil, err
	}
	l.reference = reference{b.Reference(), m, rows.Snapshot()}
	return l.reference.Reference, nil
}

// pause returns a function to call between the steps of a long computation. The function waits
// briefly if prediction requests are being served. It returns an error if ctx is cancelled.
func (w *Monitor) pause(ctx context.Context) func() error {
	predictions := w.Server.Pauser()
	return func() error {
		predictions()
		return ctx.Err()
	}
}

// compareRows checks for drift in the rows of the latest day on which rows arrived.
func (w *Monitor) compareRows(
	ctx context.Context, m *model.Model, rows *examples.Reader, h *history, last examples.Mark,
) error {
	d := dayOf(time.Unix(last.Arrived, 0))
	// The table's newest row arrived on day d. Any result for a later day therefore describes rows
	// that have since been deleted, so remove it.
	h.Columns = slices.DeleteFunc(slices.Clone(h.Columns),
		func(c Columns) bool { return !c.Requests && c.Day.After(d) })
	after := func(t time.Time) examples.Mark {
		return slices.MaxFunc([]examples.Mark{h.First, examples.EndOf(t)}, examples.Mark.Compare)
	}
	stored, err := rows.StoredAfter(after(d), math.MaxInt)
	if err == nil && stored.Len() < livequality.MinRows {
		stored, err = rows.StoredAfter(after(d.Add(-BorrowedDays*day)), livequality.MinRows)
	}
	if err != nil || stored.Len() == 0 || len(drift.Watched(m.Schema)) == 0 {
		return err
	}
	ref, err := w.referenceOf(ctx, m, rows, h.ReleaseMark)
	if err != nil {
		return err
	}
	p, stride := newProjection(rows.Snapshot().Schema(), m.Schema), stored.Len()/maxSampleRows+1
	s, seen, n := drift.Sample{Invalid: make([]float64, len(p.watched))}, 0, 0
	if err := stored.Each(w.pause(ctx), func(row schemas.Row) {
		if p.isSearch(row) {
			return
		}
		if seen%stride == 0 {
			s.Values, n = append(s.Values, p.project(row, s.Invalid)...), n+1
		}
		seen++
	}); err != nil || n == 0 {
		return err
	}
	for k := range s.Invalid {
		s.Invalid[k] /= float64(n)
	}
	s.Enough = n >= livequality.MinRows
	columns := ref.Compare(&s, false)
	if h.Baskets {
		columns = basketDrift(m, columns)
	}
	h.setColumns(Columns{d, false, stored.Len(), s.Enough, columns})
	return nil
}

// compareRequests checks for drift in the recent prediction requests that the inference server has
// retained.
func (w *Monitor) compareRequests(ctx context.Context, name string) error {
	m, _ := w.Server.Model(name)
	if m == nil || m.Problem().UsesLog() { // its requests have no input that can drift
		return nil
	}
	requested := w.Server.Asked(m, watchedOffsets(m.Schema), livequality.MinRows, maxSampleRows)
	if len(requested.Values) == 0 {
		return nil
	}
	rows, _, err := w.rowsFor(m)
	if err == nil {
		defer rows.Close()
	}
	h, _ := w.historyOf(name)
	ref, err := w.referenceOf(ctx, m, rows, h.ReleaseMark)
	if err != nil {
		return err
	}
	s := drift.Sample{Values: requested.Values, Enough: requested.Requests >= livequality.MinRows}
	for _, i := range drift.Watched(m.Schema) {
		s.Invalid = append(s.Invalid, requested.Odd[m.Schema.Columns[i].Name])
	}
	now := Columns{dayOf(requested.Last), true, requested.Rows, s.Enough, ref.Compare(&s, true)}
	w.markSkew(m, &now)
	w.updateHistory(name, func(h *history) {
		// The prediction server discards its record of requests after a day and on restart, so only
		// a few requests may be available. A result from too few requests must not replace a recent
		// result that was based on enough requests.
		conclusive := func(c Columns) bool { return c.Requests && c.Enough }
		if conclusive(now) || !slices.ContainsFunc(h.newestColumns(requested.Last), conclusive) {
			h.setColumns(now)
		}
	})
	return nil
}
