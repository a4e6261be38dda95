package infer

import (
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
)

// Without an id, an import knows a row only by its day and its values, so it cannot tell a repeated
// sale from an equal one. A draft that has no id therefore takes any number that belongs to one
// sale, whatever its name. The number becomes the group, and never the key: if the guess is wrong
// and the number returns on another day, only a key would replace the earlier sale.

// rowsPerRecurrence allows one number in this many rows to return on another day, because random
// numbers collide. Customers return far more often.
const rowsPerRecurrence = 500

// setSaleNumber gives a dated schema without a key or a group its likeliest number as the group. A
// purchase log gets none, because it would turn each line into a basket.
func (c *collection) setSaleNumber(all *drafter, out *Draft) {
	s := out.Schema
	when := all.timeColumn()
	decided := c.choices.Key != nil || c.choices.Group != "" || c.group != "" || s.Keyed()
	dated := when != nil && !when.clock && schemas.ColumnIndex(s, when.name) >= 0
	if decided || !dated || c.events || s.Baskets || all.rows < minKeyRows {
		return
	}
	var best *sharedColumn
	for _, one := range c.columns {
		preferred := best == nil || one.all.header.Reference && !best.all.header.Reference
		if preferred && slices.Contains(s.Ignore, one.name) && c.numbersSales(one, all.rows, when) {
			best = one
		}
	}
	if best == nil {
		return
	}
	with, ignored := c.withoutIgnoring(s, out.Ignored, best)
	with.Columns = slices.Insert(with.Columns, 0,
		schemas.Column{Name: best.name, Group: true, Aliases: c.otherNames(best)})
	with.Complete()
	if c.checkSchema(with) != nil {
		return
	}
	out.Schema, out.Ignored = with, ignored
	c.group = best.name
	for _, p := range append([]*profile{best.all}, best.in...) {
		p.group = true
		p.applyRole()
	}
}

// numbersSales reports whether nearly every row has its own value in an ignored column of ids.
func (c *collection) numbersSales(one *sharedColumn, rows int, when *profile) bool {
	p := one.all
	isID := p.column.Kind == schemas.ID || p.personal != ""
	if !isID || p.namesNodes || p.namesPeople() || !c.isComplete(one) ||
		!one.every((*profile).holdsCodes) || !p.mayBeSaleNumber() || c.isRowCounter(one, rows) {
		return false
	}
	ids := c.seriesIDs([]*sharedColumn{one}) // each shop may have its own numbers
	times := c.instants(c.column(when.name))
	firsts := map[int32]int{}
	var repeats []repeat
	for row, id := range ids {
		if first, seen := firsts[id]; seen {
			repeats = append(repeats, repeat{row, first})
		} else {
			firsts[id] = row
		}
	}
	return float64(len(firsts)) >= minAgreement*float64(len(ids)) && rarelyReturns(repeats, times)
}

// rarelyReturns reports whether hardly any value returns a day or more after its first row.
func rarelyReturns(repeats []repeat, times []float64) bool {
	returns := 0
	for _, r := range repeats {
		if math.Abs(times[r.row]-times[r.first]) >= secondsPerDay {
			returns++
		}
	}
	return returns*rowsPerRecurrence <= len(times)
}

// mayBeSaleNumber reports whether the values are codes with digits. They may look like phone or
// card numbers, unless a dialling prefix or check digits show that they are.
func (p *profile) mayBeSaleNumber() bool {
	values := p.distinct(maxInspected)
	switch what := p.personalValues(); {
	case 2*p.digits <= p.values, 2*p.blanks >= p.values, shareOf(values, coltype.IsCard) > .5:
		return false
	case what == "":
		return true
	case what == coltype.Phones, what == coltype.Cards:
		return shareOf(values, func(v string) bool {
			return strings.Trim(v, "0123456789-") == ""
		}) > .9
	}
	return false
}
