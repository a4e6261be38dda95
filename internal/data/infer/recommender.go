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
	leastItems    = 10 // fewer are classes
	narrowLog     = 5  // a file with more columns is a log only if their names say so
)

// repeats reports whether the column could hold customers or items: many words or whole numbers,
// which recur.
func (o *observed) repeats() bool {
	if o.nodes || o.column.Kind == "" && o.personal == "" || o.lists || o.booleans || o.rounded ||
		o.column.Kind == schemas.Time || o.header.Measure || o.header.Reference || o.header.Time ||
		o.fits(schemas.Numeric) && !o.whole {
		return false
	}
	if o.words == nil {
		return !o.unique && !o.long
	}
	return len(o.words) >= leastItems && 5*len(o.words) <= 4*o.values
}

// saysItem reports whether the column's name, or the prefix of its ids, says that it holds items.
func (o *observed) saysItem() bool {
	return o.header.Item ||
		shareOf(o.distinct(fewIDs), func(id string) bool { return coltype.Prefix(id).Item }) > .5
}

// item returns the items of a log, or nil if the file is none. It does not guess between two
// columns that nothing tells apart, because the schema would list the customers if it erred.
func (d *drafting) item() *observed {
	var named, others []*observed
	for _, o := range d.columns {
		switch {
		case !o.repeats() || o.words == nil || o.personal != "":
		case o.saysItem():
			named = append(named, o)
		case !o.header.Thing():
			others = append(others, o)
		}
	}
	if ids := slices.DeleteFunc(slices.Clone(named),
		func(o *observed) bool { return !o.header.ID }); len(ids) > 0 {
		named = ids // rather than the items' names
	}
	slices.SortStableFunc(named, func(a, b *observed) int { return len(b.words) - len(a.words) })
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
	if len(named) == 0 || !d.logs(named[0]) {
		return nil
	}
	return named[0]
}

// logs reports whether the file says who chose an item, and when.
func (d *drafting) logs(item *observed) bool {
	return d.customer(item) != nil && d.when(item) != nil
}

// customer returns the column that says who chose an item, or nil.
func (d *drafting) customer(item *observed) *observed {
	var found, others []*observed
	for _, o := range d.columns {
		switch {
		case o.owner && o != item && o.repeats():
			return o
		case o == item || !o.repeats() || o.header.Staff:
		case o.personal != "":
			found = append(found, o)
		case !o.header.Thing():
			others = append(others, o)
		}
	}
	if i := slices.IndexFunc(found, func(o *observed) bool { return o.header.ID }); i >= 0 {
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

// when returns the column that orders a log: a date, a number that is named like a time, or in a
// narrow file the rising numbers of its orders. It returns nil if there is none.
func (d *drafting) when(item *observed) *observed {
	if o := d.time(); o != nil && !o.clock {
		return o
	}
	number := func(o *observed) bool {
		return o != item && o.fits(schemas.Numeric) && o.bare && (o.column.Kind == schemas.Numeric || o.column.Kind == schemas.ID)
	}
	return cmp.Or(d.last(func(o *observed) bool { return number(o) && o.header.Time }),
		d.last(func(o *observed) bool {
			return number(o) && o.header.Reference && !o.falls && len(d.columns) <= narrowLog
		}))
}

// recommender drafts the schema of a log. It reports false if the file is none, or the label is
// not its item.
func (d *drafting) recommender(item *observed, out *Draft) bool {
	if len(item.column.Categories) < 2 || !item.repeats() ||
		!item.saysItem() && (item.header.Thing() || len(d.columns) > narrowLog) || !d.logs(item) {
		return false
	}
	customer, when := d.customer(item), d.when(item)
	item.asItem()
	item.note = join("the catalogue; add the items of other nodes", item.note)
	customer.column = schemas.Column{Name: customer.name, Kind: schemas.ID, Hashed: true, Owner: true,
		Required: true}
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
	if customer.nothing > 0 {
		customer.note = join(customer.note, "NA and the like count as one customer without --missing")
	}
	for _, o := range d.columns {
		if o == item || o == customer || o == when {
			out.take(o)
		} else {
			out.ignore(Ignored{o.name, cmp.Or(o.ignored, "a recommender reads only the history"), nil})
		}
	}
	out.Schema.Columns = append(out.Schema.Columns, schemas.Column{Name: d.unused("history"), Kind: schemas.Sequence,
		Length: historyLength, Max: item.column.Max, Of: item.name, By: customer.name})
	return true
}
