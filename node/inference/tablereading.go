package inference

import (
	"sync"

	"choir.example/model/data"
)

// On a node, the hour of a request must be the one that its row would get from an import. So the
// table's zone counts, not the release's, and a table without one takes hours as they are written.
// Likewise, a model has learnt all spellings of a category as one from a table with Grow.

// tableReading makes schemas read times and categories as a table does. nil changes nothing.
type tableReading struct {
	name  string
	folds bool // whether case and blanks of categories do not matter

	mu       sync.Mutex // guards the fields below
	from, to *data.Schema
}

// apply returns a schema that reads as the table does.
func (z *tableReading) apply(s *data.Schema) *data.Schema {
	if z == nil || s.Zone() == z.name && !z.folds {
		return s
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.from != s {
		to := *s.WithZone(z.name)
		to.Grow = z.folds
		z.from, z.to = s, &to
	}
	return z.to
}

// readAsTable makes a release read inputs as its table does, if the node has that table.
func (s *Server) readAsTable(m *release, in inputs) inputs {
	table, _ := s.deps.table(m.model.Schema) // feedback reports the error
	if table == nil || table.Schema() == nil {
		return in
	}
	name, folds := table.Schema().Zone(), foldsAll(table.Schema())
	in.reading = m.reading.Load()
	if in.reading == nil || in.reading.name != name || in.reading.folds != folds {
		in.reading = &tableReading{name: name, folds: folds}
		m.reading.Store(in.reading)
	}
	return in
}

// foldsAll reports whether a table takes all spellings of any category as one. That of a key must
// stay as it was sent, and a release does not know which columns are keys.
func foldsAll(own *data.Schema) bool {
	for i := 0; own.Grow && i < len(own.Columns); i++ {
		if c := &own.Columns[i]; c.Key && c.Kind == data.Category {
			return false
		}
	}
	return own.Grow
}
