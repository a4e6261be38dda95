package livemetrics

import (
	"context"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/model"
	"choir.example/node/internal/drift"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

const (
	maxSampleRows      = 1024 // rows or requests of a day
	driftRetentionDays = 30   // how long a day's columns are kept
	// A day with too few rows borrows from so many days before it.
	borrowedDays = 14
)

// Columns is how the columns of one day's new rows, or of its requests, compare with the rows that
// the release has learnt from.
type Columns struct {
	Day      time.Time `json:"day"` // its start in UTC
	Requests bool      `json:"requests,omitempty"`
	Rows     int       `json:"rows"` // at least 50 if the days before have them
	// whether they are enough to name a drift: 50 rows, or 50 requests however many rows each has
	Enough  bool           `json:"enough"`
	Columns []drift.Column `json:"columns"`
}

// setColumns replaces those of the same day.
func (h *history) setColumns(c Columns) {
	h.Columns = append(slices.DeleteFunc(slices.Clone(h.Columns), func(old Columns) bool {
		return old.Requests == c.Requests && !old.Day.Before(c.Day)
	}), c)
}

// newestColumns returns those of the last rows and of the last requests, unless they are old.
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

// reference is that of a release, until rows are erased or expire.
type reference struct {
	*drift.Reference
	release *model.Model
	from    *store.Snapshot // closed; nil without a table
}

func (r reference) validFor(m *model.Model, hasTable bool) bool {
	return r.release == m && (r.from != nil) == hasTable && (r.from == nil || r.from.Err() == nil)
}

// projection takes the watched columns out of a table's rows.
type projection struct {
	schema    *schemas.Schema
	terms     *schemas.Terms
	watched   []int
	from, to  []int // places in the table and in the release; -1 if the table lacks the column
	converted schemas.Row
	values    []float64
}

func newProjection(table, release *schemas.Schema) *projection {
	p := &projection{schema: release, terms: schemas.NewTerms(table, release),
		watched: drift.Watched(release), to: watchedOffsets(release),
		converted: make(schemas.Row, release.Values())}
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

func watchedOffsets(s *schemas.Schema) (places []int) {
	for _, i := range drift.Watched(s) {
		at, _ := s.Place(s.Columns[i].Name)
		places = append(places, at)
	}
	return places
}

// project returns the values of a row, which are valid until the next call. It counts in invalid
// those that the release does not know. invalid may be nil.
func (p *projection) project(row schemas.Row, invalid []float64) []float64 {
	p.terms.Into(p.converted, row) // a row that the release would leave out counts all the more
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

// referenceOf returns the reference of a release. rows is nil if the node has no table for it.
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
		if b.Wants() {
			b.Add(p.project(row, nil))
		}
	}); err != nil {
		return nil, err
	}
	l.reference = reference{b.Reference(), m, rows.Snapshot()}
	return l.reference.Reference, nil
}

// pause returns a function that lets predictions go first, and tells whether to stop.
func (w *Monitor) pause(ctx context.Context) func() error {
	predictions := w.Server.Pauser()
	return func() error {
		predictions()
		return ctx.Err()
	}
}

// compareRows compares the rows of the day on which the last one came.
func (w *Monitor) compareRows(
	ctx context.Context, m *model.Model, rows *examples.Reader, h *history, last examples.Mark,
) error {
	d := dayOf(time.Unix(last.Arrived, 0))
	h.Columns = slices.DeleteFunc(slices.Clone(h.Columns), // their rows are gone
		func(c Columns) bool { return !c.Requests && c.Day.After(d) })
	after := func(t time.Time) examples.Mark {
		return slices.MaxFunc([]examples.Mark{h.First, examples.EndOf(t)}, examples.Mark.Compare)
	}
	stored, err := rows.StoredAfter(after(d), math.MaxInt)
	if err == nil && stored.Len() < livequality.MinRows {
		stored, err = rows.StoredAfter(after(d.Add(-borrowedDays*day)), livequality.MinRows)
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
	h.setColumns(Columns{d, false, stored.Len(), s.Enough, ref.Compare(&s, false)})
	return nil
}

// compareRequests compares the requests that the server remembers.
func (w *Monitor) compareRequests(ctx context.Context, name string) error {
	m, _ := w.Server.Model(name)
	if m == nil {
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
	w.updateHistory(name, func(h *history) {
		// The server forgets requests after a day, and at a restart. The first few end no finding.
		conclusive := func(c Columns) bool { return c.Requests && c.Enough }
		if conclusive(now) || !slices.ContainsFunc(h.newestColumns(requested.Last), conclusive) {
			h.setColumns(now)
		}
	})
	return nil
}
