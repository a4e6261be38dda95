package infer

import (
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// The draft of one file only suggests the key. With ids that start again in each export, a key
// would replace the wrong rows. The draft of a chain sets it, by the stricter rules of setKey.

// key returns the columns that seem to identify a row; nil if there are none. These are an id, or
// an id with the line or item within it, or the customer, time and item of a log.
func (d *drafting) key(s *schemas.Schema) []string {
	if d.rows < fewRows {
		return nil
	}
	var ids, lines []*observed
	for _, o := range d.columns {
		h, numbered := o.header, o.header.ID && o.personal == ""
		id := h.Reference || numbered && !h.Thing() && o.unique
		switch line := h.Item || numbered || strings.Contains(strings.ToLower(o.name), "line"); {
		case !id && !line, !d.mayBeKey(o, s):
		case id:
			ids = append(ids, o)
		default:
			lines = append(lines, o)
		}
	}
	var tries [][]*observed
	for _, id := range ids {
		tries = append(tries, []*observed{id})
	}
	for _, id := range ids {
		for _, line := range lines {
			tries = append(tries, []*observed{id, line})
		}
	}
	if s.Gathers() {
		tries = append(tries, slices.DeleteFunc(slices.Clone(d.columns),
			func(o *observed) bool { return slices.Contains(s.Ignore, o.name) }))
	}
	for _, columns := range tries {
		if names := identifying(columns); names != nil {
			return names
		}
	}
	return nil
}

// mayBeKey reports whether every row has the column, and a schema can make it a part of the key.
func (d *drafting) mayBeKey(o *observed, s *schemas.Schema) bool {
	if o.values-o.nothing < d.rows || o.rounded || o.lists || o.booleans || o.long ||
		o.fits(schemas.Numeric) && !o.whole || o.header.Measure || o.column.Kind == schemas.Time {
		return false
	}
	with := *s
	with.Columns = slices.Clone(s.Columns)
	for i := range with.Columns {
		with.Columns[i].Key = with.Columns[i].Name == o.name
	}
	return with.Validate() == nil
}

// identifying returns the names of some columns, unless two rows are known to agree in all of them.
// For several columns, and for very many values, it knows only the sample.
func identifying(columns []*observed) (names []string) {
	if len(columns) == 1 && !columns[0].unique {
		return nil
	}
	seen := map[string]bool{}
	for i := range columns[0].sample {
		key := ""
		for _, o := range columns {
			key += o.sample[i] + "\x00"
		}
		if seen[key] {
			return nil
		}
		seen[key] = true
	}
	for _, o := range columns {
		names = append(names, o.name)
	}
	return names
}

// owner returns an ignored column that seems to say whose a row is; empty if there is none, or if
// the schema has an owner.
func (d *drafting) owner(s *schemas.Schema) string {
	if slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Owner }) {
		return ""
	}
	for _, o := range d.columns {
		if o.identifiesCustomers() && !o.rounded && slices.Contains(s.Ignore, o.name) {
			return o.name
		}
	}
	return ""
}

// identifiesCustomers reports whether the column seems to say whose a row is.
func (o *observed) identifiesCustomers() bool {
	h := o.header
	person := h.Person || o.nodes && h.Contact && o.personalValues() != ""
	return person && !h.Staff && !h.Name && o.personal != ""
}
