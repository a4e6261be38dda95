package inference

import (
	"math"
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
)

// When a request contains a value that is not in the release's schema, the value is replaced for
// the prediction. However, the table's schema may have grown to include that value. The table may
// also have key, owner and other columns that the release lacks. Feedback must store all of this
// data, as an import would, so such inputs are parsed a second time with an extended schema. For
// values that are in neither schema, see rawinputs.go.

// extendedSchema caches the extended schema of a release. That is the release's schema, with each
// column that has grown replaced by the table's version, followed by the table's additional
// columns.
type extendedSchema struct {
	once  sync.Once
	known map[string]bool // names of the release's columns

	mu            sync.Mutex // guards the fields below
	own, extended *schemas.Schema
}

// of returns the extended schema, given the schemas of a release and of its table (own). It returns
// nil if the table's schema adds nothing to the release's.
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

// extendedSchemaOf returns the extended schema of a release, or nil if there is none.
func (s *Server) extendedSchemaOf(m *release) *schemas.Schema {
	table, _ := s.deps.table(m.model.Schema) // any error is reported when feedback arrives
	if table == nil {
		return nil
	}
	return m.extended.of(m.model.Schema, table.Schema())
}

// extraInputs returns the names of the table's key and owner columns that the release lacks.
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

// forRelease returns the inputs without the columns that only the table has.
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

// without returns the inputs for which drop returns false.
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

// readExtended parses all inputs of a prediction again with the extended schema. This is needed if
// the release used only some of the inputs, or if it replaced values that may be in the table's
// schema. The scratch buffers must hold the values that were parsed for the release. It returns an
// error if an additional column has an invalid value.
func (s *Server) readExtended(
	p *prediction, m *release, all, read inputs, warnings *predictor.Warnings, space *scratch,
) (err error) {
	table, _ := s.deps.table(m.model.Schema) // any error is reported when feedback arrives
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
			err = nil // feedback falls back to the rows parsed for the release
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

// storesMoreTexts reports whether the extended schema stores the text of a column that the release
// only hashes.
func storesMoreTexts(extended, release *schemas.Schema) bool {
	for i := range release.Columns {
		if extended.Columns[i].KeepsText() && !release.Columns[i].KeepsText() {
			return true
		}
	}
	return false
}

// rowsForStore converts a prediction's rows to the table's schema. It returns nil if the schemas
// are unrelated.
func (s *Server) rowsForStore(p *prediction, own *schemas.Schema) (rows []schemas.Row) {
	m := s.models()[p.model.Name]
	if m == nil {
		m = new(release) // placeholder; only its conversion caches are used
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
