package inference

import (
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
)

// A node must parse a prediction request in the same way as an imported row. These settings of the
// node's table therefore override those of the release:
//
//   - The hour of a timestamp is computed in the table's time zone. If the table has no time zone,
//     the hour is used as written.
//   - If the table's schema has the setting `grow: true`, categories are matched regardless of case
//     and whitespace.
//   - Ids are hashed as the table hashes them; see Schema.FoldIDs.
//   - If the table's times are a counter, no number is a serial date.

// inputFormat holds the settings with which a table parses times and categories, so that prediction
// requests can be parsed in the same way. A nil inputFormat keeps the settings of the model's
// schema.
type inputFormat struct {
	name            string
	foldsCategories bool // whether categories are matched ignoring case and spaces
	foldsWidth      bool // see Schema.FoldWidth
	foldsIDs        bool // see Schema.FoldIDs
	counter         bool // see Column.Counter

	mu       sync.Mutex // guards the fields below
	from, to *schemas.Schema
}

// apply returns a version of the schema s that parses times and matches categories as the node's
// table does.
func (z *inputFormat) apply(s *schemas.Schema) *schemas.Schema {
	if z == nil || s.Zone() == z.name && !z.foldsCategories && s.FoldIDs == z.foldsIDs &&
		!z.counter {
		return s
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.from != s {
		to := *s.WithZone(z.name)
		if z.counter && !schemas.HasParts(s) {
			to = *schemas.WithCounter(&to)
		}
		to.Grow, to.FoldWidth = z.foldsCategories, z.foldsWidth
		to.FoldIDs = z.foldsIDs
		z.from, z.to = s, &to
	}
	return z.to
}

// withTableFormat prepares a request's inputs to be parsed in the same way as rows that are
// imported into the model's table. The format is unchanged if the node has no such table.
func (s *Server) withTableFormat(m *release, in inputs) inputs {
	if m.histories != nil && m.histories.baskets != nil {
		in.itemList, in.guests = schemas.PurchaseHistory(m.model.Schema).Name, &m.guests
	}
	// A prediction must not fail because its table cannot be opened. The error is reported later,
	// when feedback needs the table.
	table, _ := s.deps.table(m.model.Schema)
	if table == nil || table.Schema() == nil {
		return in
	}
	in = withoutIgnored(in, table.Schema(), m.model.Schema)
	name, folds := table.Schema().Zone(), scoring.FoldsAllCategories(table.Schema())
	in.format = m.format.Load()
	width := table.Schema().FoldWidth
	ids := table.Schema().FoldIDs
	counter := schemas.HasCounter(table.InputSchema())
	if z := in.format; z == nil || z.name != name || z.foldsCategories != folds ||
		z.foldsWidth != width || z.counter != counter || z.foldsIDs != ids {
		in.format = &inputFormat{name: name, foldsCategories: folds, foldsWidth: width,
			counter: counter, foldsIDs: ids}
		m.format.Store(in.format)
	}
	return in
}

// withoutIgnored removes the inputs whose names are in the ignore list of the table's schema,
// unless the release has a column with that name. This lets a client send a complete row of a data
// file as a request, including its unused columns.
func withoutIgnored(in inputs, table, release *schemas.Schema) inputs {
	ignored := func(t Tensor) bool {
		return slices.Contains(table.Ignore, t.Name) && !hasColumn(table, t.Name) &&
			!hasColumn(release, t.Name) && !slices.Contains(schemas.TimesOfDay(release), t.Name)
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
	further := slices.Concat(s.extraInputs(m), schemas.TimesOfDay(schema))
	names = slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(further, name) || name != schema.Label && hasColumn(schema, name)
	})
	slices.Sort(names)
	return slices.Compact(names)
}
