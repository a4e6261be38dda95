package inference

import (
	"fmt"
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
)

// inputFormat makes a node parse prediction requests in the same way as the rows that its table
// imports; see scoring.WithCellOptions. A nil inputFormat keeps the settings of the model's schema.
type inputFormat struct {
	table     *schemas.Schema
	spellings func() schemas.Spellings // a function, because each import may change them

	mu       sync.Mutex // guards the fields below
	from, to *schemas.Schema
}

// apply returns a version of the schema s that reads cells as the table does.
func (z *inputFormat) apply(s *schemas.Schema) *schemas.Schema {
	if z == nil {
		return s
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.from != s {
		z.from = s
		z.to = scoring.WithCellOptions(s, z.table)
	}
	return z.to
}

// checkSpelling rejects a request whose hashed ids are written differently from the table's.
// `columns` holds the values of the inputs.
func (in inputs) checkSpelling(release *schemas.Schema, columns []schemas.Values) error {
	s := in.format.apply(release)
	for i, t := range in.tensors {
		if !schemas.PredictsFromSpelling(s, t.Name) {
			continue
		}
		var stored schemas.Spellings
		if in.format != nil {
			stored = in.format.spellings()
		}
		if err := stored.CheckInput(s, t.Name, &columns[i]); err != nil {
			return fmt.Errorf("%w; if the training rows have this spelling, import a file that has "+
				"it, with --as-is", err)
		}
	}
	return nil
}

// withTableFormat prepares a request's inputs to be parsed in the same way as rows that are
// imported into the model's table. The format is unchanged if the node has no such table.
func (s *Server) withTableFormat(m *release, in inputs) inputs {
	if m.histories.ranks() {
		in.itemList, in.guests = schemas.PurchaseHistory(m.model.Schema).Name, &m.guests
	}
	// A prediction must not fail because its table cannot be opened. The error is reported later,
	// when feedback needs the table.
	table, _ := s.deps.table(m.model.Schema)
	if table == nil || table.Schema() == nil {
		return in
	}
	in = withoutIgnored(in, table.Schema(), m.model.Schema)
	in.format = m.format.Load()
	if own := table.InputSchema(); in.format == nil || in.format.table != own {
		in.format = &inputFormat{table: own, spellings: table.Spellings}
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
			!hasColumn(release, t.Name) && !schemas.IsTimeOfDay(release, t.Name) &&
			!isTimeOfDayIn(table, release, t.Name)
	}
	if !slices.ContainsFunc(in.tensors, ignored) {
		return in
	}
	return in.without(ignored)
}

// isTimeOfDayIn reports whether the table joins the named input to a column that the release has.
func isTimeOfDayIn(table, release *schemas.Schema, name string) bool {
	return slices.ContainsFunc(table.Columns, func(c schemas.Column) bool {
		return schemas.HoldsTimeOfDay(&c, name) && hasColumn(release, c.Name)
	})
}

// ignored returns the names of inputs that are accepted but have no effect: the label, and the
// columns that imports ignore.
func (s *Server) ignored(m *release) []string {
	schema := m.model.Schema
	names := slices.Concat([]string{schema.Label}, schema.Ignore)
	if table, _ := s.deps.table(schema); table != nil && table.Schema() != nil {
		names = slices.DeleteFunc(append(names, table.Schema().Ignore...),
			func(name string) bool { return isTimeOfDayIn(table.Schema(), schema, name) })
	}
	further := slices.Concat(s.extraInputs(m), schemas.TimesOfDay(schema))
	names = slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(further, name) || name != schema.Label && hasColumn(schema, name)
	})
	slices.Sort(names)
	return slices.Compact(names)
}
