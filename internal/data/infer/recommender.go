package infer

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// An interaction log has one row for each time that a customer chose an item. It is drafted as a
// recommender schema: the item is the label, and the customer's history is the only feature.

const (
	historyLength = 20
	// A column needs at least this many distinct values to identify items or customers. A column
	// with fewer values is assumed to hold classes.
	minItems = 10
	// narrowLog is a number of columns. A wider file is treated as an interaction log only if its
	// item column and its customer column can be clearly identified.
	narrowLog = 5
)

// repeats reports whether the column could identify customers or items: it has many distinct
// strings or integers, and they recur.
func (p *profile) repeats() bool {
	if p.namesNodes || p.excluded && !p.owner || p.long && p.column.Kind == schemas.Text ||
		p.column.Kind == "" && p.personal == "" || p.lists || p.booleans ||
		p.rounded || p.column.Kind == schemas.Time || p.header.Measure || p.header.Reference ||
		p.header.Time || p.fits(schemas.Numeric) && !p.whole {
		return false
	}
	return p.recurs() && (p.words == nil || len(p.words) >= minItems)
}

// recurs reports whether many of the column's values occur more than once.
func (p *profile) recurs() bool {
	if p.words == nil {
		return !p.unique && !p.long
	}
	return 5*len(p.words) <= 4*p.values
}

// holdsItems reports whether the caller or the label's name says that the label is an item. A name
// such as "Description" says so only beside a quantity.
func (d *drafter) holdsItems(label *profile) bool {
	return d.choices.Baskets || label.header.Item ||
		coltype.Description(label.name) && label.repeats() && quantityColumn(d.columns) != nil
}

// namesItems reports whether the column's name, or the prefix of its ids, suggests that it
// identifies items.
func (p *profile) namesItems() bool {
	return p.header.Item ||
		shareOf(p.distinct(fewIDs), func(id string) bool { return coltype.Prefix(id).Item }) > .5
}

// itemColumn returns the item column of an interaction log, or nil if the file is not such a log.
// It also returns nil if it cannot distinguish the item column from the customer column, because a
// wrong guess would list the customers in the schema.
func (d *drafter) itemColumn() *profile {
	var named, others []*profile
	for _, p := range d.columns {
		switch {
		case !p.repeats() || p.items() == nil || p.personal != "":
		case p.namesItems():
			named = append(named, p)
		case !p.header.Thing():
			others = append(others, p)
		}
	}
	if ids := slices.DeleteFunc(slices.Clone(named),
		func(p *profile) bool { return !p.header.ID }); len(ids) > 0 {
		named = ids // prefer item ids to item names
	}
	slices.SortStableFunc(named, func(a, b *profile) int { return len(b.items()) - len(a.items()) })
	if len(named) == 0 && len(d.columns) <= narrowLog {
		switch {
		case len(others) == 1:
			named = others
		// Neither column's name suggests that it holds items. Consecutive rows repeat the customer
		// more often than the item. The column with far fewer such repeats is therefore the item
		// column.
		case len(others) == 2 && others[0].runs > 2*others[1].runs+d.rows/10:
			named = others[1:]
		case len(others) == 2 && others[1].runs > 2*others[0].runs+d.rows/10:
			named = others[:1]
		}
	}
	if len(named) == 0 || !d.choices.Baskets && !d.isInteractionLog(named[0]) {
		return nil
	}
	return named[0]
}

// isInteractionLog reports whether the file has a customer column and a column that orders the
// rows in time, in addition to the given item column.
func (d *drafter) isInteractionLog(item *profile) bool {
	return cmp.Or(d.receiptColumn(item), d.customerColumn(item)) != nil &&
		d.orderColumn(item) != nil
}

// customerColumn returns the column that identifies who chose an item, or nil if there is none.
func (d *drafter) customerColumn(item *profile) *profile {
	if p := d.givenOwner(); p != nil && (d.choices.Baskets || p.recurs() && !p.namesNodes) {
		return p
	}
	if d.choices.Owner != "" {
		return nil
	}
	var found, others []*profile
	for _, p := range d.columns {
		switch {
		case p == item || !p.repeats() || p.header.Staff || p.header.Item || coltype.SearchTerm(p.name):
		case p.personal != "":
			found = append(found, p)
		case !p.header.Thing():
			others = append(others, p)
		}
	}
	if len(found) == 0 && d.choices.Baskets { // a small log may have few or no returning customers
		found = slices.DeleteFunc(d.customerColumns(), func(p *profile) bool { return p == item })
	}
	if len(found) > 1 {
		return d.likeliestCustomer(found)
	}
	if len(found) == 0 && len(others) == 1 && len(d.columns) <= narrowLog &&
		!slices.ContainsFunc(d.columns, (*profile).identifiesCustomers) {
		found = others
	}
	if len(found) == 0 {
		return nil
	}
	return found[0]
}

