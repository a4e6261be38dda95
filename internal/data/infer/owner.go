package infer

import (
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// givenOwner returns the column that the caller named as the owner column, or nil.
func (d *drafter) givenOwner() *profile {
	if at := slices.IndexFunc(d.columns, func(p *profile) bool { return p.owner }); at >= 0 {
		return d.columns[at]
	}
	return nil
}

// suggestOwner returns the name of an ignored column that seems to identify the row owner. It
// returns "" if there is none, or if the schema already has an owner column.
func (d *drafter) suggestOwner(s *schemas.Schema) string {
	if slices.ContainsFunc(s.Columns, isOwner) {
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
