package inference

import (
	"math"
	"slices"
	"sync"

	"choir.example/internal/answering"
	"choir.example/model/data"
)

// A release replaces values that it does not know. The store's schema may have grown to know them,
// and feedback must then store the values as an import would. So such inputs are read twice.

// widerSchema caches a release's schema with the columns that have grown in the store.
type widerSchema struct {
	mu         sync.Mutex // guards the fields below
	own, wider *data.Schema
}

// of returns nil if no column has grown. Rows of the result are as long as those of the release.
func (w *widerSchema) of(release, own *data.Schema) *data.Schema {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.own == own {
		return w.wider
	}
	w.own, w.wider = own, nil
	if own == nil || !data.NewTerms(release, own).Related() {
		return nil
	}
	wider := *release
	wider.Columns = slices.Clone(release.Columns)
	for i, old := range release.Columns {
		k := slices.IndexFunc(own.Columns, func(c data.Column) bool { return c.Name == old.Name })
		if k >= 0 && own.Columns[k].Covers(&old) && !old.Covers(&own.Columns[k]) {
			wider.Columns[i], w.wider = own.Columns[k], &wider
		}
	}
	return w.wider
}

// readWider reads a prediction's inputs again if the store may know values that were replaced.
func (s *Server) readWider(p *prediction, m *release, in inputs, odd *answering.Warnings) {
	if odd.Empty() {
		return
	}
	table, _ := s.deps.table(m.model.Schema) // feedback reports the error
	if table == nil {
		return
	}
	schema := m.wider.of(m.model.Schema, table.Schema())
	if schema == nil {
		return
	}
	// The store's schema must not fail a prediction. Without these rows, feedback uses the first ones.
	if rows, err := readRows(schema, in, new(answering.Warnings).Add, new(scratch)); err == nil {
		p.wider, p.widerRows = schema, rows
	}
}

// rowsForStore converts a prediction's rows to the store's schema; nil if that is unrelated.
func (s *Server) rowsForStore(p *prediction, own *data.Schema) (rows []data.Row) {
	m := s.models()[p.model.Name]
	if m == nil {
		m = new(release) // only its caches are used
	}
	terms := m.toStore.between(p.model.Schema, own)
	if terms == nil {
		return nil
	}
	wider := m.widerToStore.between(p.wider, own)
	for i, row := range p.rows {
		row = terms.Convert(row)
		if wider != nil {
			for k, x := range wider.Convert(p.widerRows[i]) {
				if !math.IsNaN(x) { // keep a time that the server filled in
					row[k] = x
				}
			}
		}
		rows = append(rows, row)
	}
	return rows
}
