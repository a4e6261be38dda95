package inference

import (
	"math"
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
)

// A release replaces values that it does not know. The store's schema may have grown to know them,
// and may have a key, an owner and other columns that the release lacks. Feedback must store all
// these as an import would. So such inputs are read twice. For values that neither knows, see
// rawinputs.go.

// extendedSchema caches a release's schema with the columns that have grown in the store, followed
// by the store's further columns.
type extendedSchema struct {
	once  sync.Once
	known map[string]bool // the release's columns

	mu            sync.Mutex // guards the fields below
	own, extended *schemas.Schema
}

// of returns nil if the store knows no more than the release.
func (w *extendedSchema) of(release, own *schemas.Schema) *schemas.Schema {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.own == own {
		return w.extended
	}
	w.own, w.extended = own, nil
	if own == nil || !schemas.NewTerms(release, own).Related() {
		return nil
	}
	extended := *release
	extended.Columns = slices.Clone(release.Columns)
	for _, c := range own.Columns {
		i := slices.IndexFunc(release.Columns,
			func(old schemas.Column) bool { return old.Name == c.Name })
		if i < 0 {
			if c.Kind == schemas.Key || c.Owner || c.By == "" && own.Image == nil {
				c.Required = false
				extended.Columns, w.extended = append(extended.Columns, c), &extended
			}
			continue
		}
		old := &release.Columns[i]
		c.Key = old.Key
		if (c.Covers(old) || c.Owner && own.Grow) && !old.Covers(&c) {
			extended.Columns[i], w.extended = c, &extended
		}
	}
	return w.extended
}

// extendedSchemaOf returns the wider schema of a release, nil if there is none.
func (s *Server) extendedSchemaOf(m *release) *schemas.Schema {
	table, _ := s.deps.table(m.model.Schema) // feedback reports the error
	if table == nil {
		return nil
	}
	return m.extended.of(m.model.Schema, table.Schema())
}

// extraInputs returns the names of the table's keys and owners that the release lacks.
func (s *Server) extraInputs(m *release) (names []string) {
	if extended := s.extendedSchemaOf(m); extended != nil {
		for _, c := range extended.Columns[len(m.model.Schema.Columns):] {
			if c.Key || c.Owner {
				names = append(names, c.Name)
			}
		}
	}
	return names
}

// forRelease returns the inputs without the table's columns that the release lacks.
func (s *Server) forRelease(m *release, in inputs) inputs {
	m.extended.once.Do(func() {
		m.extended.known = map[string]bool{}
		for _, c := range m.model.Schema.Columns {
			m.extended.known[c.Name] = true
		}
	})
	further := func(t Tensor) bool { return !m.extended.known[t.Name] && t.Name != featuresInput }
	if !slices.ContainsFunc(in.tensors, further) {
		return in
	}
	extended := s.extendedSchemaOf(m)
	return in.without(
		func(t Tensor) bool { return extended != nil && further(t) && hasColumn(extended, t.Name) })
}

// without returns the inputs that remain if some are dropped.
func (in inputs) without(drop func(Tensor) bool) inputs {
	rest := inputs{format: in.format}
	for i, t := range in.tensors {
		if drop(t) {
			continue
		}
		rest.tensors = append(rest.tensors, t)
		if in.packed != nil {
			rest.packed = append(rest.packed, in.packed[i])
		}
	}
	return rest
}

// readExtended reads all inputs of a prediction again, if the release has read only some, or if the
// store may know values that were replaced. space has what the release has read. It returns an
// error for a bad value of a further column.
func (s *Server) readExtended(
	p *prediction, m *release, all, read inputs, warnings *predictor.Warnings, space *scratch,
) (err error) {
	table, _ := s.deps.table(m.model.Schema) // feedback reports the error
	if p.rows == nil || table == nil || table.Schema() == nil {
		return nil
	}
	own, further := table.Schema(), len(all.tensors) > len(read.tensors)
	schema, rows := m.model.Schema, p.rows
	if extended := m.extended.of(schema, own); extended != nil &&
		(further || !warnings.Empty() || hasPart(extended.Columns[len(schema.Columns):]) ||
			storesMoreTexts(extended, schema)) {
		again, warned := new(scratch), new(predictor.Warnings)
		if p.extendedRows, err = readRows(extended, all, warned.Add, again); err == nil {
			p.extended, schema, rows, read, warnings, space = extended, extended, p.extendedRows, all, warned, again
		} else if !further {
			err = nil // without these rows, feedback uses the first ones
		}
	}
	if own.Grow {
		p.rawInputs = packRawInputs(replacedValues(schema, read, space.columns, rows, !warnings.Empty()))
	}
	return err
}

func hasPart(columns []schemas.Column) bool {
	return slices.ContainsFunc(columns, func(c schemas.Column) bool { return c.Part != "" })
}

// storesMoreTexts reports whether a wider schema keeps a text that the release only hashes.
func storesMoreTexts(extended, release *schemas.Schema) bool {
	for i := range release.Columns {
		if extended.Columns[i].KeepsText() && !release.Columns[i].KeepsText() {
			return true
		}
	}
	return false
}

// rowsForStore converts a prediction's rows to the store's schema; nil if that is unrelated.
func (s *Server) rowsForStore(p *prediction, own *schemas.Schema) (rows []schemas.Row) {
	m := s.models()[p.model.Name]
	if m == nil {
		m = new(release) // only its caches are used
	}
	terms := m.toStore.between(p.model.Schema, own)
	if terms == nil {
		return nil
	}
	extended := m.extendedToStore.between(p.extended, own)
	for i, row := range p.rows {
		row = terms.Convert(row)
		if extended != nil {
			for k, x := range extended.Convert(p.extendedRows[i]) {
				if !math.IsNaN(x) { // keep a time that the server filled in
					row[k] = x
				}
			}
		}
		rows = append(rows, row)
	}
	return rows
}
