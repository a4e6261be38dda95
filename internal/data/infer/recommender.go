package infer

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
)

// A log has a row for each item that a customer chose at some time. Its draft is that of a
// recommender: the item is the label, and the customer's history is the only feature.

const (
	historyLength = 20
	minItems      = 10 // fewer are classes
	narrowLog     = 5  // a file with more columns is a log only if their names say so
)

// repeats reports whether the column could hold customers or items: many words or whole numbers,
// which recur.
func (p *profile) repeats() bool {
	if p.namesNodes || p.column.Kind == "" && p.personal == "" || p.lists || p.booleans ||
		p.rounded || p.column.Kind == schemas.Time || p.header.Measure || p.header.Reference ||
		p.header.Time || p.fits(schemas.Numeric) && !p.whole {
		return false
	}
	if p.words == nil {
		return !p.unique && !p.long
	}
	return len(p.words) >= minItems && 5*len(p.words) <= 4*p.values
}

// namesItems reports whether the column's name, or the prefix of its ids, says that it holds items.
func (p *profile) namesItems() bool {
	return p.header.Item ||
		shareOf(p.distinct(fewIDs), func(id string) bool { return coltype.Prefix(id).Item }) > .5
}

// itemColumn returns the items of a log, or nil if the file is none. It does not guess between two
// columns that nothing tells apart, because the schema would list the customers if it erred.
func (d *drafter) itemColumn() *profile {
	var named, others []*profile
	for _, p := range d.columns {
		switch {
		case !p.repeats() || p.words == nil || p.personal != "":
		case p.namesItems():
			named = append(named, p)
		case !p.header.Thing():
			others = append(others, p)
		}
	}
	if ids := slices.DeleteFunc(slices.Clone(named),
		func(p *profile) bool { return !p.header.ID }); len(ids) > 0 {
		named = ids // rather than the items' names
	}
	slices.SortStableFunc(named, func(a, b *profile) int { return len(b.words) - len(a.words) })
	if len(named) == 0 && len(d.columns) <= narrowLog {
		switch {
		case len(others) == 1:
			named = others
		case len(others) == 2 && others[0].runs > 2*others[1].runs+d.rows/10: // a basket's rows
			named = others[1:]
		case len(others) == 2 && others[1].runs > 2*others[0].runs+d.rows/10:
			named = others[:1]
		}
	}
	if len(named) == 0 || !d.isEventLog(named[0]) {
		return nil
	}
	return named[0]
}

// isEventLog reports whether the file says who chose an item, and when.
func (d *drafter) isEventLog(item *profile) bool {
	return d.customerColumn(item) != nil && d.orderColumn(item) != nil
}

// customerColumn returns the column that says who chose an item, or nil.
func (d *drafter) customerColumn(item *profile) *profile {
	var found, others []*profile
	for _, p := range d.columns {
		switch {
		case p.owner && p != item && p.repeats():
			return p
		case p == item || !p.repeats() || p.header.Staff:
		case p.personal != "":
			found = append(found, p)
		case !p.header.Thing():
			others = append(others, p)
		}
	}
	if i := slices.IndexFunc(found, func(p *profile) bool { return p.header.ID }); i >= 0 {
		return found[i]
	}
	if len(found) == 0 && len(others) == 1 && len(d.columns) <= narrowLog {
		found = others
	}
	if len(found) == 0 {
		return nil
	}
	return found[0]
}

// orderColumn returns the column that orders a log: a date, a number that is named like a time, or
// in a narrow file the rising numbers of its orders. It returns nil if there is none.
func (d *drafter) orderColumn(item *profile) *profile {
	if p := d.timeColumn(); p != nil && !p.clock {
		return p
	}
	number := func(p *profile) bool {
		return p != item && p.fits(schemas.Numeric) && p.bare &&
			(p.column.Kind == schemas.Numeric || p.column.Kind == schemas.ID)
	}
	return cmp.Or(d.lastColumn(func(p *profile) bool { return number(p) && p.header.Time }),
		d.lastColumn(func(p *profile) bool {
			return number(p) && p.header.Reference && !p.falls && len(d.columns) <= narrowLog
		}))
}

// draftRecommender drafts the schema of a log. It reports false if the file is none, or the label
// is not its item.
func (d *drafter) draftRecommender(item *profile, out *Draft) bool {
	if len(item.column.Categories) < 2 || !item.repeats() || !item.namesItems() &&
		(item.header.Thing() || len(d.columns) > narrowLog) || !d.isEventLog(item) {
		return false
	}
	customer, when := d.customerColumn(item), d.orderColumn(item)
	item.asItem()
	item.note = joinNotes("the catalogue; add the items of other nodes", item.note)
	customer.column = schemas.Column{Name: customer.name, Kind: schemas.ID, Hashed: true,
		Owner: true, Required: true}
	when.column = schemas.Column{Name: when.name, Kind: schemas.Time, Required: true}
	when.note, customer.note = "", ""
	if guests := d.rows - customer.values; guests > 0 {
		customer.note = fmt.Sprintf("%d rows have none, and are left out", guests)
	}
	undated := when.missing(d.rows)
	if undated > 0 {
		when.note = fmt.Sprintf("%d rows have none, which --skip-bad leaves out", undated)
	}
	out.How.SkipBad = max(out.How.SkipBad, d.skipped.Rows+undated)
	if customer.nullWords > 0 {
		customer.note = joinNotes(customer.note,
			"NA and the like count as one customer without --missing")
	}
	for _, p := range d.columns {
		if p == item || p == customer || p == when {
			out.take(p)
		} else {
			out.ignore(Ignored{p.name,
				cmp.Or(p.ignored, "a recommender reads only the history"), nil})
		}
	}
	out.Schema.Columns = append(out.Schema.Columns,
		schemas.Column{Name: d.unusedName("history"), Kind: schemas.Sequence, Length: historyLength,
			Max: item.column.Max, Of: item.name, By: customer.name})
	return true
}
