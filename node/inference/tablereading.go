package inference

import (
	"sync"

	"choir.example/model/data"
)

// On a node, the hour of a request must be the one that its row would get from an import. So the
// table's zone counts, not the release's, and a table without one takes hours as they are written.
// Likewise, a model has learnt all spellings of a category as one from a table with Grow.

// tableZone makes schemas read times and categories as a table does. A nil one changes nothing.
type tableZone struct {
	name  string
	folds bool // whether case and blanks of categories do not matter

	mu       sync.Mutex // guards the fields below
	from, to *data.Schema
}

// apply returns a schema with the table's zone.
func (z *tableZone) apply(s *data.Schema) *data.Schema {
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

// withZone returns inputs for a release with the zone of its table, if the node has one.
func (s *Server) withZone(m *release, in inputs) inputs {
	table, _ := s.deps.table(m.model.Schema) // feedback reports the error
	if table == nil || table.Schema() == nil {
		return in
	}
	name, folds := table.Schema().Zone(), foldsAll(table.Schema())
	if in.zone = m.zone.Load(); in.zone == nil || in.zone.name != name || in.zone.folds != folds {
		in.zone = &tableZone{name: name, folds: folds}
		m.zone.Store(in.zone)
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
