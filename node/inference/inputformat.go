package inference

import (
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
)

// On a node, the hour of a request must be the one that its row would get from an import. So the
// table's zone counts, not the release's, and a table without one takes hours as they are written.
// Likewise, a model has learnt all spellings of a category as one from a table with Grow.

// inputFormat makes schemas read times and categories as a table does. nil changes nothing.
type inputFormat struct {
	name            string
	foldsCategories bool // whether case and blanks of categories do not matter

	mu       sync.Mutex // guards the fields below
	from, to *schemas.Schema
}

// apply returns a schema that reads as the table does.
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

// withTableFormat makes a release read inputs as its table does, if the node has that table.
func (s *Server) withTableFormat(m *release, in inputs) inputs {
	table, _ := s.deps.table(m.model.Schema) // feedback reports the error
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

// withoutIgnored returns the inputs without those that only the table ignores. So a row of an export
// is a valid request.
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

// ignored returns the inputs that a request may have in vain: the label, and what files may have.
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
