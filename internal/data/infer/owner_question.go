package infer

import (
	"slices"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
)

// askAboutOwner asks which column is the customer, if the draft has found none but ids recur. Without
// the answer, one customer's values would count as common, and nobody could erase their rows.
func (c *collection) askAboutOwner(all *drafter, out *Draft) {
	if c.choices.Owner != "" || slices.ContainsFunc(out.Schema.Columns, isOwner) ||
		len(all.customerColumns()) > 0 {
		return
	}
	when := all.timeColumn()
	recursInFile := func(p *profile) bool { return p != nil && p.recurs() }
	var ids []*profile
	for _, p := range all.columns {
		if p.name != out.Schema.Label && p.mayIdentifyCustomers() &&
			slices.ContainsFunc(c.column(p.name).in, recursInFile) &&
			(when == nil || all.spansTimes(p, when)) {
			ids = append(ids, p)
		}
	}
	if ids == nil {
		return
	}
	name := all.likeliestCustomer(ids).name
	out.Questions = append(out.Questions, Question{Flag: "owner", Column: name, Proposal: []string{name},
		Finding: "its ids recur, and no other column identifies the customer",
		Hint: "pass " + dialects.FlagText("owner", name) + " if it identifies the customer; otherwise " +
			"name the column that does, or pass --owner none"})
}

// mayIdentifyCustomers reports whether the column has many ids, and nothing says whose they are.
func (p *profile) mayIdentifyCustomers() bool {
	h := p.header
	switch {
	case p.group, p.namesNodes, p.event != 0, p.public, p.column.Kind == schemas.Time:
		return false
	case h.Thing(), h.Staff, h.Time, h.Reference && !coltype.Card(p.name), p.namesItems():
		return false
	}
	looksLikeIDs := p.column.Hashed && !h.Empty && !h.Contact && 2*p.digits > p.values
	return (h.ID || looksLikeIDs) && (p.words == nil || len(p.words) >= minItems)
}
