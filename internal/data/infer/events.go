package infer

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// An event log has one row for each action of a visitor, such as a view, a search or a purchase.
// events_roles.go gives its columns their roles, and this file drafts its schema.

// eventColumn returns the column that has a role in an event log, or nil.
func (d *drafter) eventColumn(role eventRole) *profile {
	if at := slices.IndexFunc(d.columns, func(p *profile) bool { return p.event == role }); at >= 0 {
		return d.columns[at]
	}
	return nil
}

// defineEventColumn defines a session, event or search column. It returns false for other columns.
func (p *profile) defineEventColumn() bool {
	switch p.event {
	case sessionRole:
		p.column = schemas.Column{Name: p.name, Session: true}
	case kindRole:
		p.column = schemas.Column{Name: p.name, Kind: schemas.Category, Event: true,
			Categories: slices.SortedFunc(maps.Keys(p.counts()), compareNatural)}
	case searchRole:
		p.column = schemas.Column{Name: p.name, Search: true}
	default:
		return false
	}
	return true
}

// visitorColumn returns the customer column of an event log, or nil. It may be empty so far.
func (d *drafter) visitorColumn() *profile {
	if d.choices.Owner != "" {
		return d.givenOwner()
	}
	found := slices.DeleteFunc(d.customerColumns(),
		func(p *profile) bool { return p.event != 0 || coltype.SearchTerm(p.name) })
	if len(found) > 0 {
		return d.likeliestCustomer(found)
	}
	return d.lastColumn(func(p *profile) bool {
		return p.event == 0 && !p.header.Staff && !p.header.Contact && !p.header.Name &&
			!coltype.SearchTerm(p.name) && p.namesPeople() &&
			(p.header.ID || p.personal != "" || d.eventColumn(sessionRole) == nil)
	})
}

// draftEvents drafts the schema of an event log.
func (d *drafter) draftEvents(item *profile, out *Draft) error {
	session, kind := d.eventColumn(sessionRole), d.eventColumn(kindRole)
	customer, when := d.visitorColumn(), d.orderColumn(item)
	switch {
	case when == nil:
		return errNoEventColumn(d.name, "time", "--time")
	case session == nil && customer == nil:
		return errNoEventColumn(d.name, "session or customer", "--session COLUMN or --owner")
	case len(item.column.Categories) < 2:
		return errNoEventColumn(d.name, "item", "--label")
	}
	item.column.Required = d.eventColumn(searchRole) == nil
	if customer != nil {
		customer.column = schemas.Column{Name: customer.name, Kind: schemas.ID, Hashed: true,
			Owner: true, Required: session == nil, Guests: d.choices.guests()}
	}
	if session == nil && customer.missing(d.rows) > 0 {
		out.Remarks = append(out.Remarks, format.Plural(fmt.Sprint(customer.missing(d.rows)),
			"row has no customer and is", "rows have no customer and are")+" skipped; if a column "+
			"identifies the visits of guests, name it with --session COLUMN")
	}
	if kind != nil {
		if err := d.choosePurchases(kind, out); err != nil {
			return err
		}
	}
	d.askAboutEqualTimes(cmp.Or(session, customer), when, out)
	used := slices.DeleteFunc(slices.Clone(d.columns),
		func(p *profile) bool { return p.event == 0 && p != customer })
	d.takeLog(item, cmp.Or(session, customer), when, used, out)
	return nil
}

// askAboutEqualTimes asks if a tenth of the events have equal times in files whose times show no
// direction. Purchases with the same time are one order, so their order does not matter.
func (d *drafter) askAboutEqualTimes(visitor, when *profile, out *Draft) {
	type moment struct {
		visitor string
		at      float64
	}
	visitors, times, purchases := d.cells(visitor), d.timesOf(when), d.purchaseRows()
	var events, unordered, row int
	for _, end := range append(slices.Clip(d.fileEnds), len(visitors)) {
		var direction schemas.Direction[string]
		bought := map[moment]bool{}
		equal := 0
		for ; row < min(end, len(visitors)); row++ {
			// drafter.instants would drop fractions of a second.
			if visitors[row] == "" || math.IsNaN(times[row]) {
				continue
			}
			now := moment{visitors[row], times[row]}
			direction.Add(now.visitor, now.at)
			events++
			if hasOrder, seen := bought[now]; seen && !(hasOrder && purchases[row]) {
				equal++
			}
			bought[now] = bought[now] || purchases[row]
		}
		if !direction.Known() {
			unordered += equal
		}
	}
	if unordered > 0 && 10*unordered >= events {
		out.Questions = append(out.Questions, Question{Flag: "as-is", Column: when.name,
			Finding: fmt.Sprintf("%d %% of the events have the same time as an earlier event of their "+
				"visitor, and the times show no direction; such events would count as oldest first",
				100*unordered/events),
			Hint: "export finer times, or sort the export by time; if events with equal times are " +
				"oldest first, pass --as-is"})
	}
}

// purchaseRows marks the recorded rows that are purchases.
func (d *drafter) purchaseRows() []bool {
	kind := d.eventColumn(kindRole)
	if kind == nil {
		return make([]bool, d.rows)
	}
	var purchases []bool
	for _, value := range d.cells(kind) {
		purchases = append(purchases, slices.Contains(kind.column.Purchase, value))
	}
	return purchases
}

// choosePurchases sets the kinds of events that mean a purchase.
func (d *drafter) choosePurchases(kind *profile, out *Draft) error {
	c := &kind.column
	_, c.Purchase = d.choices.cutEvent()
	occurs := func(value string) bool { return schemas.Lists(c.Categories, value) }
	if c.Purchase != nil && !slices.ContainsFunc(c.Purchase, occurs) {
		return usererr.WithHint(fmt.Errorf("--event: no row has %s in column %s, whose values are %.500s",
			schemas.QuotedList(c.Purchase), kind.name, schemas.QuotedList(c.Categories)),
			"name the one that means a purchase with "+dialects.FlagText("event", kind.name+"=VALUE")+
				"; if there is none yet, pass "+dialects.FlagText("event", kind.name))
	}
	if c.Purchase == nil {
		c.Purchase = slices.DeleteFunc(slices.Clone(c.Categories),
			func(value string) bool { return !coltype.Purchase(value) })
	}
	if len(c.Purchase) > 0 {
		return nil
	}
	c.Purchase = []string{"purchase"}
	if len(c.Categories) > 1 {
		out.Remarks = append(out.Remarks, fmt.Sprintf("no value of column %s is recognised as a "+
			"purchase; if one is, name it with %s", kind.name,
			dialects.FlagText("event", kind.name+"=VALUE")))
	}
	return nil
}

// holdsTerms reports whether the column may hold search terms of an event log, which no message
// may quote.
func (c *collection) holdsTerms(p *profile) bool {
	likely, certain := coltype.Search(p.name)
	return p.event == searchRole || c.events && likely || c.eventRemark != "" && certain
}
