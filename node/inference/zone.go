package inference

import (
	"sync"

	"choir.example/model/data"
)

// On a node, the hour of a request must be the one that its row would get from an import. So the
// table's zone counts, not the release's, and a table without one takes hours as they are written.

// tableZone makes schemas read times as a table does. A nil one changes nothing.
type tableZone struct {
	name string

	mu       sync.Mutex // guards the fields below
	from, to *data.Schema
}

// apply returns a schema with the table's zone.
func (z *tableZone) apply(s *data.Schema) *data.Schema {
	if z == nil || s.Zone() == z.name {
		return s
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.from != s {
		z.from, z.to = s, s.WithZone(z.name)
	}
	return z.to
}

// withZone returns inputs for a release with the zone of its table, if the node has one.
func (s *Server) withZone(m *release, in inputs) inputs {
	table, _ := s.deps.table(m.model.Schema) // feedback reports the error
	if table == nil || table.Schema() == nil {
		return in
	}
	name := table.Schema().Zone()
	if in.zone = m.zone.Load(); in.zone == nil || in.zone.name != name {
		in.zone = &tableZone{name: name}
		m.zone.Store(in.zone)
	}
	return in
}
