package infer

import (
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// A schema that is drafted from a single file only suggests key columns. Setting them would be
// unsafe: if the ids restart in each export, later imports would overwrite unrelated rows. A schema
// that is drafted from the files of several nodes does get key columns, under the stricter rules of
// setKey.

// suggestKey returns the columns that seem to identify a row, or nil if there are none. It tries
// these candidates in order:
//
//   - an id column by itself
//   - an id column together with a line number or item column
//   - in an interaction log, the customer, time and item columns together
func (d *drafter) suggestKey(s *schemas.Schema) []string {
	if d.rows < fewRows {
		return nil
	}
	var ids, lines []*profile
	for _, p := range d.columns {
		h, numbered := p.header, p.header.ID && p.personal == ""
		id := h.Reference || numbered && !h.Thing() && p.unique
		switch line := h.Item || numbered || strings.Contains(strings.ToLower(p.name), "line"); {
		case !id && !line, !d.mayBeKey(p, s):
		case id:
			ids = append(ids, p)
		default:
			lines = append(lines, p)
		}
	}
	var tries [][]*profile
	for _, id := range ids {
		tries = append(tries, []*profile{id})
	}
	for _, id := range ids {
		for _, line := range lines {
			tries = append(tries, []*profile{id, line})
		}
	}
	if s.Gathers() {
		tries = append(tries, slices.DeleteFunc(slices.Clone(d.columns),
			func(p *profile) bool { return slices.Contains(s.Ignore, p.name) }))
	}
	for _, columns := range tries {
		if names := identifying(columns); names != nil {
			return names
		}
	}
	return nil
}

// mayBeKey reports whether the column has a value in every row and is valid as part of the key.
func (d *drafter) mayBeKey(p *profile, s *schemas.Schema) bool {
	if p.values-p.nullWords < d.rows || p.rounded || p.lists || p.booleans || p.long ||
		p.fits(schemas.Numeric) && !p.whole || p.header.Measure || p.column.Kind == schemas.Time {
		return false
	}
	with := *s
	with.Columns = slices.Clone(s.Columns)
	for i := range with.Columns {
		with.Columns[i].Key = with.Columns[i].Name == p.name
	}
	return with.Validate() == nil
}

// identifying checks whether the given columns together identify each row. If so, it returns their
// names. If two rows have the same values in these columns, it returns nil. It checks only a sample
// of the rows, unless there is a single column and all its distinct values were counted.
func identifying(columns []*profile) (names []string) {
	if len(columns) == 1 && !columns[0].unique {
		return nil
	}
	seen := map[string]bool{}
	for i := range columns[0].sample {
		key := ""
		for _, p := range columns {
			key += p.sample[i] + "\x00"
		}
		if seen[key] {
			return nil
		}
		seen[key] = true
	}
	for _, p := range columns {
		names = append(names, p.name)
	}
	return names
}

// suggestOwner returns the name of an ignored column that seems to identify the row owner. It
// returns "" if there is none, or if the schema already has an owner column.
func (d *drafter) suggestOwner(s *schemas.Schema) string {
	if slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Owner }) {
		return ""
	}
	candidates := slices.DeleteFunc(d.customerColumns(),
		func(p *profile) bool { return p.rounded || !slices.Contains(s.Ignore, p.name) })
	if len(candidates) == 0 {
		return ""
	}
	return d.likeliestCustomer(candidates).name
}

// customerColumns returns the columns that seem to identify customers. If no column's name says so,
// it returns the e-mail addresses and user names that recur at different times.
func (d *drafter) customerColumns() []*profile {
	found := slices.DeleteFunc(slices.Clone(d.columns),
		func(p *profile) bool { return !p.identifiesCustomers() })
	when := d.timeColumn()
	if len(found) > 0 || when == nil {
		return found
	}
	return slices.DeleteFunc(slices.Clone(d.columns),
		func(p *profile) bool { return !p.isLogin() || !d.spansTimes(p, when) })
}

// isLogin reports whether the column holds the e-mail addresses or user names of customers.
func (p *profile) isLogin() bool {
	h := p.header
	return p.personal != "" && !h.Staff && (h.Person && 2*p.digits > p.values ||
		shareOf(p.distinct(fewIDs), func(word string) bool { return strings.Contains(word, "@") }) > .5)
}

// likeliestCustomer chooses among columns of personal data. It prefers values that recur at
// different times, then ids, and then e-mail addresses or user names.
func (d *drafter) likeliestCustomer(candidates []*profile) *profile {
	when := d.timeColumn()
	rank := func(p *profile) (rank int) {
		for _, good := range []bool{when == nil || d.spansTimes(p, when), p.header.ID, p.isLogin()} {
			rank *= 2
			if good {
				rank++
			}
		}
		return rank
	}
	return slices.MaxFunc(candidates, func(a, b *profile) int { return rank(a) - rank(b) })
}

// identifiesCustomers reports whether the column seems to identify the customer that a row belongs
// to.
func (p *profile) identifiesCustomers() bool {
	h := p.header
	person := h.Person || p.namesNodes && h.Contact && p.personalValues() != ""
	return person && !h.Staff && !h.Name && p.personal != ""
}
