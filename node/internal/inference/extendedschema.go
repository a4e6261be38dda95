package inference

import (
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
)

// When feedback on a prediction arrives, the request's inputs are stored as a row. That row must be
// as complete as an imported one. However, requests are parsed with the release's schema, which can
// lose information in two ways:
//
//   - Values that the release's schema does not list are replaced, even if the table's schema lists
//     them.
//   - Columns that only the table has, such as a key column or an owner column, are dropped.
//
// An affected request is therefore parsed a second time with an "extended schema", which combines
// both schemas. For values that are in neither schema, see rawinputs.go.

// extendedSchema caches the combination of a release's schema and its table's schema. The combined
// schema starts with the release's columns. If the table's version of a column accepts more values,
// that version is used. The columns that only the table has come last.
type extendedSchema struct {
	once  sync.Once
	known map[string]bool // names of the release's columns

	mu            sync.Mutex // guards the fields below
	own, extended *schemas.Schema
}

// of returns the extended schema, which combines a release's schema with its table's schema
// (`own`). It returns nil if the table adds no columns or values.
func (w *extendedSchema) of(release, own *schemas.Schema) *schemas.Schema {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.own == own || release.Problem().UsesLog() && onlyGainedItems(w.own, own) {
		w.own = own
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

// onlyGainedItems reports whether new items are all that distinguishes a purchase log's schema from
// an older one. Comparing catalogues would stall requests, and feedback names its items anyway.
func onlyGainedItems(old, own *schemas.Schema) bool {
	listsItems := func(c *schemas.Column) bool { return c.Name == own.Label || c.Of == own.Label }
	return sameExceptValues(old, own, listsItems) && own.LabelColumn().Max > old.LabelColumn().Max
}

// extendedSchemaOf returns a release's schema, extended with any further columns and values from
// the node's table. It returns nil if the node has no table for the release, or if the table adds
// nothing.
func (s *Server) extendedSchemaOf(m *release) *schemas.Schema {
	// A prediction must not fail because its table cannot be opened. The error is reported later,
	// when feedback needs the table.
	table, _ := s.deps.table(m.model.Schema)
	if table == nil {
		return nil
	}
	return m.extended.of(m.model.Schema, table.Schema())
}

// extraInputs returns the names of the key, group, entity and owner columns that are in the table's
// schema but not in the release's.
func (s *Server) extraInputs(m *release) (names []string) {
	if extended := s.extendedSchemaOf(m); extended != nil {
		for _, c := range extended.Columns[len(m.model.Schema.Columns):] {
			if c.Kind == schemas.Key || c.Key || c.Owner {
				names = append(names, c.Name)
			}
		}
	}
	return names
}

// forRelease returns the request's inputs that the release should read. It removes the inputs for
// columns that are in the table's schema but not in the release's.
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
	rest := inputs{format: in.format, itemList: in.itemList, guests: in.guests}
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

// readExtended parses a prediction's inputs a second time, with the extended schema. This recovers
// the inputs that the release ignored and the unknown values that it replaced. The result is saved
// in p, so that a complete row can be stored when feedback arrives.
//
// The `space` buffer must still hold the values from the first parse. readExtended returns an error
// for an invalid value in a column that only the table has.
func (s *Server) readExtended(
	p *prediction, m *release, all, read inputs, warnings *predictor.Warnings, space *scratch,
) (err error) {
	// A prediction must not fail because its table cannot be opened. The error is reported later,
	// when feedback needs the table.
	table, _ := s.deps.table(m.model.Schema)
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
			// Ignore the error from the extended schema. The first parse, with the release's
			// schema, already covered all inputs of this request. Its rows can be stored when
			// feedback arrives.
			err = nil
		}
	}
	p.offsets = timeOffsets(schema, read, space.columns)
	sent := customerInputs(schema, read, space.columns, len(rows))
	if own.Grow {
		sent = append(sent, replacedValues(schema, read, space.columns, rows, !warnings.Empty())...)
	}
	p.rawInputs = packRawInputs(sent)
	return err
}

// timeOffsets returns the lowest and the highest offset from UTC among the times of parsed inputs.
func timeOffsets(schema *schemas.Schema, in inputs, columns []schemas.Values) (offsets [2]int32) {
	i := slices.IndexFunc(schema.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	if i < 0 {
		return offsets
	}
	k := slices.IndexFunc(in.tensors, func(t Tensor) bool { return t.Name == schema.Columns[i].Name })
	if k < 0 {
		return offsets
	}
	found := false
	add := func(text string) {
		t, err := schemas.ReadTime(strings.TrimSpace(text), time.UTC)
		_, seconds := t.Zone()
		switch offset := int32(seconds); {
		case err != nil || offset == 0:
		case found:
			offsets = [2]int32{min(offsets[0], offset), max(offsets[1], offset)}
		default:
			offsets = [2]int32{offset, offset}
			found = true
		}
	}
	for _, text := range columns[k].Texts {
		add(text)
	}
	for _, value := range columns[k].Mixed {
		if text, ok := value.(string); ok {
			add(text)
		}
	}
	return offsets
}

func hasPart(columns []schemas.Column) bool {
	return slices.ContainsFunc(columns, func(c schemas.Column) bool { return c.Part != "" })
}

// storesMoreTexts reports whether the extended schema keeps the full text of any column that the
// release's schema only hashes. The extended schema is the release's schema combined with the
// table's.
func storesMoreTexts(extended, release *schemas.Schema) bool {
	for i := range release.Columns {
		if extended.Columns[i].KeepsText() && !release.Columns[i].KeepsText() {
			return true
		}
	}
	return false
}

// rowsForStore converts a prediction's rows to the table's schema. It returns nil if rows cannot be
// converted between the two schemas.
func (s *Server) rowsForStore(p *prediction, own *schemas.Schema) (rows []schemas.Row) {
	m := s.models()[p.model.Name]
	if m == nil {
		// The model is no longer served. The code below uses the release only as a cache for schema
		// conversions, so an empty release is enough.
		m = new(release)
	}
	terms := m.toStore.between(p.model.Schema, own)
	if terms == nil {
		return nil
	}
	extended := m.extendedToStore.between(p.extended, own)
	width := own.Values()
	rows = slices.Grow(rows, len(p.rows))
	values, parsed := make(schemas.Row, width*len(p.rows)), make(schemas.Row, width)
	for i, inputs := range p.rows {
		row := values[i*width:][:width:width]
		terms.Into(row, inputs)
		if extended != nil {
			extended.Into(parsed, p.extendedRows[i])
			for k, x := range parsed {
				// Prefer the value that was parsed with the extended schema, unless it is missing.
				// A missing value must not overwrite a timestamp that the server added during the
				// first parse.
				if !math.IsNaN(x) {
					row[k] = x
				}
			}
		}
		rows = append(rows, row)
	}
	return rows
}