// orderColumn returns the column that puts the rows of an interaction log in chronological order,
// or nil if there is none. It prefers a date column, then a numeric column whose name suggests a
// time. In a file with few columns, it also accepts order numbers that are sorted.
func (d *drafter) orderColumn(item *profile) *profile {
	if p := d.timeColumn(); p != nil && !p.clock {
		return p
	}
	number := func(p *profile) bool {
		return p != item && p.fits(schemas.Numeric) && p.bare && !durationNames.MatchString(p.name) &&
			(p.column.Kind == schemas.Numeric || p.column.Kind == schemas.ID)
	}
	return cmp.Or(d.lastColumn(func(p *profile) bool { return number(p) && p.header.Time }),
		d.lastColumn(func(p *profile) bool {
			return number(p) && p.header.Reference && !(p.falls && p.climbs) &&
				len(d.columns) <= narrowLog
		}))
}

// draftRecommender drafts a recommender schema. It returns false if the file is not an interaction
// log or the label is not its item column.
func (d *drafter) draftRecommender(item *profile, out *Draft) bool {
	if len(item.column.Categories) < 2 || !d.isInteractionLog(item) {
		d.suggestReceipts(item, out)
		return false
	}
	likely := item.repeats() && (d.holdsItems(item) || item.namesItems() ||
		!item.header.Thing() && len(d.columns) <= narrowLog)
	if !likely && !d.choices.Baskets {
		if n := len(item.column.Categories); n >= minItems {
			out.Remarks = append(out.Remarks, fmt.Sprintf("the model is a classifier with %d classes; if "+
				"%s is the item that a customer bought, pass --baskets for a recommender", n, item.name))
		}
		return false
	}
	receipt, buyer := d.receiptColumn(item), "customer"
	customer, when := cmp.Or(receipt, d.customerColumn(item)), d.orderColumn(item)
	customer.column = schemas.Column{Name: customer.name, Kind: schemas.ID, Hashed: true,
		Owner: true, Required: true, Guests: d.choices.guests()}
	if receipt != nil {
		buyer, out.Remarks = receipt.name, append(out.Remarks, receipt.asReceipt())
	}
	if guests := customer.missing(d.rows); guests > 0 {
		out.Remarks = append(out.Remarks, format.Plural(fmt.Sprint(guests),
			"row has no "+buyer+" and is", "rows have no "+buyer+" and are")+" skipped")
	}
	used := []*profile{item, customer, when}
	d.takeLog(item, customer, when, append(used, d.purchaseColumns(used)...), out)
	return true
}

// takeLog adds the item, the time, the used columns and the visitor's history to the schema, and
// ignores the other columns.
func (d *drafter) takeLog(item, visitor, when *profile, used []*profile, out *Draft) {
	item.asItem()
	if n := len(item.idCounts()) - len(item.column.Categories); n > 0 {
		out.Remarks = append(out.Remarks, format.Plural(fmt.Sprint(n), "item looks like personal data "+
			"and is", "items look like personal data and are")+" not listed")
	}
	when.column = schemas.Column{Name: when.name, Kind: schemas.Time, Required: true,
		Counter: when.isCounter()}
	out.How.SkipBad = max(out.How.SkipBad, d.skipped.Rows+when.missing(d.rows))
	out.Schema.Baskets = true
	for _, p := range d.columns {
		if p == when || slices.Contains(used, p) {
			out.take(p)
		} else {
			out.ignore(Ignored{p.name,
				cmp.Or(p.ignored, "a recommender uses only the customer's history"), nil})
		}
	}
	out.Schema.Columns = append(out.Schema.Columns,
		schemas.Column{Name: d.unusedName("history"), Kind: schemas.Sequence, Length: historyLength,
			Max: item.column.Max, Of: item.name, By: visitor.name})
}
