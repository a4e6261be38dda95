package parse

import (
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/jsonvalue"
)

// maxIdentifierBytes keeps the identifiers of a batch within the size of a request.
const maxIdentifierBytes = 1024

// identifierReader fills Scoring.IDs. It has its own parser state and reports nothing, so that an
// identifier never changes a prediction or a warning.
type identifierReader struct {
	file     *Scoring
	schema   *schemas.Schema // has only the columns of Scoring.Identifiers
	fields   fieldParser
	inputs   *fieldParser // the parser of the model's inputs, which detects the number format
	inherits *inheritance // may be nil
	fieldOf  []int        // per column, the index of its field in a table, or -1
	cells    []any        // per column, its raw cell in the current row
	members  []jsonMember
}

// newIdentifierReader returns nil unless the caller of batch prediction has asked for identifiers.
// t is nil for a JSON file.
func newIdentifierReader(inputs *fieldParser, t *Table) *identifierReader {
	config, sc := inputs.config, inputs.config.scoring
	if sc == nil || len(sc.Identifiers) == 0 {
		return nil
	}
	config.scoring = nil
	s := &schemas.Schema{Columns: sc.Identifiers}
	r := &identifierReader{file: sc.Scoring, schema: s, fields: newFieldParser(config, s),
		inputs: inputs, cells: make([]any, len(s.Columns))}
	r.fields.times.order, sc.IDs = inputs.times.order, make([]string, len(s.Columns))
	if r.inherits = newInheritance(s, &r.fields); r.inherits != nil {
		r.inherits.scoring = true
	}
	for k := 0; t != nil && k < len(s.Columns); k++ {
		i := slices.IndexFunc(t.Header, func(h string) bool { return schemas.FieldIndex(s, h) == k })
		r.fieldOf = append(r.fieldOf, i)
		if i >= 0 && s.Columns[k].Kind == schemas.Time {
			t.LookAhead(func(row []string) { r.fields.times.learn(strings.TrimSpace(row[i])) })
		}
	}
	return r
}

func (r *identifierReader) readFields(texts []string) {
	clear(r.cells)
	for k, i := range r.fieldOf {
		switch {
		case i < 0:
		case r.inherits == nil: // storing a text in r.cells would allocate
			r.file.IDs[k] = r.canonicalText(k, texts[i], r.inputs.fileForm)
		default:
			r.cells[k] = texts[i]
		}
	}
	if r.inherits != nil {
		r.finishRow()
	}
}

func (r *identifierReader) readObject(line []byte) {
	clear(r.cells)
	var flat bool
	if r.members, flat = flatMembers(r.members[:0], line); !flat {
		names, object, _ := Members(line) // an invalid object has no identifiers
		r.members = r.members[:0]
		for _, name := range names {
			r.members = append(r.members, jsonMember{name: name, value: object[name]})
		}
	}
	for _, m := range r.members {
		if k := schemas.FieldIndex(r.schema, m.name); k >= 0 {
			r.cells[k] = m.value
		}
	}
	r.finishRow()
}

func (r *identifierReader) finishRow() {
	clear(r.file.IDs)
	if h := r.inherits; h != nil && h.group >= 0 {
		cells := make([]any, len(h.columns))
		for i, k := range h.columns {
			cells[i] = r.cells[k]
		}
		if h.fill(r.cells[h.group], cells) != nil {
			return // an import would reject the row
		}
		for i, k := range h.columns {
			r.cells[k] = cells[i]
		}
	}
	for k, cell := range r.cells {
		r.file.IDs[k] = r.canonical(k, cell)
	}
}

// canonical returns a cell of column k as text that does not depend on the file's format options.
func (r *identifierReader) canonical(k int, cell any) string {
	form := r.inputs.fileForm
	switch x := cell.(type) {
	case []any, map[string]any:
		return ""
	case float64:
		if jsonvalue.IsInexactInteger(x) && r.schema.Columns[k].Kind != schemas.Time {
			return ""
		}
		form = ""
	}
	return r.canonicalText(k, CellText(cell), form)
}

// canonicalText is canonical for a text whose numbers are written in the given form.
func (r *identifierReader) canonicalText(k int, text, form string) string {
	text = strings.TrimSpace(text)
	if slices.Contains(r.fields.missing, text) || len(text) > maxIdentifierBytes {
		return ""
	}
	r.fields.numbers[k].form = form
	text, err := r.fields.normalize(r.schema, k, text)
	if err != nil || !utf8.ValidString(text) {
		return ""
	}
	return text
}
