package inference

import (
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
)

// A node must parse a request in the same way as an imported row. It therefore derives the hour of
// a timestamp in the table's time zone, not the release's. If the table has no time zone, the hour
// is used as written. Likewise, a table with grow: true merges spelling variants of a category, so
// requests to a model trained on that table must merge them too.

// inputFormat adapts schemas so that they parse times and categories like a table. A nil
// inputFormat leaves schemas unchanged.
type inputFormat struct {
	name            string
	foldsCategories bool // whether categories are matched ignoring case and spaces

	mu       sync.Mutex // guards the fields below
	from, to *schemas.Schema
}

// apply returns a version of s that parses inputs like the table.
func (z *inputFormat) apply(s *schemas.Schema) *schemas.Schema {
	if z == nil || s.Zone() == z.name && !z.foldsCategories {
		return s
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.from != s {
		to := *s.WithZone(z.name)
		to.Grow = z.foldsCategories
		z.from, z.to = s, &to
	}
	return z.to
}

// withTableFormat returns the inputs, set up to be parsed like rows of the release's table. They
// are unchanged if the node has no such table.
func (s *Server) withTableFormat(m *release, in inputs) inputs {
	table, _ := s.deps.table(m.model.Schema) // any error is reported when feedback arrives
	if table == nil || table.Schema() == nil {
		return in
	}
	in = withoutIgnored(in, table.Schema(), m.model.Schema)
	name, folds := table.Schema().Zone(), scoring.FoldsAllCategories(table.Schema())
	in.format = m.format.Load()
	if in.format == nil || in.format.name != name || in.format.foldsCategories != folds {
		in.format = &inputFormat{name: name, foldsCategories: folds}
		m.format.Store(in.format)
	}
	return in
}

// withoutIgnored removes the inputs that the table ignores, unless they are columns of the release.
// A client can therefore send a complete row of a data file as a request.
func withoutIgnored(in inputs, table, release *schemas.Schema) inputs {
	ignored := func(t Tensor) bool {
		return slices.Contains(table.Ignore, t.Name) && !hasColumn(table, t.Name) &&
			!hasColumn(release, t.Name)
	}
	if !slices.ContainsFunc(in.tensors, ignored) {
		return in
	}
	return in.without(ignored)
}

// ignored returns the names of inputs that are accepted but have no effect: the label, and the
// columns that imports ignore.
func (s *Server) ignored(m *release) []string {
	schema := m.model.Schema
	names := slices.Concat([]string{schema.Label}, schema.Ignore)
	if table, _ := s.deps.table(schema); table != nil && table.Schema() != nil {
		names = append(names, table.Schema().Ignore...)
	}
	further := s.extraInputs(m)
	names = slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(further, name) || name != schema.Label && hasColumn(schema, name)
	})
	slices.Sort(names)
	return slices.Compact(names)
}
